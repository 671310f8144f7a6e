#!/usr/bin/env bash
# Sets the machine up, runs tests, and checks that nothing is left on the machine. The last line is "N passed, N failed".
# TEST_VERBOSE=1 shows all of AVA's output, and not only the progress and the failures.
#
#   test.sh           npm test: its suites on this host's kernel, and the kernel suites on User-Mode Linux too. It also checks that some kernel ran
#                     each test, the types, and that the sources are tidy
#   test.sh promises  npm run test:promises
#   test.sh FILE…     only these test files, without the set-up and the checks: see test-files.ts
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/setup/system-path.sh
mode="${1:-test}"
case $mode in
test)
  rm -f build/.types-correct
  bash scripts/setup.sh test --types </dev/null
  ;;
promises) bash scripts/setup.sh promises </dev/null ;;
-*)
  echo "test: name a file before $mode, such as test/raft/core/log.test.ts" >&2
  exit 2
  ;;
*) [ -e build/scripts/test-files.js ] || bash scripts/setup.sh build </dev/null ;;
esac
PATH="$PWD/build/docker-cli/usr/bin:$PATH"
case "$*" in "" | test | promises) ;; *) exec node build/scripts/test-files.js "$@" ;; esac

# Marks every process that the tests start; the leak check looks for it.
TSWARM_TEST_RUN="run-$$-$(date +%s)"
export TSWARM_TEST_RUN
export TEST_SEED="${TEST_SEED:-1}"
. scripts/report/results.sh

# Node reads these certificates at each of its thousand starts here. npm alone leaves this machine, and takes them, with Node's own, from a file.
if [ -r "${NODE_EXTRA_CA_CERTS:-}" ] && [ -z "${npm_config_cafile:-}" ]; then
  npm_config_cafile="$work/authorities"
  node -p 'require("node:tls").rootCertificates.join("\n")' | cat - "$NODE_EXTRA_CA_CERTS" >"$npm_config_cafile"
  export npm_config_cafile
  unset NODE_EXTRA_CA_CERTS
fi

run_series() { # a series of scripts/series/list.ts, flags of AVA…
  TEST_SERIES="$1" run_ava "$@"
}

run_test() {
  check "the types are correct" sh -c 'cat build/types.log && [ -e build/.types-correct ]'
  export TSWARM_KERNEL_RECORDS="$work/records"
  mkdir "$TSWARM_KERNEL_RECORDS"
  local files
  files="$(node build/scripts/joined/join-tests.js)"
  rm -f build/test-times.tsv
  # AVA gives up, and names the tests that still run, after this long without any result. The longest pause of a healthy run is under a minute.
  TEST_FILES="$files" TEST_TIMES="$PWD/build/test-times.tsv" run_series test --timeout=5m --concurrency=4
  check "every kernel test ran on some kernel" node build/test/kernel/final-check.js "$TSWARM_KERNEL_RECORDS"
  check "the sources are linted" node_modules/.bin/biome check --diagnostic-level=error .
}

run_promises() {
  run_series timed --timeout=15m --concurrency=1
  # Most of these have several hosts with an engine each, which keep a core busy.
  run_series promises --timeout=15m --concurrency=2
  # npm test has run these with the machine's HAProxy.
  PATH="$PWD/build/haproxy-forky:$PATH" run_series any --timeout=5m 'build/test/agent/ingress/haproxy/**/*.test.js'
  node build/scripts/series/left-out.js timed promises
}

# A function is read whole before it runs: a change of this file meanwhile does no harm.
main() {
  node build/test/leaks/leaks.js remember "$work/before"
  "run_$mode"
  check "nothing is left on the machine" node build/test/leaks/leaks.js compare "$work/before"
  finish
}
main
