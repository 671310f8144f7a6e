#!/bin/sh
# Starts a member of etcd. One with an empty volume joins the others if they run, or else founds a cluster with them.
set -e
[ ! -d /data/member/wal ] || exec etcd

until curl -fso /dev/null --max-time 5 etcd:2379/health; do
  # A member that cannot be found may have the cluster's data. If one that is found has it, etcd refuses to start.
  if getent hosts etcd1 etcd2 etcd3 >/dev/null; then exec etcd --initial-cluster-state new; fi
  echo "waiting until etcd has a quorum, or all three members have started"
  sleep 1
done

export ETCDCTL_ENDPOINTS=etcd:2379
members=$(etcdctl member list)
own=$(echo "$members" | grep -F "$ETCD_INITIAL_ADVERTISE_PEER_URLS" || true)
# A member that has run before has a URL for clients. It has lost its votes with its volume, so it needs a new identity.
case $own in *"$ETCD_ADVERTISE_CLIENT_URLS"*)
  etcdctl member remove "${own%%,*}"
  own=
  ;;
esac
[ -n "$own" ] || etcdctl member add "$ETCD_NAME" --peer-urls "$ETCD_INITIAL_ADVERTISE_PEER_URLS"
exec etcd --initial-cluster-state existing
