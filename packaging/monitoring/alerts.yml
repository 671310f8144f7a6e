# Alert rules for tswarm: list this file under `rule_files` in prometheus.yml.
#
# Scrape each cluster in a job of its own. Every manager reports the whole cluster, so the rules take
# `max by (job, …)` of those series, and fire once for a service or node however many managers there are.
groups:
  - name: tswarm-services
    rules:
      - alert: TswarmServiceDown
        expr: |
          max by (job, service) (tswarm_service_replicas_running) == 0
          and max by (job, service) (tswarm_service_replicas_desired) > 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: No task of service {{ $labels.service }} is running
          command: tsctl why {{ $labels.service }}

      # A rolling update lacks a replica for as long as it lasts.
      - alert: TswarmReplicasMissing
        expr: |
          max by (job, service) (tswarm_service_replicas_running)
            < max by (job, service) (tswarm_service_replicas_desired)
          unless on (job, service) tswarm_service_update_state{state=~"updating|rollback_started"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Service {{ $labels.service }} has fewer replicas than it should
          command: tsctl why {{ $labels.service }}

      # `for` is longer than the range, so that one burst of failures, as after a reboot, does not fire.
      - alert: TswarmCrashLoop
        expr: max by (job, service) (increase(tswarm_service_task_failures_total[5m])) >= 2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Tasks of service {{ $labels.service }} keep failing
          command: tsctl why {{ $labels.service }}

      - alert: TswarmUpdatePaused
        expr: max by (job, service) (tswarm_service_update_state{state=~"paused|rollback_paused"})
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The update or rollback of service {{ $labels.service }} is paused
          command: tsctl why {{ $labels.service }}

      - alert: TswarmUpdateStuck
        expr: max by (job, service) (tswarm_service_update_state{state=~"updating|rollback_started"})
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The update or rollback of service {{ $labels.service }} does not finish
          command: tsctl why {{ $labels.service }}

      - alert: TswarmJobFailed
        expr: max by (job, service) (tswarm_job_failed) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The last run of job {{ $labels.service }} failed or was missed
          command: tsctl why {{ $labels.service }}

      # Runs have no time limit, so one that hangs never fails.
      - alert: TswarmJobOverrunning
        expr: max by (job, service) (tswarm_job_overrunning) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: A run of job {{ $labels.service }} has not ended before the next was due
          command: tsctl why {{ $labels.service }}

  - name: tswarm-nodes
    rules:
      # A drained node may be switched off for maintenance.
      - alert: TswarmNodeDown
        expr: |
          max by (job, node, node_id) (tswarm_node_ready) == 0
          unless on (job, node_id) tswarm_node_info{availability="drain"}
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} is down
          command: tsctl why {{ $labels.node_id }}

      # This one needs no manager, and so covers a cluster of one node.
      - alert: TswarmDaemonDown
        expr: |
          max by (job, instance, node) (last_over_time(tswarm_daemon_info[1d]))
          and on (job, instance) up == 0
          unless on (job, node) tswarm_node_ready == 0
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: tswarmd on {{ $labels.node }} cannot be scraped
          command: "on {{ $labels.node }}: systemctl status tswarmd"

      # A node that has had no engine for a day is taken to run only processes.
      - alert: TswarmEngineDown
        expr: |
          max by (job, node, node_id) (tswarm_node_engine_ready) == 0
          and max by (job, node, node_id) (max_over_time(tswarm_node_engine_ready[1d])) == 1
          unless on (job, node_id) tswarm_node_info{availability="drain"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} cannot run containers
          command: tsctl why {{ $labels.node_id }}

      - alert: TswarmDiskLow
        expr: |
          (
            tswarm_disk_available_bytes / tswarm_disk_size_bytes < 0.1
            or tswarm_disk_inodes_available / tswarm_disk_inodes_limit < 0.1
          ) * on (job, instance) group_left (node) tswarm_daemon_info
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The {{ $labels.directory }} directory of {{ $labels.node }} has less than 10% of its space or inodes left
          command: tsctl image prune

      # Certificates are renewed before 80% of their lifetime has passed, however long that is.
      - alert: TswarmCertificateNotRenewed
        expr: |
          (
            (tswarm_certificate_expiry_timestamp_seconds{certificate!="root"} - time())
            / (tswarm_certificate_expiry_timestamp_seconds - tswarm_certificate_start_timestamp_seconds) < 0.15
          ) * on (job, instance) group_left (node) tswarm_daemon_info
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The {{ $labels.certificate }} certificate of {{ $labels.node }} expires soon and has not been renewed
          command: "on {{ $labels.node }}: tsctl info"

      - alert: TswarmRootCertificateExpiring
        expr: min by (job) (tswarm_certificate_expiry_timestamp_seconds{certificate="root"}) - time() < 30 * 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The root CA expires within 30 days
          command: tsctl ca --rotate

  - name: tswarm-network
    rules:
      # Both ends see a broken tunnel; the leader blames the one that has more of them.
      - alert: TswarmTunnelBroken
        expr: max by (job, node, node_id) (tswarm_node_tunnel_broken) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Node {{ $labels.node }} is ready, but overlay traffic does not reach it
          command: tsctl why {{ $labels.node_id }}

      - alert: TswarmDataPlaneNotAnswering
        expr: |
          (tswarm_scrape_source_up{source="data_plane"} == 0)
          * on (job, instance) group_left (node, node_id) tswarm_daemon_info
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The data plane of {{ $labels.node }} does not answer
          command: tsctl why {{ $labels.node_id }}

      - alert: TswarmRepeatedDrift
        expr: |
          (sum by (job, instance) (increase(tswarm_drift_repairs_total[10m])) > 0)
          * on (job, instance) group_left (node, node_id) tswarm_daemon_info
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Something on {{ $labels.node }} keeps changing tswarm's links, routes or firewall rules
          command: tsctl why {{ $labels.node_id }}

      - alert: TswarmConntrackTableFilling
        expr: |
          (tswarm_tracked_connections / tswarm_tracked_connections_limit > 0.8)
          * on (job, instance) group_left (node) tswarm_daemon_info
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The conntrack table of {{ $labels.node }} is over 80% full
          command: "on {{ $labels.node }}: tsctl doctor"

      - alert: TswarmDnsForwardingFails
        expr: |
          (
            rate(tswarm_dns_forward_failures_total[5m])
            / rate(tswarm_dns_forward_duration_seconds_count[5m]) > 0.25
          ) * on (job, instance) group_left (node) tswarm_daemon_info
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Over a quarter of the lookups of external names fail on {{ $labels.node }}
          command: "on {{ $labels.node }}: cat /etc/resolv.conf"

      - alert: TswarmNetworkAddressesLow
        expr: max by (job, network, family) (tswarm_network_addresses_used / tswarm_network_addresses_limit) > 0.85
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Network {{ $labels.network }} has used over 85% of its addresses
          command: tsctl network inspect {{ $labels.network }}

      - alert: TswarmAddressPoolsLow
        expr: |
          max by (job) (
            sum by (job, instance) (tswarm_address_pool_subnets_used)
            / sum by (job, instance) (tswarm_address_pool_subnets_limit)
          ) > 0.85
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Networks occupy over 85% of the default address pools
          command: tsctl network ls

  # Only the leader reports certificates and backends. The ranges bridge an election, which would otherwise reset `for`.
  - name: tswarm-ingress
    rules:
      # The cause is left out, so that one which changes between attempts does not reset `for` either.
      - alert: TswarmHostCertificateMissing
        expr: max by (job, host) (max_over_time(tswarm_ingress_certificate_missing[2m]))
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: Host {{ $labels.host }} has no valid certificate
          command: tsctl why --type host '{{ $labels.host }}'

      # Renewal begins when a third of the lifetime is left, so a CA that is away for a while needs nobody.
      - alert: TswarmHostCertificateNotRenewed
        expr: max by (job, host) (max_over_time(tswarm_ingress_certificate_renewal_failing[2m]))
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The renewal of the certificate of {{ $labels.host }} keeps failing
          command: tsctl why --type host '{{ $labels.host }}'

      # Lifetimes fall to 45 days and less, where a fixed 30 days would fire before every renewal.
      - alert: TswarmHostCertificateExpiring
        expr: |
          max by (job, host) (
            tswarm_ingress_certificate_expiry_timestamp_seconds - time() > 0 < clamp_max(
              (tswarm_ingress_certificate_expiry_timestamp_seconds - tswarm_ingress_certificate_start_timestamp_seconds) / 5,
              30 * 86400
            )
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The certificate of {{ $labels.host }} expires soon
          command: tsctl why --type host '{{ $labels.host }}'

      # The node's own series need no leader, and the leader's cover nodes that cannot run a proxy at all.
      - alert: TswarmProxyFailing
        expr: |
          max by (job, node, node_id) (
            tswarm_ingress_node_failing == 1
            or (tswarm_ingress_proxy_up == 0 or tswarm_ingress_proxy_current == 0)
              * on (job, instance) group_left (node, node_id) tswarm_daemon_info
          )
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The HTTPS proxy on {{ $labels.node }} is down, or does not serve the current routes
          command: tsctl why {{ $labels.node_id }}

      # A service without any task fires TswarmServiceDown, or is meant to be stopped.
      - alert: TswarmRouteWithoutBackend
        expr: |
          max by (job, service) (tswarm_ingress_backends_active) == 0
          and max by (job, service) (tswarm_service_replicas_running) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Tasks of service {{ $labels.service }} run, but none takes the requests of its routes
          command: tsctl why {{ $labels.service }}

      # `for` is longer than the range, so that one burst of errors does not fire. Rates miss a quiet or hung site, and
      # fall when its visitors give up; the leader's series stays until a request succeeds.
      - alert: TswarmHttpServerErrors
        expr: |
          sum by (job, service) (rate(tswarm_ingress_errors_total{class="5xx"}[5m])) >= 0.1
          > 0.05 * sum by (job, service) (rate(tswarm_ingress_requests_total[5m]))
          or max by (job, service) (max_over_time(tswarm_ingress_service_failing[2m]))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Over 5% of the HTTP requests to service {{ $labels.service }} fail
          command: tsctl why {{ $labels.service }}

  - name: tswarm-backups
    rules:
      # The value is 0 while the next attempt runs.
      - alert: TswarmVolumeBackupFailed
        expr: max by (job, volume) (max_over_time(tswarm_backup_failed{volume!=""}[5m])) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The backup of volume {{ $labels.volume }} has failed, is damaged or has shrunk
          command: tsctl volume inspect {{ $labels.volume }}

      - alert: TswarmVolumeBackupOverdue
        expr: max by (job, volume) (tswarm_backup_overdue{volume!=""}) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The backup of volume {{ $labels.volume }} is overdue
          command: tsctl volume inspect {{ $labels.volume }}

      - alert: TswarmClusterBackupMissing
        expr: |
          max by (job, target) (max_over_time(tswarm_backup_failed{volume=""}[5m])) == 1
          or max by (job, target) (tswarm_backup_overdue{volume=""}) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The backup of the cluster's state to {{ $labels.target }} has failed or is overdue
          command: tsctl backup-target inspect {{ $labels.target }}

      - alert: TswarmBackupsKeepFailing
        expr: max by (job, target) (tswarm_backup_keeps_failing) == 1
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: Backups to target {{ $labels.target }} keep failing
          command: tsctl backup ls

  - name: tswarm-managers
    rules:
      # A manager whose host is down reports nothing, so it counts as one without quorum.
      - alert: TswarmQuorumLost
        expr: |
          max by (job) (
            tswarm_manager_quorum
            or (0 * last_over_time(tswarm_manager_quorum[1d]) and on (job, instance) up == 0)
          ) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No manager has quorum, so tasks are not replaced and nothing can be changed
          command: tsctl debug raft

      - alert: TswarmManagerNotAnswering
        expr: |
          (max by (job, instance) (1 - tswarm_scrape_source_up{source=~"manager|store"}) == 1)
          * on (job, instance) group_left (node) tswarm_daemon_info
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The manager on {{ $labels.node }} does not answer
          command: "on {{ $labels.node }}: systemctl status tswarm-manager"

      - alert: TswarmManagerLocked
        expr: (tswarm_manager_locked == 1) * on (job, instance) group_left (node) tswarm_daemon_info
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The manager on {{ $labels.node }} waits for the unlock key
          command: "on {{ $labels.node }}: tsctl unlock"

      - alert: TswarmManagerUnreachable
        expr: max by (job, node, node_id) (tswarm_raft_peer_reachable) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The leader does not hear from the manager on {{ $labels.node }}
          command: tsctl why {{ $labels.node_id }}

      - alert: TswarmManagerLagging
        expr: |
          max by (job, node, node_id) (tswarm_raft_peer_lag_entries) > 1000
          and max by (job, node, node_id) (tswarm_raft_peer_reachable) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The manager on {{ $labels.node }} is over 1000 entries behind the leader
          command: tsctl debug raft

      # A rolling restart of five managers causes five elections at most.
      - alert: TswarmFrequentElections
        expr: max by (job) (increase(tswarm_raft_elections_total[30m])) >= 6
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The managers keep electing new leaders
          command: tsctl events --since 1h

      - alert: TswarmSlowRaftDisk
        expr: |
          (
            rate(tswarm_raft_sync_duration_seconds_sum[5m])
            / rate(tswarm_raft_sync_duration_seconds_count[5m]) > 0.1
          ) * on (job, instance) group_left (node) tswarm_daemon_info
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The manager on {{ $labels.node }} needs over 100 ms to sync its log
          command: "on {{ $labels.node }}: tsctl debug raft"

      - alert: TswarmManagerOverloaded
        expr: |
          (
            rate(tswarm_manager_event_loop_busy_seconds_total[5m]) > 0.9
            or tswarm_manager_heap_used_bytes / tswarm_manager_heap_limit_bytes > 0.85
          ) * on (job, instance) group_left (node) tswarm_daemon_info
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The manager on {{ $labels.node }} is running out of CPU time or heap
          command: tsctl events --since 15m
