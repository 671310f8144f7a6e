#!/bin/sh
set -e

# @CHECK_LEVEL@

# COMPAT(0.7.0): the refusal of prerm again, which dpkg does not run after an interrupted installation. dpkg then restores the files.
if [ "$1" = upgrade ] && ! check_level "$2"; then
  rm -f "${DPKG_ADMINDIR:-/var/lib/dpkg}/tmp.ci/postrm"
  exit 1
fi

if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload >/dev/null || :
fi

[ "$1" = purge ] || exit 0

for unit in tswarmd.service tswarm-manager.path; do
  if command -v deb-systemd-helper >/dev/null; then
    deb-systemd-helper purge "$unit" >/dev/null || :
    deb-systemd-helper unmask "$unit" >/dev/null || :
  fi
done
# A node's own file system, where /run is on a disk.
umount --lazy /run/tswarm/* 2>/dev/null || :
rm -rf /run/tswarm
# Volumes are people's data: they stay.
state=/var/lib/swarmd
if [ -d $state ]; then
  find $state -mindepth 1 -maxdepth 1 ! -name volumes ! -name runtime -exec rm -rf {} +
  # The OCI runtime stays while containers need it.
  if grep -qs '"Runtime":"tswarm"' $state/runtime/containers/*/hostconfig.json; then
    rm -rf $state/runtime/attached
    echo "tswarm: keeping $state/runtime, because containers use it" >&2
  else
    rm -rf $state/runtime
  fi
  rm -f $state/volumes/.engine
  rmdir $state/volumes 2>/dev/null || :
  rmdir $state 2>/dev/null || [ ! -d $state/volumes ] || echo "tswarm: keeping volume data in $state/volumes" >&2
fi
# Of ip(8) as well: only when nothing is in it.
if [ -d /run/netns ] && [ -z "$(ls -A /run/netns)" ]; then
  umount /run/netns 2>/dev/null || :
  rmdir /run/netns 2>/dev/null || :
fi
for name in tswarm-manager tswarm-proxy; do
  if command -v userdel >/dev/null && getent passwd $name >/dev/null; then
    userdel $name || echo "tswarm: the user $name could not be removed" >&2
  fi
  if command -v groupdel >/dev/null && getent group $name >/dev/null; then
    groupdel $name || echo "tswarm: the group $name could not be removed" >&2
  fi
done
