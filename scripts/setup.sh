#!/usr/bin/env bash
# Prepares a machine for the demo and the tests, starting from a Debian 12 with nothing but Node and npm. It installs only what is missing, and may
# run again or concurrently.
#
#   setup.sh build    the npm packages and the build; only this mode needs neither root nor Linux, so it keeps to bash 3.2
#   setup.sh run      what tswarmd needs, and the demo with --processes
#   setup.sh demo     that, and a Docker Engine; where none can be installed it goes on without
#   setup.sh migrate  what the demo with --migrate needs: a Docker Engine and PostgreSQL
#   setup.sh test     that, and what the tests and the bench need
#   setup.sh promises that, the packages' Node, hosts with sshd, the example applications, Debian 13's engine, and the HAProxy of Debian testing
#   setup.sh soak     that, and the servers of the long tests
#   setup.sh replication  a Docker Engine, and the images of the replicated databases
#   setup.sh engines  what the tests need, and what prepares other engines and boots Debian's kernel
#   setup.sh systems  what the tests need, and what boots whole machines
#   setup.sh ipvs     what the demo with --ipvs needs, with User-Mode Linux where the kernel has no IPVS
#
# With --types after the mode, it also checks the types while packages are installed, and leaves the result to its caller: see check_types.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/setup/system-path.sh

say() { echo "setup: $*"; }
fail() {
  echo "setup: $*" >&2
  exit 1
}

mode="${1:-test}"
case $mode in build | run | demo | migrate | ipvs | test | promises | soak | replication | engines | systems) ;; *) fail "unknown mode \"$mode\": use build, run, demo, migrate, ipvs, test, promises, soak, replication, engines or systems" ;; esac

[ "$mode" = build ] || [ "$(uname -s)" = Linux ] ||
  fail "tswarm runs on Linux, and this is $(uname -s): only \"npm run test:unit\" can run here"
[ "$mode" = build ] || [ "$(id -u)" = 0 ] ||
  fail "must run as root to create namespaces and install packages: use sudo, or \"npm run test:unit\""
command -v node >/dev/null || fail "node not found in PATH; install Node 26 or later"
command -v npm >/dev/null || fail "npm not found in PATH; it comes with Node"
node scripts/setup/check-node.cjs

# A lock serializes concurrent runs; the later ones then find nothing to do. macOS has no flock.
mkdir -p build
exec 9>build/.setup.lock
if command -v flock >/dev/null && ! flock --nonblock 9; then
  say "waiting for another setup in this directory"
  flock 9
fi

# Each line: a command, a library or a path, and the Debian package that has it.
packages_to_run='
ip iproute2
nsenter util-linux
setpriv util-linux
iptables-restore iptables
nft nftables
ps procps
rsync rsync
openssl openssl'
packages_of_proxy='
haproxy haproxy'
packages_of_engine='
dockerd docker.io
docker docker.io'
# They bring the libraries of PostgreSQL's server, which is only unpacked.
packages_of_database='
psql postgresql-client
dig bind9-dnsutils'
packages_of_test="$packages_of_database$packages_of_proxy"'
curl curl
conntrack conntrack
ipset ipset
ethtool ethtool
ipvsadm ipvsadm
wg wireguard-tools
iperf3 iperf3
busybox busybox-static
modprobe kmod
sysctl procps
systemd-analyze systemd
pgrep procps
nscd nscd
lintian lintian
linux.uml user-mode-linux
docker-registry docker-registry
cfssl golang-cfssl
man man-db
chromium chromium
pebble pebble
nsd nsd
musl-gcc musl-tools
/usr/bin/python3 python3
libnsl.so.2 libnsl2
restic restic
sqlite3 sqlite3
certutil libnss3-tools
h2load nghttp2-client
tshark tshark
fish fish
setfacl acl
setfattr attr
patchelf patchelf
strace strace
zsh zsh'

packages_of_ipvs='
ipvsadm ipvsadm
ipset ipset
modprobe kmod'
packages_of_user_mode_linux='
linux.uml user-mode-linux
busybox busybox-static'

packages_of_promises='
git git
python3 python3
htpasswd apache2-utils
wireguard-go wireguard-go
openvpn openvpn
dnsmasq dnsmasq-base
ssh openssh-client
libatomic.so.1 libatomic1
mmdebstrap mmdebstrap'

# The libraries are those of MariaDB's client, which is only unpacked.
packages_of_replication='
mmdebstrap mmdebstrap
restic restic
libedit.so.2 libedit2
libncurses.so.6 libncurses6'

# gencat comes with the headers of libc.
packages_of_compiler='
gcc gcc
gencat libc6-dev'

# The libraries are those of php-fpm, which is only unpacked.
packages_of_soak='
libargon2.so.1 libargon2-1
libsodium.so.23 libsodium23
libxml2.so.2 libxml2
gunicorn gunicorn
/usr/lib/python3/dist-packages/grpc python3-grpcio
/usr/lib/python3/dist-packages/websockets python3-websockets
keepalived keepalived
rootlesskit rootlesskit
newuidmap uidmap'

packages_of_engines='
qemu-system-x86_64 qemu-system-x86
cpio cpio
mkfs.ext4 e2fsprogs'

packages_of_systems='
qemu-system-x86_64 qemu-system-x86
cpio cpio
mmdebstrap mmdebstrap
rpm rpm
mkfs.ext4 e2fsprogs
ssh openssh-client'

is_there() { # a command, a library or a path
  case $1 in
  /*) [ -e "$1" ] ;;
  *.so.*) [[ $(ldconfig -p) == *"$1 "* ]] ;;
  *) command -v "$1" >/dev/null ;;
  esac
}

missing_of() { # list: the packages whose command is not there
  local command package
  while read -r command package; do
    if [ -n "$command" ] && ! is_there "$command"; then echo "$package"; fi
  done <<<"$1" | sort -u | tr '\n' ' '
}

install() { # list
  local missing
  missing="$(missing_of "$1")"
  [ -n "$missing" ] || return 0
  command -v apt-get >/dev/null ||
    fail "apt-get not found: install the equivalents of these Debian packages manually: $missing"
  say "updating the package list"
  apt-get update -qq || fail "apt-get update failed; missing packages: $missing"
  say "installing $missing"
  # shellcheck disable=SC2086
  bash scripts/setup/install-packages.sh $missing 9>&- ||
    { tail -n 20 build/apt.log >&2; fail "apt-get install failed (see build/apt.log)"; }
  missing="$(missing_of "$1")"
  [ -z "$missing" ] || fail "still missing after the installation: $missing"
}

build() {
  if ! node scripts/setup/dependencies.mjs; then
    say "installing npm packages"
    npm ci --include=dev --ignore-scripts --no-progress --loglevel=error </dev/null || fail "npm ci failed"
  fi

  if node scripts/setup/build-state.mjs; then
    say "the build is up to date"
  else
    npm run --silent build </dev/null || fail "the build failed"
  fi
}

check_types() {
  say "checking the types"
  if npm run --silent typecheck </dev/null >build/types.log 2>&1; then touch build/.types-correct; fi
}

# The build needs none of Debian's packages, so both take a core each. After a failure the build is awaited, so that nothing keeps running.
{
  build
  [ "${2:-}" != --types ] || check_types
} &
building=$!
trap wait EXIT

case $mode in
run) install "$packages_to_run$packages_of_proxy" ;;
demo)
  install "$packages_to_run$packages_of_proxy"
  (install "$packages_of_engine" && bash scripts/setup/fetch-package.sh busybox bin/busybox 9>&-) || say "cannot install Docker Engine: the demo will use processes"
  ;;
migrate)
  install "$packages_to_run$packages_of_engine$packages_of_database"
  bash scripts/setup/fetch-package.sh busybox bin/busybox 9>&-
  ;;
ipvs)
  install "$packages_to_run$packages_of_ipvs"
  unshare --net ipvsadm -ln >/dev/null 2>&1 || install "$packages_of_user_mode_linux"
  ;;
test | promises | soak | engines)
  install "$packages_to_run$packages_of_engine$packages_of_test"
  [ "$mode" != engines ] || install "$packages_of_engines"
  bash scripts/setup/fetch-package.sh busybox bin/busybox 9>&-
  bash scripts/setup/fetch-package.sh prometheus usr/bin/prometheus 9>&-
  bash scripts/setup/fetch-package.sh radvd usr/sbin/radvd 9>&-
  bash scripts/setup/fetch-package.sh ufw usr/sbin/ufw 9>&-
  bash scripts/setup/fetch-package.sh postfix usr/sbin/postfix 9>&-
  bash scripts/setup/fetch-docker-cli.sh 9>&-
  bash scripts/setup/fetch-compose.sh 9>&-
  bash scripts/setup/fetch-coreutils.sh trixie 9>&-
  ;;
replication)
  install "$packages_to_run$packages_of_engine$packages_of_replication"
  bash scripts/setup/fetch-docker-cli.sh 9>&-
  bash scripts/setup/fetch-package.sh mariadb-client-core usr/bin/mariadb 9>&-
  for example in postgres-ha etcd galera; do bash scripts/setup/fetch-debian-image.sh "examples/$example" 9>&-; done
  ;;
systems) install "$packages_to_run$packages_of_engine$packages_of_test$packages_of_systems" ;;
esac

if [ "$mode" = promises ] || [ "$mode" = soak ]; then
  install "$packages_of_promises"
  # It takes one core for as long as all the rest.
  bash scripts/setup/fetch-debian-image.sh examples/postgres-ha 9>&- &
  imaging=$!
  [ "$mode" != promises ] || bash scripts/setup/fetch-engine.sh trixie 9>&-
  bash scripts/setup/fetch-miniflux.sh trixie 9>&-
  [ "$mode" != promises ] || bash scripts/setup/fetch-haproxy.sh forky 3.2 9>&-
  bash scripts/setup/fetch-package.sh libfaketime usr/lib 9>&-
  bash scripts/setup/fetch-node.sh >/dev/null 9>&-
fi
if [ "$mode" = promises ] || [ "$mode" = soak ] || [ "$mode" = systems ]; then
  # An installed sshd would listen on this machine.
  bash scripts/setup/fetch-package.sh openssh-server usr/sbin/sshd 9>&-
  bash scripts/setup/fetch-package.sh libwrap0 usr/lib 9>&-
  bash scripts/setup/fetch-host-packages.sh 9>&-
fi

if [ "$mode" = soak ]; then
  install "$packages_of_soak"
  # The server of backup targets.
  bash scripts/setup/fetch-package.sh rclone usr/bin/rclone 9>&-
  bash scripts/setup/fetch-debian-image.sh test/cluster/replication/redis 9>&-
  bash scripts/setup/fetch-debian-image.sh examples/galera 9>&-
  bash scripts/setup/fetch-debian-image.sh test/up/rabbitmq 9>&-
  for name in wordpress mosquitto; do bash scripts/setup/fetch-debian-image.sh "test/up/applications/$name" 9>&-; done
  bash scripts/setup/fetch-package.sh prometheus-node-exporter usr/bin/prometheus-node-exporter 9>&-
  bash scripts/setup/fetch-miniflux.sh forky 9>&-
  bash scripts/setup/fetch-haproxy.sh trixie 3.0 9>&-
  bash scripts/setup/fetch-needrestart.sh 9>&-
  bash scripts/setup/fetch-coreutils.sh forky 9>&-
  # It has the containerd image store.
  bash scripts/setup/fetch-engine.sh forky 9>&-
  # It reads the access log. An installed one would change this machine's packet filter.
  bash scripts/setup/fetch-package.sh fail2ban usr/bin/fail2ban-regex 9>&-
  # An HTTPS upstream that insists on SNI. Its libraries come with apache2-utils.
  bash scripts/setup/fetch-package.sh apache2-bin usr/sbin/apache2 9>&-
  # Servers that route checks must not misjudge.
  bash scripts/setup/fetch-package.sh etcd-server usr/bin/etcd 9>&-
  bash scripts/setup/fetch-package.sh nginx usr/sbin/nginx 9>&-
  bash scripts/setup/fetch-package.sh php8.2-fpm usr/sbin/php-fpm8.2 9>&-
  bash scripts/setup/fetch-docker-tools.sh 9>&- || say "test/up/differential.test.ts and merges.test.ts will fail without the current Compose"
  bash scripts/setup/fetch-oauth2-proxy.sh 9>&- || say "test/https/sign-in.test.ts will fail without oauth2-proxy"
  bash scripts/setup/fetch-from-conda.sh Gitea 1 9>&- || say "test/up/applications/gitea.test.ts will fail without Gitea"
  bash scripts/setup/fetch-from-conda.sh actionlint 1 9>&- || say "test/up/workflows.test.ts will fail without actionlint"
  bash scripts/setup/fetch-from-conda.sh Traefik 3 9>&- || say "test/stacks/traefik/differential.test.ts is skipped without Traefik"
fi

case $mode in migrate | test | promises | soak | engines | systems) bash scripts/setup/fetch-package.sh postgresql-15 usr/lib/postgresql/15/bin/postgres 9>&- ;; esac

prepare_user_mode_linux() {
  # It expects its modules below /lib/modules, which does not exist on a machine without modules.
  mkdir -p /lib/modules
  # On processors with AMX it does not boot without this library.
  command -v linux.uml >/dev/null && grep -qw amx_tile /proc/cpuinfo || return 0
  [ ! build/whole-xstate.so -nt scripts/bed/whole-xstate.c ] || return 0
  install "$packages_of_compiler"
  gcc -O2 -Wall -shared -fPIC -o build/whole-xstate.so scripts/bed/whole-xstate.c || fail "cannot compile scripts/bed/whole-xstate.c"
}
case $mode in ipvs | test | promises | soak | engines | systems) prepare_user_mode_linux ;; esac

wait "$building"
[ "$mode" != promises ] || node build/scripts/series/build-releases.js timed promises 9>&-
[ -z "${imaging:-}" ] || wait "$imaging"
say "ready"
