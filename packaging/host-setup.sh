#!/bin/sh
# Sets up the host after tswarm's files are installed, and cleans up before they are removed. The Debian package uses the first three commands.
#   host-setup prepare    create the users and the state directory, and register the OCI runtime
#   host-setup engine     register only the OCI runtime, after Docker Engine was installed or replaced
#   host-setup forget     stop the node's tasks and proxy, and remove its networks; keep its cluster state in /var/lib/swarmd
#   host-setup start      start the units after the first installation
#   host-setup restart    restart the units after an upgrade; tasks keep running
#   host-setup clear      stop the units and clean up before removal
set -e

home=$(dirname "$(dirname "$(readlink -f "$0")")")
units='tswarm-manager.path tswarmd.service'

# The engine goes on without a restart.
set_up_engine() {
  if grep -qs '^TSWARM_ENGINE_SETUP=no' /etc/default/tswarmd; then return 0; fi
  if outcome=$("$home/bin/tswarmd" engine-setup --if-installed 2>&1); then
    case "$outcome" in *'another state directory'* | *rootless*) echo "tswarm: $outcome" >&2 ;; esac
  else
    echo "tswarm: this node cannot run containers: ${outcome#tswarmd: }" >&2
  fi
}

add_user() { # name, home
  getent passwd "$1" >/dev/null || useradd --system --user-group --home-dir "$2" --no-create-home --shell /usr/sbin/nologin "$1"
}

prepare() {
  if command -v systemd-sysusers >/dev/null; then
    systemd-sysusers tswarm.conf
  else
    add_user tswarm-manager /var/lib/swarmd/manager
    add_user tswarm-proxy /nonexistent
  fi
  [ -d /var/lib/swarmd ] || mkdir -m 0711 /var/lib/swarmd
  # Version 0.1.0 created these code caches during its installation.
  rm -rf "$home/build/joined" "$home/build/src/cli/tsctl.code"
  # The programs start without their code caches too, but more slowly.
  "$home/bin/node" "$home/build/src/daemon/write-code-caches.js" || :
  set_up_engine
}

# COMPAT(0.7.0): its daemons do not know levels, and an installed tswarm cannot stop rpm or another archive's install.sh. These
# drop-ins belong to no package, so they outlast a downgrade, and keep 0.7.0 from starting in a cluster whose level has risen.
guards='/usr/lib/systemd/system/tswarmd.service.d /usr/lib/systemd/system/tswarm-manager.service.d'
guard_level() {
  for folder in $guards; do
    mkdir -p "$folder"
    cat >"$folder/level.conf" <<END
# Written by tswarm's host-setup.
[Service]
ExecStartPre=+/bin/sh -c '[ ! -e /var/lib/swarmd/cluster-level ] || grep -qsv "^0[.][0-7][.]" $home/build/package/version.txt || { echo "the installed tswarm is too old for the level of this cluster: install tswarm 0.8.0 or later again" >&2; exit 1; }'
END
  done
}

forget() {
  rm -f "$home"/build/bundles/*.code
  "$home/bin/node" "$home/build/src/daemon/remove.js" /var/lib/swarmd ||
    echo "tswarm: some of the node's networks could not be removed; reboot to remove them" >&2
  rm -rf /run/tswarm/docker.sock /run/tswarm/task-api
  if command -v dockerd >/dev/null; then "$home/bin/tswarmd" engine-setup --remove >/dev/null || :; fi
}

case "$1" in
prepare) prepare ;;
engine) set_up_engine ;;
forget) forget ;;
start | restart)
  prepare
  guard_level
  if [ ! -d /run/systemd/system ]; then
    echo "tswarm: systemd is not running: start tswarmd manually as root" >&2
  elif [ "$1" = start ]; then
    systemctl daemon-reload
    # shellcheck disable=SC2086
    systemctl --quiet enable --now $units
  else
    systemctl daemon-reload
    systemctl try-restart tswarm-manager.service tswarm-manager.path tswarmd.service
  fi
  ;;
clear)
  if [ -d /run/systemd/system ]; then
    # shellcheck disable=SC2086
    systemctl --quiet disable --now $units || :
    systemctl stop tswarm-manager.service tswarm-shutdown.service tswarm.slice || :
  fi
  for folder in $guards; do
    rm -f "$folder/level.conf"
    rmdir "$folder" 2>/dev/null || :
  done
  forget
  ;;
*)
  sed -n '2,9s/^# //p' "$0" >&2
  exit 2
  ;;
esac
