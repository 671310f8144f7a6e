#!/usr/bin/env bash
# Runs every test: sets the machine up, then all suites on this host's kernel and the kernel suites on User-Mode Linux too, and checks that
# some kernel ran each test, that the sources are tidy, and that nothing is left on the machine. The last line is "N passed, N failed".
set -euo pipefail
cd "$(dirname "$0")/.."
# npm puts node_modules/.bin first on PATH, where other packages' programs hide the system's: there is an `nft` among them.
PATH="$(printf %s "$PATH" | tr ':' '\n' | grep -v '/node_modules/' | paste -sd: -):/usr/local/sbin:/usr/sbin:/sbin"
export PATH
bash scripts/setup.sh test </dev/null
PATH="$PWD/build/docker-cli/usr/bin:$PATH"

# Marks every process that the tests start; the leak check looks for it.
TSWARM_TEST_RUN="run-$$-$(date +%s)"
work="$(mktemp -d "$PWD/build/run-XXXXXX")"
TSWARM_KERNEL_RECORDS="$work/records"
export TSWARM_TEST_RUN TSWARM_KERNEL_RECORDS
export TEST_SEED="${TEST_SEED:-1}"
mkdir "$TSWARM_KERNEL_RECORDS"
trap 'rm -rf "$work"' EXIT

# Node reads these certificates at each of its thousand starts here. npm alone leaves this machine, and takes them, with Node's own, from a file.
if [ -r "${NODE_EXTRA_CA_CERTS:-}" ] && [ -z "${npm_config_cafile:-}" ]; then
  npm_config_cafile="$work/authorities"
  node -p 'require("node:tls").rootCertificates.join("\n")' | cat - "$NODE_EXTRA_CA_CERTS" >"$npm_config_cafile"
  export npm_config_cafile
  unset NODE_EXTRA_CA_CERTS
fi

passed=0
failed=0
check() { # name, command…: one more result
  local name="$1"
  shift
  if "$@" >"$work/check" 2>&1; then
    passed=$((passed + 1))
    echo "  ✔ $name"
  else
    failed=$((failed + 1))
    echo "  ✘ $name"
    sed 's/^/      /' "$work/check"
  fi
}
count() { # pattern: the number in AVA's summary, 0 when it has no such line
  sed -nE "s/^  ([0-9]+) $1\$/\1/p" build/test.log | tail -n 1 | grep . || echo 0
}
ticks() { # AVA says how many passed only when all did
  grep -cE '^  ✔ ' build/test.log || true
}

# A function is read whole before it runs: a change of this file meanwhile does no harm.
main() {
  node build/scripts/joined/join-tests.js
  node build/test/leaks/leaks.js remember "$work/before"

  status=0
  # AVA gives up, and names the tests that still run, after this long without any result. The longest pause of a healthy run is under a minute.
  node_modules/.bin/ava --timeout=5m </dev/null 2>&1 | tee build/test.log || status=$?
  passed=$((passed + $(ticks)))
  for kind in 'tests? failed' 'uncaught exceptions?' 'unhandled rejections?' 'tests? skipped' 'tests? todo' 'known failures?'; do
    failed=$((failed + $(count "$kind")))
  done
  if [ "$status" != 0 ] && [ "$failed" = 0 ]; then
    echo "  ✘ ava exited with status $status, but no test failed:"
    # A worker that crashes after its last test is reported where it happens, thousands of lines above.
    grep -E -A 8 '^  ✘ [^[]' build/test.log | sed 's/^/      /' || true
    failed=1
  fi

  echo
  check "every kernel test ran on some kernel" node build/test/kernel/final-check.js "$TSWARM_KERNEL_RECORDS"
  check "the sources are linted" node_modules/.bin/biome check --diagnostic-level=error .
  check "nothing is left on the machine" node build/test/leaks/leaks.js compare "$work/before"
  [ -d ../shared/released ] || echo "  - the released state directories were not tested: ../shared/released is absent"
  [ -d ../shared/wire/docker-29 ] || echo "  - the recordings of Docker 29 were not tested: ../shared/wire/docker-29 is absent"
  echo
  echo "$passed passed, $failed failed"
  [ "$failed" = 0 ]
  exit
}
main
