# A pair of Redis servers that survives updates, but no failure: only pre_stop ever changes their roles.
services:
  db:
    build: .
    hostname: db{{.Task.Slot}}
    environment:
      SLOT: "{{.Task.Slot}}"
    command:
      - sh
      - -c
      - |
        other=db$$((3 - SLOT))
        if [ $$SLOT = 2 ] || redis-cli -h $$other role | grep -qx master; then set -- --replicaof $$other 6379; fi
        exec redis-server --protected-mode no --save '' --repl-diskless-sync-delay 0 "$$@"
    healthcheck:
      test: redis-cli role | grep -Eqx 'master|connected'
      interval: 1s
      start_period: 1m
    labels:
      com.tswarm.primary-check: redis-cli role | grep -qx master
    pre_stop:
      - command: sh -c 'while redis-cli info replication | grep -Eq "role:master|-in-progress"; do redis-cli failover; sleep 0.2; done'
    deploy:
      replicas: 2
      labels:
        tswarm.max-unavailable: "1"
