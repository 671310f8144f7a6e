# MariaDB with Galera. Clients on its network connect to "db" as the user app. See docs/reference/replication.md.
services:
  db:
    build: .
    init: true
    hostname: db{{.Task.Slot}}
    secrets: [app-password]
    volumes: ["db:/data"]
    healthcheck:
      # The member has a quorum, and is synced (4) or sends its data to another (2).
      test: mariadb -NBe "SHOW STATUS LIKE 'wsrep_local_state'" | grep '[24]$$'
      interval: 2s
      start_period: 1h
    labels:
      # Members that have lost their quorum must stay, or nobody could join them.
      com.tswarm.on-unhealthy: no-traffic
    stop_grace_period: 1m
    deploy:
      replicas: 3
      placement: { max_replicas_per_node: 1 }
      labels:
        tswarm.max-unavailable: "1"
        # Pools never close their connections.
        tswarm.drain-timeout: 2s

volumes:
  db: { name: "{{.Service.Name}}{{.Task.Slot}}" }

secrets:
  app-password: { file: app-password.txt }
