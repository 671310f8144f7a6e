#!/usr/bin/env bash
# Runs the next part of all series, and prints what has passed on this commit. See scripts/series/main.ts for the flags.
set -eu
cd "$(dirname "$0")/.."
bash scripts/setup.sh build
exec node build/scripts/series/main.js "$@"
