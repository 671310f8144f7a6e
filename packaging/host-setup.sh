#!/bin/sh
# What an installation does to its host besides copying files, whoever copied them. Debian's package uses the first three.
#   host-setup prepare    the manager's user, the state folder, the runtime that gives containers their network
#   host-setup engine     that runtime alone: a Docker Engine was installed, or replaced
#   host-setup forget     takes the node's tasks and networks out of the kernel; what it is in its cluster stays in /var/lib/swarmd
#   host-setup start      after the first installation
#   host-setup restart    after an upgrade: tasks run on, and a new daemon adopts them
#   host-setup clear      before a removal
set -e

home=$(dirname "$(dirname "$(readlink -f "$0")")")
units='tswarm-manager.path tswarmd.service'

# The engine goes on without a restart.
set_up_engine() {
  command -v dockerd >/dev/null || return 0
  if grep -qs '^TSWARM_ENGINE_SETUP=no' /etc/default/tswarmd; then return 0; fi
  "$home/bin/tswarmd" engine-setup >/dev/null ||
    echo "tswarm: this node runs no containers before \"tswarmd engine-setup\" has succeeded" >&2
}

prepare() {
  if command -v systemd-sysusers >/dev/null; then
    systemd-sysusers tswarm.conf
  elif ! getent passwd tswarm-manager >/dev/null; then
    useradd --system --user-group --home-dir /var/lib/swarmd/manager --no-create-home --shell /usr/sbin/nologin tswarm-manager
  fi
  [ -d /var/lib/swarmd ] || mkdir -m 0711 /var/lib/swarmd
  # The programs start without their code caches too, but slower.
  for compile in cli/compile-bundle.js daemon/joined/compile.js; do "$home/bin/node" "$home/build/src/$compile" || :; done
  set_up_engine
}

forget() {
  rm -f "$home/build/src/cli/tsctl.code" "$home"/build/joined/*.code
  "$home/bin/node" "$home/build/src/daemon/remove.js" /var/lib/swarmd ||
    echo "tswarm: not all of the node's networks could be removed from the kernel; a reboot does it" >&2
  rm -rf /run/tswarm/docker.sock /run/tswarm/task-api
  if command -v dockerd >/dev/null; then "$home/bin/tswarmd" engine-setup --remove >/dev/null || :; fi
}

case "$1" in
prepare) prepare ;;
engine) set_up_engine ;;
forget) forget ;;
start | restart)
  prepare
  if [ ! -d /run/systemd/system ]; then
    echo "tswarm: systemd does not run this host: start tswarmd yourself, as root" >&2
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
  forget
  ;;
*)
  sed -n '2,9s/^# //p' "$0" >&2
  exit 2
  ;;
esac
