#!/usr/bin/env bash
# Downloads oauth2-proxy, the login service of test/https/sign-in.test.ts, from conda-forge to build/oauth2-proxy. Debian has none.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ ! -x build/oauth2-proxy ] || exit 0
command -v micromamba >/dev/null || { echo "setup: oauth2-proxy comes from conda-forge: install micromamba" >&2; exit 1; }

echo "setup: downloading oauth2-proxy"
work="$(mktemp -d "$PWD/build/oauth2-proxy-XXXXXX")"
trap 'rm -rf "$work"' EXIT
micromamba create --yes --quiet --no-deps --prefix "$work/packages" --override-channels --channel conda-forge oauth2-proxy=7
install -m 755 "$work/packages/bin/oauth2-proxy" "$work/oauth2-proxy"
mv "$work/oauth2-proxy" build/oauth2-proxy
