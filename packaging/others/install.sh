#!/bin/sh
# Installs tswarm on a Linux with glibc from the unpacked archive in which this script is; once more to upgrade.
#   ./install.sh            ./install.sh --remove
set -e

fail() {
  echo "install.sh: $*" >&2
  exit 1
}
[ "$(id -u)" = 0 ] || fail "must be run as root"
if [ -e /var/lib/dpkg/info/tswarm.list ] || { command -v rpm >/dev/null && rpm --quiet -q tswarm; }; then
  fail "tswarm is installed as a package on this host: upgrade or remove it with the package manager"
fi

list=/usr/lib/tswarm/installed-files
remove_files() { # list: files, then the folders that are empty now
  while read -r path; do [ -d "/$path" ] || rm -f "/$path"; done <"$1"
  sort -r "$1" | while read -r path; do rmdir "/$path" 2>/dev/null || :; done
}

case "$1" in
'') ;;
--remove)
  [ -e $list ] || fail "tswarm was not installed by this script"
  /usr/lib/tswarm/bin/host-setup clear
  copy=$(mktemp)
  cp $list "$copy"
  settings=etc/default/tswarmd
  if [ -e /$settings ] && ! cmp -s "$(dirname "$0")/root/$settings" /$settings; then
    grep -vxF $settings $list >"$copy"
    echo "keeping your settings in /$settings"
  fi
  rm $list
  remove_files "$copy"
  rm "$copy"
  [ ! -d /run/systemd/system ] || systemctl daemon-reload
  echo "tswarm was removed; the node's cluster state and volumes are kept in /var/lib/swarmd"
  exit 0
  ;;
*) fail "unknown option \"$1\"; usage: install.sh [--remove]" ;;
esac

# @CHECK_LEVEL@

check_level @VERSION@
cd "$(dirname "$0")/root"
./usr/lib/tswarm/bin/node --version >/dev/null || fail "this archive is for another architecture or needs a newer glibc"
step=start
old=$(mktemp)
if [ -e $list ]; then
  step=restart
  cp $list "$old"
fi
# People's settings stay.
keep=
[ ! -e /etc/default/tswarmd ] || keep='--exclude=./etc/default/tswarmd'
# shellcheck disable=SC2086
tar -c $keep . | tar -x -C / --no-same-owner --no-overwrite-dir --keep-directory-symlink
find . -mindepth 1 -printf '%P\n' | sort >$list
echo "${list#/}" >>$list
# What the version before had and this one has not.
grep -vxFf $list "$old" >"$old.gone" || :
remove_files "$old.gone"
rm "$old" "$old.gone"
/usr/lib/tswarm/bin/host-setup $step
command -v haproxy >/dev/null || echo "HAProxy is not installed: install it if this node is to run the HTTPS proxy"
echo "tswarm $(/usr/lib/tswarm/bin/tswarmd --version) is installed: run \"tsctl init\" to create a cluster or \"tsctl join\" to join one"
