# The application of the test of a working life. vpn.yaml and wg0.conf come from docs/networking.md, and the stack pg from examples/postgres-ha.
services:
  web:
    build: app
    command: node shop.mjs serve
    pre_start:
      - command: node shop.mjs migrate
    networks: [default, database]
    secrets: [database-password]
    deploy:
      replicas: 3
      update_config: { order: start-first, failure_action: rollback }
      rollback_config: { order: start-first }
      labels:
        tswarm.rebalance: auto
        tswarm.http.host: shop.example.test
        tswarm.http.port: "8080"
        tswarm.http.certificate: private
        tswarm.http.routes.admin.path: /admin
        tswarm.http.routes.admin.basic-auth: secret:users
    healthcheck:
      test: wget -qO- 127.0.0.1:8080
      interval: 5s
      start_period: 1m

  report:
    build: app
    command: node shop.mjs report
    networks: [database]
    secrets: [database-password]
    deploy:
      mode: replicated-job
      labels:
        tswarm.schedule: "* * * * *"

  gateway:
    extends: { file: vpn.yaml, service: gateway }

networks:
  default:
    ipam: { config: [{ subnet: 10.200.0.0/24 }] }
  database: { external: true, name: pg_clients }

secrets:
  database-password: { file: ../pg/postgres-password.txt }
  wireguard: { file: wg0.conf }
