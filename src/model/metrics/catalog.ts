/** Every metric of tswarm, with its type, help and labels. The manual, the alert rules and the Grafana dashboard are tested against this table. */

export interface MetricDefinition<Label extends string = string> {
  readonly type: "gauge" | "counter" | "summary";
  readonly help: string;
  readonly labels: readonly Label[];
}

const ofType =
  (type: MetricDefinition["type"]) =>
  <const Label extends string = never>(help: string, ...labels: readonly Label[]): MetricDefinition<Label> => ({
    type,
    help,
    labels,
  });
const gauge = ofType("gauge");
const counter = ofType("counter");
const summary = ofType("summary");

/** Host names need not be unique: a host that joins again leaves a node of the same name behind. */
const NODE = ["node", "node_id"] as const;
const TRAFFIC = ["service", "via"] as const;
const BACKUP = ["volume", "target"] as const;
const SITE = ["host", "source"] as const;

/** These have the names of a Docker Engine's metrics, so that existing dashboards and alerts keep working. */
const DOCKER = {
  swarm_node_info: gauge("IDs of this node and its cluster", "swarm_id", "node_id"),
  swarm_node_manager: gauge("Whether this node is a manager"),
  swarm_manager_leader: gauge("Whether this manager is the leader"),
  swarm_manager_nodes: gauge("Number of nodes, by state", "state"),
  swarm_manager_tasks_total: gauge("Number of tasks, including task history, by state", "state"),
  swarm_manager_services_total: gauge("Number of services"),
  swarm_manager_networks_total: gauge("Number of networks"),
  swarm_manager_secrets_total: gauge("Number of secrets"),
  swarm_manager_configs_total: gauge("Number of configs"),
};

/** What every manager that has quorum says about the whole cluster. */
const CLUSTER = {
  tswarm_service_info: gauge("ID, stack and mode of a service", "service", "service_id", "stack", "mode"),
  tswarm_service_replicas_desired: gauge("Number of tasks that should run", "service"),
  tswarm_service_replicas_running: gauge("Number of tasks that run on nodes that are not down", "service"),
  tswarm_service_task_failures_total: counter("Tasks that failed or were rejected by their node", "service"),
  tswarm_service_task_restarts_total: counter("Tasks that ended and were replaced by the restart policy", "service"),
  tswarm_service_update_state: gauge("State of a service's last update", "service", "state"),
  tswarm_job_failed: gauge("Whether the last run of a scheduled job failed or was missed", "service"),
  tswarm_job_overrunning: gauge("Whether a run of a scheduled job has not ended before the next was due", "service"),
  tswarm_job_last_success_timestamp_seconds: gauge("End of the last run of a scheduled job that succeeded", "service"),
  tswarm_node_info: gauge("Role, availability and engine version of a node", ...NODE, "role", "availability", "engine"),
  tswarm_node_ready: gauge("Whether a node is ready", ...NODE),
  tswarm_node_engine_ready: gauge("Whether a ready node can run containers", ...NODE),
  tswarm_node_tunnel_broken: gauge("Whether a ready node is blamed for a broken tunnel", ...NODE),
  tswarm_network_addresses_used: gauge("Addresses held by tasks, services and nodes", "network", "family"),
  tswarm_network_addresses_limit: gauge("Addresses that a network can allocate", "network", "family"),
  tswarm_address_pool_subnets_used: gauge("Subnets of a default address pool that networks occupy", "pool"),
  tswarm_address_pool_subnets_limit: gauge("Subnets in a default address pool", "pool"),
};

/** What a manager says about itself. */
const MANAGER = {
  tswarm_manager_quorum: gauge("Whether this manager can reach a quorum of managers"),
  tswarm_manager_locked: gauge("Whether this manager waits for the unlock key"),
  tswarm_manager_cpu_seconds_total: counter("User and system CPU time of the manager's process"),
  tswarm_manager_event_loop_busy_seconds_total: counter("Time in which the manager's event loop was not idle"),
  tswarm_manager_resident_memory_bytes: gauge("Resident memory of the manager's process"),
  tswarm_manager_heap_used_bytes: gauge("JavaScript heap that the manager uses"),
  tswarm_manager_heap_limit_bytes: gauge("JavaScript heap that the manager may use"),
  tswarm_manager_open_fds: gauge("Open file descriptors of the manager's process"),
  tswarm_manager_start_time_seconds: gauge("Start of the manager's process, in seconds since 1970"),
  tswarm_raft_term: gauge("Current Raft term"),
  tswarm_raft_elections_total: counter("Elections of a leader that this manager has seen"),
  tswarm_raft_commit_index: gauge("Index of the last committed entry"),
  tswarm_raft_applied_index: gauge("Index of the last applied entry"),
  tswarm_raft_log_size_bytes: gauge("Size of the log and its newest snapshot on disk"),
  tswarm_raft_sync_duration_seconds: summary("Duration of the log's syncs; quantiles are of the last 1024", "quantile"),
  tswarm_raft_peer_reachable: gauge("Whether the leader hears from another manager", ...NODE),
  tswarm_raft_peer_lag_entries: gauge("Entries by which another manager is behind the leader", ...NODE),
};

/** What every node says about itself. */
const HOST = {
  tswarm_daemon_info: gauge("Host name, node ID and version of this daemon", ...NODE, "version"),
  tswarm_scrape_source_up: gauge("Whether a source of metrics answered this scrape in time", "source"),
  tswarm_certificate_start_timestamp_seconds: gauge("Start of a certificate's validity", "certificate"),
  tswarm_certificate_expiry_timestamp_seconds: gauge("End of a certificate's validity", "certificate"),
  tswarm_disk_size_bytes: gauge("Size of a directory's file system", "directory"),
  tswarm_disk_available_bytes: gauge("Space that is available on a directory's file system", "directory"),
  tswarm_disk_inodes_limit: gauge("Inodes of a directory's file system", "directory"),
  tswarm_disk_inodes_available: gauge("Free inodes of a directory's file system", "directory"),
  tswarm_tracked_connections: gauge("Number of entries in the conntrack table"),
  tswarm_tracked_connections_limit: gauge("Size of the conntrack table"),
  tswarm_service_connections_total: counter("Connections that this node has balanced to a service", ...TRAFFIC),
  tswarm_service_received_bytes_total: counter("Bytes from clients to a service, balanced by this node", ...TRAFFIC),
  tswarm_service_sent_bytes_total: counter("Bytes from a service to its clients, balanced by this node", ...TRAFFIC),
  tswarm_allow_list_refusals_total: counter(
    "Connections that an allow list has refused on this node",
    "service",
    "list",
  ),
  tswarm_unreachable_peers: gauge("Number of nodes that this node cannot reach through a tunnel"),
  tswarm_drift_repairs_total: counter("Repairs of network state that something else changed", "kind"),
  tswarm_dns_queries_total: counter("DNS queries of this node's tasks, by what was done with them", "result"),
  tswarm_dns_forward_failures_total: counter("Forwarded DNS queries that no upstream server resolved"),
  tswarm_dns_forward_duration_seconds: summary("Time until a forwarded DNS query was answered or given up"),
};

/** What the leader says about the ingress, once it has been enabled or a service has a route. */
const INGRESS = {
  tswarm_ingress_enabled: gauge("Whether the HTTPS proxy is enabled"),
  tswarm_ingress_routes: gauge("Number of routes in which a service has a share", "service"),
  tswarm_ingress_backends_active: gauge("Number of tasks of a routed service that take requests", "service"),
  tswarm_ingress_service_failing: gauge(
    "1 for a service whose requests have only failed for a minute or more",
    "service",
  ),
  tswarm_ingress_node_failing: gauge(
    "Whether a ready node that is chosen to run the HTTPS proxy has a problem",
    ...NODE,
  ),
  tswarm_ingress_certificates: gauge("Number of host names that need a certificate, by its state", "state"),
  tswarm_ingress_certificate_start_timestamp_seconds: gauge("Start of the validity of a host's certificate", ...SITE),
  tswarm_ingress_certificate_expiry_timestamp_seconds: gauge("End of the validity of a host's certificate", ...SITE),
  tswarm_ingress_certificate_missing: gauge("Why a host has no valid certificate", "host", "cause"),
  tswarm_ingress_certificate_renewal_failing: gauge("Why a host's valid certificate is not renewed", "host", "cause"),
};

/** What a node that is chosen to run the proxy says about it. */
const PROXY = {
  tswarm_ingress_proxy_up: gauge("Whether this node's HAProxy runs and answers"),
  tswarm_ingress_proxy_current: gauge("Whether this node's HAProxy serves the newest routes that the node has"),
  tswarm_ingress_requests_total: counter(
    "HTTP requests to a service that this node's HTTPS proxy has received",
    "service",
  ),
  tswarm_ingress_refusals_total: counter("Requests that this node's HTTPS proxy itself has refused or failed", "cause"),
  tswarm_ingress_access_log_lost_lines_total: counter("Lines that this node could not write to its access log"),
  tswarm_ingress_errors_total: counter(
    "Requests at this node's HTTPS proxy that got an error status or no answer",
    "service",
    "class",
  ),
};

/** What every manager that has quorum says about the backups of each volume, and of the cluster's state on each target. */
const BACKUPS = {
  tswarm_backup_failed: gauge(
    "Whether the last backup failed, is damaged or shrank, or its settings are invalid",
    ...BACKUP,
  ),
  tswarm_backup_overdue: gauge("Whether a backup is overdue, with or without a schedule", ...BACKUP),
  tswarm_backup_keeps_failing: gauge("Whether backups have failed or been missing for long", ...BACKUP),
  tswarm_backup_last_success_timestamp_seconds: gauge("Time of the last backup that succeeded", ...BACKUP),
};

export const METRICS = { ...DOCKER, ...CLUSTER, ...BACKUPS, ...MANAGER, ...HOST, ...INGRESS, ...PROXY };

export type MetricName = keyof typeof METRICS;
export type LabelsOf<Name extends MetricName> = Readonly<Record<(typeof METRICS)[Name]["labels"][number], string>>;
