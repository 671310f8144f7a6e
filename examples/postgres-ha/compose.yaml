# A PostgreSQL that survives its node. Patroni runs three members, and they elect their primary in etcd. docs/replication.md deploys it.
services:
  db:
    build: .
    # Patroni remembers the address of a name for ten minutes, and could not hand over to a member that was replaced since.
    command: sh -c 'PATRONI_RESTAPI_CONNECT_ADDRESS=$$(hostname -i | cut -d" " -f1):8008 exec patroni /etc/patroni.yaml'
    init: true
    hostname: db{{.Task.Slot}}
    environment:
      PATRONI_NAME: db{{.Task.Slot}}
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: db{{.Task.Slot}}:5432
      PATRONI_RESTAPI_USERNAME: patroni
      PATRONICTL_CONFIG_FILE: /etc/patroni.yaml
    configs:
      - { source: patroni, target: /etc/patroni.yaml }
      - { source: healthy, target: /healthy.sh }
    secrets: [postgres-password, replication-password, patroni-password]
    networks: [members, clients]
    volumes: ["db:/data"]
    shm_size: 256m
    healthcheck:
      test: [CMD, sh, /healthy.sh]
      interval: 2s
      start_period: 1m
    labels:
      com.tswarm.secret-env.PATRONI_SUPERUSER_PASSWORD: postgres-password
      com.tswarm.secret-env.PATRONI_REPLICATION_PASSWORD: replication-password
      com.tswarm.secret-env.PATRONI_RESTAPI_PASSWORD: patroni-password
      # Patroni repairs its PostgreSQL itself.
      com.tswarm.on-unhealthy: no-traffic
      # The service's name leads to the member that passes this check.
      com.tswarm.primary-check: curl -fsS localhost:8008/primary
      com.tswarm.primary-check.single: "true"
      # On a very busy host the check is slow, and the primary must keep its name. A new primary takes it anyway.
      com.tswarm.primary-check.timeout: 30s
    pre_stop:
      - command: sh -c 'while curl -fso /dev/null localhost:8008/primary; do timeout 20 patronictl switchover --force; done'
    stop_grace_period: 1m
    deploy:
      replicas: 3
      placement: { max_replicas_per_node: 1 }
      labels:
        tswarm.max-unavailable: "1"
        tswarm.update.on-pre-stop-failure: pause
        tswarm.backup.dump: PGPASSWORD=$$PATRONI_SUPERUSER_PASSWORD pg_dumpall --host db
        # A member cannot start without etcd, so a dump is loaded by hand.
        tswarm.backup.load: "off"
        tswarm.backup.schedule: ${BACKUP_SCHEDULE:-off}

  etcd:
    build: .
    command: sh /start-etcd.sh
    hostname: etcd{{.Task.Slot}}
    environment:
      ETCD_NAME: etcd{{.Task.Slot}}
      ETCD_DATA_DIR: /data
      ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd{{.Task.Slot}}:2380
      # The virtual IP, because Patroni remembers addresses, and a task that is replaced gets a new one.
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd:2379
      ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_AUTO_COMPACTION_RETENTION: 1h
      ETCD_PRE_VOTE: "true"
    configs:
      - { source: start-etcd, target: /start-etcd.sh }
    networks: [members]
    volumes: ["etcd:/data"]
    healthcheck:
      test: curl -fsS localhost:2379/health
      interval: 2s
      start_period: 5m
    labels:
      com.tswarm.on-unhealthy: no-traffic
    # While etcd shuts down, it answers with errors at which Patroni stops the primary. So it hands over, if it leads, and is then killed.
    pre_stop:
      - command: sh -c 'etcdctl move-leader $$(etcdctl member list | grep -v -m 1 $$ETCD_NAME | cut -d, -f1) || true'
    stop_signal: SIGKILL
    deploy:
      replicas: 3
      placement: { max_replicas_per_node: 1 }
      labels:
        tswarm.max-unavailable: "1"
        # Patroni never closes its connections.
        tswarm.drain-timeout: 0s
        tswarm.backup.schedule: "off"

networks:
  # etcd asks for no password, so applications join only the other network.
  members: { internal: true }
  clients: {}

volumes:
  db: { name: "{{.Service.Name}}{{.Task.Slot}}" }
  etcd: { name: "{{.Service.Name}}{{.Task.Slot}}" }

configs:
  patroni: { file: patroni.yaml }
  healthy: { file: healthy.sh }
  start-etcd: { file: start-etcd.sh }

secrets:
  postgres-password: { file: postgres-password.txt }
  replication-password: { file: replication-password.txt }
  patroni-password: { file: patroni-password.txt }
