# etcd with one service for each member. Clients on its network connect to "etcd", port 2379. See docs/reference/replication.md.
x-member: &member
  build: .
  environment:
    ETCD_DATA_DIR: /data
    ETCD_INITIAL_CLUSTER: e1=http://e1:2380,e2=http://e2:2380,e3=http://e3:2380
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_AUTO_COMPACTION_RETENTION: 1h
    ETCD_PRE_VOTE: "true"
  command: sh -c 'exec etcd --name $$HOSTNAME --initial-advertise-peer-urls http://$$HOSTNAME:2380 --advertise-client-urls http://$$HOSTNAME:2379'
  networks:
    default: { aliases: [etcd] }
  healthcheck:
    test: etcdctl endpoint health
    interval: 2s
    start_period: 5m
  labels:
    com.tswarm.on-unhealthy: no-traffic
  deploy:
    labels:
      tswarm.group: etcd
      # Clients of etcd keep their connections, and reconnect by themselves.
      tswarm.drain-timeout: 0s

services:
  e1: { <<: *member, hostname: e1, volumes: ["e1:/data"] }
  e2: { <<: *member, hostname: e2, volumes: ["e2:/data"] }
  e3: { <<: *member, hostname: e3, volumes: ["e3:/data"] }

volumes:
  e1: {}
  e2: {}
  e3: {}
