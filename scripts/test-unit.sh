#!/usr/bin/env bash
# Runs the tests that only compute. They need no root and nothing but `npm ci`. Arguments go to AVA: npm run test:unit -- --match '*scheduler*'
set -euo pipefail
cd "$(dirname "$0")/.."
bash scripts/setup.sh build </dev/null
. scripts/report/results.sh
files="$(node build/scripts/joined/join-tests.js unit)"
TEST_FILES="$files" run_ava unit --timeout=5m "$@"
finish
