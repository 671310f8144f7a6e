#!/usr/bin/env bash
# Runs the tests that take too long for npm test, or only the given files of them; see scripts/series/list.ts. LEADER_KILLS sets how often the
# leader is killed (default 20).
set -eu
cd "$(dirname "$0")/.."
# npm puts node_modules/.bin first on PATH, where other packages' programs hide the system's: there is an `nft` among them.
PATH="$(printf %s "$PATH" | tr ':' '\n' | grep -v '/node_modules/' | paste -sd: -):/usr/local/sbin:/usr/sbin:/sbin"
export PATH
bash scripts/setup.sh soak
node build/scripts/series/left-out.js soak
TEST_SERIES=soak exec node_modules/.bin/ava "$@"
