#!/usr/bin/env bash
# Downloads packages of another Debian release, and leaves the machine's own lists of packages alone.
#
# usage: download-from-release.sh RELEASE FOLDER PACKAGE...
set -euo pipefail
release=$1 folder=$2
shift 2
# The release's lists are kept, so that a later call only asks whether they have changed.
state="$(realpath "$(dirname "$0")/../..")/build/apt/$release"
mkdir -p "$state/lists/partial" "$state/cache/archives/partial"
exec 8<"$state"
flock 8
# apt downloads as an unprivileged user, who has to reach the folder.
chmod 755 "$folder"
mirror="$(awk '/^URIs:/ { print $2; exit } $1 == "deb" { print $2; exit }' /etc/apt/sources.list.d/debian.sources /etc/apt/sources.list 2>/dev/null || true)"
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror:-http://deb.debian.org/debian} $release main" >"$state/sources.list"
apt=(apt-get -qq -o "Dir::Etc::SourceList=$state/sources.list" -o Dir::Etc::SourceParts=/dev/null
  -o "Dir::State::Lists=$state/lists" -o "Dir::Cache=$state/cache" -o Dir::Cache::pkgcache=pkgcache.bin
  -o Acquire::Languages=none)
cd "$folder"
{ "${apt[@]}" update && "${apt[@]}" download "$@"; } 2>apt.log ||
  { cat apt.log >&2; echo "setup: cannot download $* from Debian $release" >&2; exit 1; }
