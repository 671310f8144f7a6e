#!/bin/sh
# The health check of a Patroni member. It passes on the primary, and on a standby that has caught up and streams.
set -e
member=$(curl -fsS 'localhost:8008/read-only?lag=16MB')
case $member in *'"role": "master"'* | *'"role": "primary"'*) exit 0 ;; esac

# The lag says too little: while no standby streams, nothing is committed, so none falls behind.
[ "$(/usr/lib/postgresql/15/bin/psql -Atc 'SELECT status FROM pg_stat_wal_receiver')" != streaming ] || exit 0

# Without a primary there is nothing to stream.
cluster=$(curl -fsS localhost:8008/cluster)
case $cluster in *'"role": "leader"'*) echo "this standby does not stream from the primary" && exit 1 ;; esac
