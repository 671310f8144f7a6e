# Everything that deploy: knows.
version: "3.12"
services:
  all:
    image: nginx
    deploy:
      mode: replicated
      replicas: 6
      endpoint_mode: VIP
      labels: {com.example.description: "This label is on the service"}
      update_config:
        parallelism: 0
        delay: 1m30s
        failure_action: rollback
        monitor: 1h
        max_failure_ratio: 0.3
        order: start-first
      rollback_config:
        parallelism: 3
        delay: 500ms
        failure_action: continue
        monitor: 2.5s
        max_failure_ratio: 0.12
        order: stop-first
      resources:
        limits:
          cpus: "0.001"
          memory: 50M
          pids: 100
        reservations:
          cpus: '0.0001'
          memory: 20.5m
          generic_resources:
            - discrete_resource_spec:
                kind: gpu
                value: 2
            - discrete_resource_spec: {kind: ssd, value: 1}
      restart_policy:
        condition: on-failure
        delay: 5s
        max_attempts: 3
        window: 120s
      placement:
        constraints: ["node.hostname!=old", node.platform.os == linux]
        max_replicas_per_node: 5
        preferences:
          - spread: node.labels.zone
          - spread: node.labels.rack
  little:
    image: nginx
    deploy:
      update_config: {}
      rollback_config:
        order: start-first
      resources:
        limits:
          pids: 7
      restart_policy:
        max_attempts: 2
      placement: {}
  limits:
    image: nginx
    deploy:
      resources:
        limits: {memory: 1073741824b}
