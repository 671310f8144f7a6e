#!/usr/bin/env bash
# `npm run typecheck`: checks the types of the sources and the tests, and writes no code.
set -euo pipefail
cd "$(dirname "$0")/.."
node scripts/setup/check-node.cjs
node scripts/generate-api.mjs
# tsc is a Go program, which collects its garbage more often near this limit. Each further checker would repeat much of the first one's work, in
# memory of its own.
export GOMEMLIMIT="${GOMEMLIMIT:-2700MiB}" GOGC="${GOGC:-400}"
for project in . src/dashboard/page; do node_modules/.bin/tsc -p "$project" --checkers 1; done
