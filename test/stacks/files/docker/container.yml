# Everything that says how a container is set up.
version: "3.12"
services:
  All:
    image: docker.io/library/debian:12
    entrypoint: /bin/sh -c "exec \"$$0\" 'a  b'" x
    command: printf '%s\n' a\ b "c d"
    hostname: "{{.Service.Name}}-{{.Task.Slot}}"
    user: "1000:1000"
    working_dir: /srv
    tty: true
    stdin_open: true
    read_only: true
    init: true
    stop_signal: SIGQUIT
    stop_grace_period: 20s
    isolation: default
    labels:
      com.example.number: 42
      com.example.empty:
      com.example.text: "a=b"
    environment:
      - LATER=2
      - EARLIER=1
      - EARLIER=3
      - DOMAIN
      - NOWHERE
      - WITH_EQUALS=a=b=c
      - UMLAUT=schön
    extra_hosts:
      - "db:10.0.0.1"
      - "six:[fd00::6]"
      - other=10.0.0.2
    dns: 9.9.9.9
    dns_search:
      - example.org
      - internal
    cap_add: [net_admin, CAP_SYS_TIME, CHOWN]
    cap_drop: [ALL, chown]
    sysctls:
      - net.core.somaxconn=1024
      - net.ipv4.tcp_syncookies=0
    ulimits:
      nproc: 65535
      nofile: {soft: 20000, hard: 40000}
    logging:
      driver: syslog
      options: {syslog-address: "tcp://192.168.0.42:123"}
    credential_spec:
      registry: my-credential-spec
    healthcheck:
      test: curl -f http://localhost || exit 1
      interval: 1m30s
      timeout: 10s
      retries: 3
      start_period: 40s
      start_interval: 5s
  hosts:
    image: nginx
    hostname: plain
    extra_hosts: {b: 10.0.0.2, a: 10.0.0.1}
    sysctls: {net.core.somaxconn: 1024}
    healthcheck: {disable: true}
    configs: [{source: spec, mode: 0440, uid: "103", gid: "103"}]
  no-test:
    image: nginx
    healthcheck: {test: [NONE]}
    labels: [a, b=, c=d]
    command: []
  windows:
    image: nginx
    credential_spec: {config: spec}
    configs: [spec]
configs:
  spec: {file: prometheus.txt}
