#!/usr/bin/env bash
# Extracts Miniflux, the application of examples/reader, to build/miniflux/RELEASE. Debian 12 has none.
#
# usage: fetch-miniflux.sh RELEASE...
set -euo pipefail
cd "$(dirname "$0")/../.."
mkdir -p build/miniflux
work="$(mktemp -d "$PWD/build/miniflux-XXXXXX")"
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"
for release in "$@"; do
  [ ! -x "build/miniflux/$release" ] || continue
  echo "setup: downloading Miniflux from Debian $release"
  mkdir "$work/$release"
  bash scripts/setup/download-from-release.sh "$release" "$work/$release" miniflux
  dpkg-deb --extract "$work/$release"/miniflux_*.deb "$work/$release/files"
  mv "$work/$release/files/usr/bin/miniflux" "build/miniflux/$release"
done
