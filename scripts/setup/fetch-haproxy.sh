#!/usr/bin/env bash
# Extracts HAProxy 3.0 of Debian 13 to build/haproxy-3.0 without installing it. Tests use it when that folder is first in PATH. The libraries lie
# beside the program, because a node gives HAProxy only the system's folders and that of its program.
set -euo pipefail
cd "$(dirname "$0")/../.."
mkdir -p build
folder="$(realpath build)/haproxy-3.0"
# The program contains the path of its libraries.
stamp="$folder $(sha256sum <scripts/setup/fetch-haproxy.sh)"
[ "$(cat "$folder/stamp" 2>/dev/null)" != "$stamp" ] || exit 0

echo "setup: downloading HAProxy of Debian 13"
work="$(mktemp -d "$folder-XXXXXX")"
trap 'rm -rf "$work"' EXIT
bash scripts/setup/download-from-release.sh trixie "$work" haproxy libc6 libcrypt1 libgcc-s1 libjemalloc2 liblua5.4-0 \
  libopentracing-c-wrapper0t64 libopentracing1 libpcre2-8-0 libssl3t64 libstdc++6 libzstd1 zlib1g
cd "$work"
for package in *.deb; do dpkg-deb --extract "$package" files; done
mkdir -m 755 result
cp --no-dereference files/usr/sbin/haproxy files/usr/lib/*-linux-*/*.so* result
loader="$(basename "$(patchelf --print-interpreter result/haproxy)")"
patchelf --set-interpreter "$folder/$loader" --force-rpath --set-rpath "$folder" result/haproxy

rm -rf "$folder"
mv result "$folder"
"$folder/haproxy" -v >/dev/null || { echo "setup: HAProxy of Debian 13 does not run on this machine" >&2; exit 1; }
echo "$stamp" >"$folder/stamp"
