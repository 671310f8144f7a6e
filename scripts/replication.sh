#!/usr/bin/env bash
# Plays 50 seeded sequences of updates, drains, backups and power losses under etcd, Galera and Patroni. REPLICATION_SEEDS and REPLICATION_DATABASE
# choose a part of them: see docs/testing.md.
set -eu
cd "$(dirname "$0")/.."
# npm puts node_modules/.bin first on PATH, where other packages' programs hide the system's: there is an `nft` among them.
PATH="$(printf %s "$PATH" | tr ':' '\n' | grep -v '/node_modules/' | paste -sd: -):/usr/local/sbin:/usr/sbin:/sbin"
bash scripts/setup.sh replication
PATH="$PWD/build/docker-cli/usr/bin:$PATH" TEST_SERIES=replication exec node_modules/.bin/ava "$@"
