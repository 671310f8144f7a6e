# Sourced by test.sh and test-unit.sh: runs series and checks, and adds up their results. It must work with macOS's bash 3.2.
work="$(mktemp -d "$PWD/build/run-XXXXXX")"
trap 'rm -rf "$work"' EXIT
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
    echo "  ✘ $name" | tee -a "$work/failures"
    sed 's/^/      /' "$work/check"
  fi
}

run_ava() { # the name of the log, flags of AVA…
  local log="build/$1.log" good bad
  shift
  rm -f "$work/counts"
  node build/scripts/report/run-ava.js "$log" "$work" "$@" </dev/null
  read -r good bad <"$work/counts"
  passed=$((passed + good))
  failed=$((failed + bad))
}

# Prints the summary, whose last line is "N passed, N failed", and exits.
finish() {
  cat "$work/skipped"
  [ "$failed" = 0 ] || { printf '\nFailures:\n' && sed 's/^/  /' "$work/failures"; }
  echo
  echo "$passed passed, $failed failed"
  [ "$failed" = 0 ] || exit 1
  exit 0
}
