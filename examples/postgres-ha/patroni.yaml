scope: db
log: { level: WARNING }
restapi: { listen: "0.0.0.0:8008" }
etcd3: { hosts: "etcd:2379" }

postgresql:
  listen: 0.0.0.0:5432
  bin_dir: /usr/lib/postgresql/15/bin
  data_dir: /data/15
  use_unix_socket: true
  # Otherwise an empty member waits up to five minutes for the primary's checkpoint before it copies the data.
  basebackup: { checkpoint: fast }
  authentication:
    superuser: { username: postgres }
    replication: { username: replicator }
  pg_hba:
    - local all postgres peer
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256

# Only the first start reads this part. Afterwards, "patronictl edit-config" changes what is below "dcs".
bootstrap:
  initdb: [data-checksums, { encoding: UTF8 }, { locale: C.UTF-8 }]
  dcs:
    ttl: 20
    loop_wait: 1
    retry_timeout: 9
    # A commit is acknowledged only when a standby has it too, and only that standby can become the primary.
    synchronous_mode: true
    synchronous_mode_strict: true
    postgresql:
      use_pg_rewind: true
      parameters:
        # Patroni drops the replication slot of a member that is away. It can catch up while less than this was written.
        wal_keep_size: 4GB
        # A member that hangs does not fill the primary's disk.
        max_slot_wal_keep_size: 4GB
        # A new primary takes no commit until a standby follows it.
        wal_retrieve_retry_interval: 200ms
