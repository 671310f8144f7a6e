#!/usr/bin/env bash
# Builds a package: npm run package [-- --format deb|rpm|tar --output DIR --revision N]. Prints its path on the last line.
set -euo pipefail
cd "$(dirname "$0")/.."
# npm puts node_modules/.bin first on PATH, where other packages' programs hide the system's.
PATH="$(printf %s "$PATH" | tr ':' '\n' | grep -v '/node_modules/' | paste -sd: -):/usr/local/sbin:/usr/sbin:/sbin"
export PATH
command -v dpkg-deb >/dev/null || { echo "package: dpkg-deb not found: build packages on Debian or a derivative" >&2; exit 1; }
bash scripts/setup.sh run </dev/null
exec node build/scripts/package/main.js "$@"
