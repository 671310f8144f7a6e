#!/usr/bin/env bash
# Shows which code of src the tests run in their own process. The report is also written if tests fail.
#
#   coverage.sh                       the files of `npm test` that start no hosts
#   coverage.sh FILE… [FLAGS OF AVA]  only these test files
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/setup/system-path.sh
report=build/coverage
counts="$PWD/$report/counts"
status=0

rm -rf "$report"
mkdir -p "$counts"
trap 'rm -rf "$counts"' EXIT
if [ $# -gt 0 ]; then
  TEST_COVERAGE="$counts" bash scripts/test.sh "$@" || status=$?
else
  bash scripts/setup.sh test </dev/null
  files="$(node build/scripts/joined/join-tests.js in-process)"
  echo "coverage: running the tests; their log is $report/tests.log"
  PATH="$PWD/build/docker-cli/usr/bin:$PATH" TEST_COVERAGE="$counts" TEST_FILES="$files" TEST_SEED="${TEST_SEED:-1}" \
    node_modules/.bin/ava --timeout=10m --concurrency=2 </dev/null >"$report/tests.log" 2>&1 || status=$?
  grep -E '^  (✘|[0-9]+ (tests?|uncaught|unhandled) )' "$report/tests.log" || true
fi
# No test has run, for example because of a misspelled file.
[ -n "$(ls -A "$counts")" ] || exit "$status"

node_modules/.bin/c8 report --temp-directory "$counts" --reports-dir "$report" --reporter html --reporter json \
  --reporter json-summary --merge-async --all --src src --exclude-after-remap --include 'src/**/*.ts' \
  --exclude 'src/api/generated*/**' --exclude 'src/dashboard/page/**' --exclude '**/*.d.ts'
echo
node build/scripts/coverage/summary.js "$report/coverage-summary.json"
echo
echo "Each line is shown in $report/index.html."
exit "$status"
