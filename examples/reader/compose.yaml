# Miniflux, a feed reader, behind HTTPS and with its PostgreSQL. docs/first-application.md deploys, updates and moves it.
name: reader
services:
  web:
    image: miniflux/miniflux:2.2.6
    environment:
      BASE_URL: https://${DOMAIN:?set it to the host name of the application}
      DATABASE_URL_FILE: /run/secrets/db-url
    # Without a mode, a secret may keep that of its file, which Miniflux's user cannot read.
    secrets:
      - { source: db-url, mode: 0444 }
      - { source: admin-password, mode: 0444 }
    networks: [back]
    depends_on:
      db: { condition: service_healthy }
    # These run once for each version, before its tasks start.
    pre_start:
      - command: miniflux -migrate
      # Any short command will do here: Miniflux first creates the user, unless it exists.
      - command: miniflux -run-cleanup-tasks
        environment:
          CREATE_ADMIN: "1"
          ADMIN_USERNAME: admin
          ADMIN_PASSWORD_FILE: /run/secrets/admin-password
    deploy:
      replicas: 2
      labels:
        tswarm.http.host: ${DOMAIN}
        tswarm.http.port: "8080"
      update_config:
        order: start-first

  db:
    image: postgres:17
    environment:
      POSTGRES_USER: miniflux
      POSTGRES_PASSWORD_FILE: /run/secrets/db-password
    secrets:
      - { source: db-password, mode: 0444 }
    networks: [back]
    volumes: ["db-data:/var/lib/postgresql/data"]
    healthcheck:
      # By TCP, because the image first runs a temporary server that has only a unix socket.
      test: pg_isready --host 127.0.0.1 --username miniflux
      interval: 5s
      start_period: 1m

networks:
  back: {}

volumes:
  db-data: {}

secrets:
  admin-password:
    file: admin-password.txt
  db-password:
    file: db-password.txt
  db-url:
    file: db-url.txt
