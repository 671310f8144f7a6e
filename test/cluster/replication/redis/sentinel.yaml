# Three Redis servers whose primary Sentinel chooses. They know each other by address, so they survive partitions, but no update.
x-member: &member
  build: .
  volumes: ["data:/data"]
  working_dir: /data
  deploy:
    replicas: 3
    placement: { max_replicas_per_node: 1 }
    labels:
      tswarm.max-unavailable: "1"

services:
  db:
    <<: *member
    hostname: db{{.Task.Slot}}
    command:
      - sh
      - -c
      - |
        until first=$$(getent hosts db1); do sleep 0.2; done
        [ $$(hostname) = db1 ] || set -- --replicaof $${first%% *} 6379
        exec redis-server --protected-mode no --save '' --repl-diskless-sync-delay 0 "$$@"
    healthcheck:
      test: redis-cli ping
      interval: 5s
    labels:
      com.tswarm.primary-check: redis-cli role | grep -qx master
      com.tswarm.primary-check.single: "true"

  sentinel:
    <<: *member
    command:
      - sh
      - -c
      - |
        until first=$$(getent hosts db1); do sleep 0.2; done
        printf 'sentinel %s\n' "monitor db $${first%% *} 6379 2" 'down-after-milliseconds db 5000' 'failover-timeout db 10000' >sentinel.conf
        exec redis-server sentinel.conf --sentinel
    healthcheck:
      test: redis-cli -p 26379 info sentinel | grep -q slaves=2,sentinels=3
      interval: 5s
      start_period: 2m

volumes:
  data: { name: "{{.Service.Name}}{{.Task.Slot}}" }
