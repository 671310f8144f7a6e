#!/bin/sh
# Installs and upgrades. Tasks run in units of their own: a new daemon adopts those that the old one started.
set -e

host_setup=/usr/lib/tswarm/bin/host-setup

case "$1" in
# An engine was installed, or replaced.
triggered)
  $host_setup engine
  exit 0
  ;;
# An upgrade that was aborted has stopped nothing, and a restart would lock a manager with autolock.
abort-upgrade) exit 0 ;;
configure | abort-deconfigure | abort-remove) ;;
*) exit 0 ;;
esac

$host_setup prepare

for unit in tswarmd.service tswarm-manager.path; do
  deb-systemd-helper unmask "$unit" >/dev/null || :
  if deb-systemd-helper --quiet was-enabled "$unit"; then
    deb-systemd-helper enable "$unit" >/dev/null || :
  else
    deb-systemd-helper update-state "$unit" >/dev/null || :
  fi
done

if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload >/dev/null || :
  if [ -z "$2" ] || [ -e /run/tswarm/fresh ]; then
    deb-systemd-invoke start tswarm-manager.path tswarmd.service >/dev/null || :
  else
    # Stopped units stay stopped. The manager comes first, so that the agent finds it.
    for unit in tswarm-manager.service tswarm-manager.path tswarmd.service; do
      # A daemon that its cluster refuses may never finish its start.
      case $(systemctl is-active "$unit") in
      active | activating | reloading) deb-systemd-invoke restart "$unit" >/dev/null || : ;;
      esac
    done
  fi
fi
rm -f /run/tswarm/fresh
