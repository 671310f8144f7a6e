#!/usr/bin/env bash
# Runs the tests that use a Docker Engine on each engine, image store and kernel. See scripts/engines/options.ts for the flags.
set -eu
cd "$(dirname "$0")/.."
# npm puts node_modules/.bin first on PATH, where other packages' programs hide the system's: there is an `nft` among them.
PATH="$(printf %s "$PATH" | tr ':' '\n' | grep -v '/node_modules/' | paste -sd: -):/usr/local/sbin:/usr/sbin:/sbin"
export PATH
bash scripts/setup.sh engines
PATH="$PWD/build/docker-cli/usr/bin:$PATH"
exec node build/scripts/engines/main.js "$@"
