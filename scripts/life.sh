#!/usr/bin/env bash
# Lets three installed hosts work for an hour, through deployments, drains, reboots and power losses. LIFE_MINUTES shortens it: see docs/testing.md.
set -eu
cd "$(dirname "$0")/.."
# npm puts node_modules/.bin first on PATH, where other packages' programs hide the system's: there is an `nft` among them.
PATH="$(printf %s "$PATH" | tr ':' '\n' | grep -v '/node_modules/' | paste -sd: -):/usr/local/sbin:/usr/sbin:/sbin"
export PATH
bash scripts/setup.sh soak
TEST_SERIES=life exec node_modules/.bin/ava "$@"
