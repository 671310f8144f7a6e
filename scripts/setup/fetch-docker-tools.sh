#!/usr/bin/env bash
# Downloads the current clients that test/docker-tools runs to build/docker-tools, without installing them: docker with Compose and buildx, and
# Traefik. Debian has only buildx in such a version; the others are conda-forge's. The result is kept; remove the folder to get newer ones.
set -euo pipefail
cd "$(dirname "$0")/../.."
folder=build/docker-tools
stamp="$(sha256sum <scripts/setup/fetch-docker-tools.sh)"
[ "$(cat "$folder/stamp" 2>/dev/null)" != "$stamp" ] || exit 0
command -v micromamba >/dev/null || { echo "setup: test/docker-tools needs programs from conda-forge: install micromamba" >&2; exit 1; }

echo "setup: downloading docker, Compose, buildx and Traefik"
mkdir -p build
work="$(mktemp -d "$PWD/$folder-XXXXXX")"
trap 'rm -rf "$work"' EXIT
micromamba create --yes --quiet --no-deps --prefix "$work/packages" --override-channels --channel conda-forge \
  docker-cli=29 docker-compose=5 traefik=3
# conda-forge's buildx does not know its own version, and Compose refuses it for that.
bash scripts/setup/download-from-release.sh forky "$work" docker-buildx
dpkg-deb --extract "$work"/docker-buildx_*.deb "$work/packages/buildx"
mkdir -p "$work/tools/bin" "$work/tools/cli-plugins"
take() { cp --dereference "$(find "$work/packages" -name "$1" -executable ! -type d -print -quit)" "$work/tools/$2/$1"; }
take docker bin
take traefik bin
take docker-compose cli-plugins
take docker-buildx cli-plugins
echo "$stamp" >"$work/tools/stamp"
rm -rf "$folder"
mv "$work/tools" "$folder"
