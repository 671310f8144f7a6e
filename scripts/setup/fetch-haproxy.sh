#!/usr/bin/env bash
# Extracts the HAProxy of a later Debian release to build/haproxy-RELEASE without installing it. Tests use it when that folder is first in PATH. The
# libraries lie beside the program, because a node gives HAProxy only the system's folders and that of its program. The result is kept; remove the
# folder to get the release's current version.
#
# usage: fetch-haproxy.sh RELEASE OLDEST_VERSION
set -euo pipefail
cd "$(dirname "$0")/../.."
release=$1 oldest=$2
mkdir -p build
folder="$(realpath build)/haproxy-$release"
# The program contains the path of its libraries.
stamp="$folder $oldest $(sha256sum <scripts/setup/fetch-haproxy.sh)"
[ "$(cat "$folder/stamp" 2>/dev/null)" != "$stamp" ] || exit 0

echo "setup: downloading HAProxy of Debian $release"
work="$(mktemp -d "$folder-XXXXXX")"
trap 'rm -rf "$work"' EXIT

# The names of libraries change while a release is in testing, so they are read from the packages.
missing_libraries() {
  local package name
  for package in "$work"/*.deb; do dpkg-deb --field "$package" Depends; done | tr , '\n' | awk '$1 ~ /^z?lib/ { print $1 }' | sort -u |
    while read -r name; do compgen -G "$work/${name}_*.deb" >/dev/null || echo "$name"; done
}
wanted=(haproxy)
while [ "${#wanted[@]}" != 0 ]; do
  bash scripts/setup/download-from-release.sh "$release" "$work" "${wanted[@]}"
  mapfile -t wanted < <(missing_libraries)
done

cd "$work"
for package in *.deb; do dpkg-deb --extract "$package" files; done
mkdir -m 755 result
cp --no-dereference files/usr/sbin/haproxy files/usr/lib/*-linux-*/*.so* result
loader="$(basename "$(patchelf --print-interpreter result/haproxy)")"
patchelf --set-interpreter "$folder/$loader" --force-rpath --set-rpath "$folder" result/haproxy

rm -rf "$folder"
mv result "$folder"
version="$("$folder/haproxy" -v | awk 'NR == 1 { print $3 }')" || { echo "setup: HAProxy of Debian $release does not run on this machine" >&2; exit 1; }
dpkg --compare-versions "$version" ge "$oldest" || { echo "setup: Debian $release has HAProxy $version, but the tests need $oldest or later" >&2; exit 1; }
echo "setup: Debian $release has HAProxy $version"
echo "$stamp" >"$folder/stamp"
