#!/bin/sh
# An upgrade touches nothing that runs. A removal ends the node's tasks and takes its networks out of the kernel, while the programs
# that can do that are still there; what the node is in its cluster stays in /var/lib/swarmd until the package is purged.
set -e

# @CHECK_LEVEL@

if [ "$1" = upgrade ] && ! check_level "$2"; then
  # COMPAT(0.7.0): dpkg would now try the prerm of the other package, and go on, because that of 0.7.0 accepts everything. Without
  # that script, which is only a temporary copy, dpkg gives up and keeps this package.
  rm -f "${DPKG_ADMINDIR:-/var/lib/dpkg}/tmp.ci/prerm"
  exit 1
fi
[ "$1" = remove ] || exit 0

if [ -d /run/systemd/system ]; then
  for unit in tswarm-manager.path tswarm-manager.service tswarmd.service tswarm-shutdown.service tswarm.slice; do
    deb-systemd-invoke stop "$unit" >/dev/null || :
  done
fi
/usr/lib/tswarm/bin/host-setup forget
