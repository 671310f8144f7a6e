#!/usr/bin/env bash
# Extracts the Docker Engine of a later Debian release to build/engines/RELEASE without installing it: fetch-engine.sh RELEASE. The folder bin has
# dockerd, containerd and runc. The result is kept; remove the folder to get the release's current versions.
set -euo pipefail
cd "$(dirname "$0")/../.."
release=$1
mkdir -p build/engines
folder="$(realpath build/engines)/$release"
# runc contains the path of its libraries.
stamp="$folder $(sha256sum <"scripts/setup/fetch-engine.sh")"
[ "$(cat "$folder/stamp" 2>/dev/null)" != "$stamp" ] || exit 0

echo "setup: downloading the Docker Engine of Debian $release"
work="$(mktemp -d "$folder-XXXXXX")"
trap 'rm -rf "$work"' EXIT
bash scripts/setup/download-from-release.sh "$release" "$work" docker.io containerd runc libc6 libseccomp2
cd "$work"
for package in *.deb; do dpkg-deb --extract "$package" files; done
mkdir engine engine/bin engine/lib
find files/usr/bin files/usr/sbin files/usr/libexec -type f \
  \( -name dockerd -o -name docker-proxy -o -name containerd -o -name containerd-shim-runc-v2 -o -name runc \) -exec mv -t engine/bin {} + 2>/dev/null || true
for program in dockerd docker-proxy containerd containerd-shim-runc-v2 runc; do
  [ -x "engine/bin/$program" ] || { echo "setup: the packages of Debian $release have no program $program" >&2; exit 1; }
done

# runc needs a newer libc than Debian 12 has. It starts itself again by /proc/self/exe, so it cannot be run as an argument of another loader.
loader="$(basename "$(patchelf --print-interpreter engine/bin/runc)")"
cp --dereference files/usr/lib/*-linux-*/{"$loader",libc.so.6,libseccomp.so.2} engine/lib
patchelf --set-interpreter "$folder/lib/$loader" --force-rpath --set-rpath "$folder/lib" engine/bin/runc

rm -rf "$folder"
mv engine "$folder"
for program in dockerd containerd runc; do
  "$folder/bin/$program" --version >/dev/null || { echo "setup: $program of Debian $release does not run on this machine" >&2; exit 1; }
done
echo "$stamp" >"$folder/stamp"
