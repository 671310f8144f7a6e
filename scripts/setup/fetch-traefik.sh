#!/usr/bin/env bash
# Downloads Traefik 3, with which test/stacks/traefik/differential.test.ts compares, from conda-forge to build/traefik. Debian has none.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ ! -x build/traefik ] || exit 0
command -v micromamba >/dev/null || { echo "setup: Traefik comes from conda-forge: install micromamba" >&2; exit 1; }

echo "setup: downloading Traefik"
work="$(mktemp -d "$PWD/build/traefik-XXXXXX")"
trap 'rm -rf "$work"' EXIT
micromamba create --yes --quiet --no-deps --prefix "$work/packages" --override-channels --channel conda-forge traefik=3
install -m 755 "$work/packages/bin/traefik" "$work/traefik"
mv "$work/traefik" build/traefik
