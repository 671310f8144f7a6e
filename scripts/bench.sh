#!/usr/bin/env bash
# Runs the benchmarks and prints their results beside baselines of this machine. Arguments select groups; without any, all run.
set -eu
cd "$(dirname "$0")/.."
. scripts/setup/system-path.sh
bash scripts/setup.sh test

# etcd, with which the group "raft" is compared. It is unpacked and not installed, so that its service is never started here.
if ! command -v etcd >/dev/null; then
  if [ ! -x build/etcd/usr/bin/etcd ]; then
    echo "bench: downloading Debian's etcd-server"
    mkdir -p build/etcd
    (cd build/etcd && apt-get download -qq etcd-server && dpkg -x etcd-server_*.deb . && rm etcd-server_*.deb)
  fi
  PATH="$PATH:$PWD/build/etcd/usr/bin"
fi

# sshd, with which the group "volume-move" is compared, likewise. Its client starts no service.
bash scripts/setup/fetch-package.sh openssh-server usr/sbin/sshd
bash scripts/setup/fetch-package.sh libwrap0 usr/lib
command -v ssh >/dev/null || bash scripts/setup/install-packages.sh openssh-client

# The group "counted-mesh" runs Debian 13's engine on Debian's kernel, and compiles its client.
[[ $# != 0 && " $* " != *" counted-mesh "* ]] || {
  bash scripts/setup/install-packages.sh qemu-system-x86 cpio gcc libc6-dev
  bash scripts/setup/fetch-engine.sh trixie
}
[[ " $* " != *" routing-mesh "* ]] || bash scripts/setup/install-packages.sh gcc libc6-dev

[[ "${TEST_ENGINE:-bookworm}" =~ ^(bookworm$|/) ]] || bash scripts/setup/fetch-engine.sh "$TEST_ENGINE"

# Users run the packages' Node.js.
usual_node="$(command -v node)"
PATH="$(bash scripts/setup/fetch-node.sh):$PATH"
. scripts/setup/swap-code-caches.sh
node build/bench/main.js "$@"
