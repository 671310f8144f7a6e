#!/usr/bin/env bash
# Runs the demo: installs what is missing, builds, and starts a cluster of three hosts on this machine.
set -eu
cd "$(dirname "$0")/.."
# npm puts node_modules/.bin first on PATH, where other packages' programs hide the system's: there is an `nft` among them.
PATH="$(printf %s "$PATH" | tr ':' '\n' | grep -v '/node_modules/' | paste -sd: -):/usr/local/sbin:/usr/sbin:/sbin"
export PATH
case " $* " in
*" --migrate "*) bash scripts/setup.sh migrate ;;
*" --ipvs "*) bash scripts/setup.sh ipvs ;;
*" --processes "*) bash scripts/setup.sh run ;;
*) bash scripts/setup.sh demo ;;
esac
exec node build/scripts/demo/main.js "$@"
