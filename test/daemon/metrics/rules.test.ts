/** Runs the shipped alert rules, with their real durations, over made-up series. test/monitoring runs them against real faults. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { PROJECT } from "../../sources.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { promtool, RULES, rules } from "./shipped-files.js";

/** The instances, the series, and its values in promtool's notation, one for each minute. */
type Series = readonly [instances: string, series: string, values: string];
/** The labels of the one alert that fires after 70 minutes, and series of which some come close to firing another. */
type Case = readonly [labels: Readonly<Record<string, string>>, ...series: readonly Series[]];

const MINUTES = 70;
const ALL = "h1 h2 h3";
const always = (value: number) => `${value}+0x${MINUTES}`;
const rising = (step: number) => `0+${step}x${MINUTES}`;
const node = (name: string) => `node="${name}",node_id="id-${name}"`;
const WEB = { service: "web" };
const NODE = { node: "h1", node_id: "id-h1" };
const HOST = { instance: "h1", node: "h1" };
const SHOP = { host: "shop.example.com" };
const DAY = 86_400;

const replicas = (service: string, running: number, desired: number): readonly Series[] => [
  [ALL, `tswarm_service_replicas_running{service="${service}"}`, always(running)],
  [ALL, `tswarm_service_replicas_desired{service="${service}"}`, always(desired)],
];
const update = (service: string, state: string, values = always(1)): Series => [
  ALL,
  `tswarm_service_update_state{service="${service}",state="${state}"}`,
  values,
];
const certificate = (instance: string, name: string, start: number, expiry: number): readonly Series[] => [
  [instance, `tswarm_certificate_start_timestamp_seconds{certificate="${name}"}`, always(start)],
  [instance, `tswarm_certificate_expiry_timestamp_seconds{certificate="${name}"}`, always(expiry)],
];

const hostCertificate = (host: string, start: number, expiry: number): readonly Series[] => [
  ["h1", `tswarm_ingress_certificate_start_timestamp_seconds{host="${host}"}`, always(start)],
  ["h1", `tswarm_ingress_certificate_expiry_timestamp_seconds{host="${host}"}`, always(expiry)],
];
const requests = (service: string, perMinute: number, failing: number): readonly Series[] => [
  [ALL, `tswarm_ingress_requests_total{service="${service}"}`, rising(perMinute)],
  [ALL, `tswarm_ingress_errors_total{service="${service}",class="5xx"}`, rising(failing)],
  [ALL, `tswarm_ingress_errors_total{service="${service}",class="4xx"}`, rising(perMinute - failing)],
];

const CASES: Readonly<Record<string, Case>> = {
  TswarmServiceDown: [WEB, ...replicas("web", 0, 2), ...replicas("degraded", 1, 2), ...replicas("off", 0, 0)],
  TswarmReplicasMissing: [
    WEB,
    ...replicas("web", 1, 2),
    ...replicas("whole", 2, 2),
    ...replicas("rolling", 1, 2),
    update("rolling", "updating"),
  ],
  TswarmCrashLoop: [
    WEB,
    ["h1 h2", 'tswarm_service_task_failures_total{service="web"}', rising(1)],
    ["h3", 'tswarm_service_task_failures_total{service="web"}', "0+1x65 0+1x4"],
    [ALL, 'tswarm_service_task_failures_total{service="rebooted"}', "0+0x66 50+0x3"],
  ],
  TswarmUpdatePaused: [WEB, update("web", "rollback_paused"), update("done", "completed")],
  TswarmUpdateStuck: [WEB, update("web", "updating"), update("recent", "updating", "_x30 1+0x40")],
  TswarmJobFailed: [
    WEB,
    [ALL, 'tswarm_job_failed{service="web"}', always(1)],
    [ALL, 'tswarm_job_failed{service="recovered"}', "1+0x60 0+0x10"],
  ],
  TswarmJobOverrunning: [
    WEB,
    [ALL, 'tswarm_job_overrunning{service="web"}', always(1)],
    [ALL, 'tswarm_job_overrunning{service="slow"}', "0+0x40 1+0x30"],
  ],
  TswarmNodeDown: [
    NODE,
    [ALL, `tswarm_node_ready{${node("h1")}}`, always(0)],
    [ALL, `tswarm_node_ready{${node("h2")}}`, always(0)],
    [ALL, `tswarm_node_info{${node("h2")},availability="drain"}`, always(1)],
  ],
  TswarmDaemonDown: [
    HOST,
    ["h1 h2 another-program", "up{}", always(0)],
    ["h3", "up{}", always(1)],
    ["h3", `tswarm_node_ready{${node("h2")}}`, always(0)],
  ],
  TswarmEngineDown: [
    NODE,
    [ALL, `tswarm_node_engine_ready{${node("h1")}}`, "1+0x10 0+0x60"],
    [ALL, `tswarm_node_engine_ready{${node("never-had-one")}}`, always(0)],
  ],
  TswarmDiskLow: [
    { ...HOST, directory: "engine" },
    [ALL, 'tswarm_disk_size_bytes{directory="engine"}', always(100)],
    ["h1", 'tswarm_disk_available_bytes{directory="engine"}', always(9)],
    ["h2", 'tswarm_disk_available_bytes{directory="engine"}', always(11)],
    [ALL, 'tswarm_disk_inodes_limit{directory="engine"}', always(100)],
    ["h1", 'tswarm_disk_inodes_available{directory="engine"}', always(9)],
  ],
  TswarmCertificateNotRenewed: [
    { ...HOST, certificate: "node" },
    ...certificate("h1", "node", -80 * DAY, 10 * DAY),
    ...certificate("h1", "root", -80 * DAY, 10 * DAY),
    ...certificate("h2", "node", 3600, 7200),
  ],
  TswarmRootCertificateExpiring: [{}, ...certificate(ALL, "root", 0, 29 * DAY)],
  TswarmTunnelBroken: [
    NODE,
    [ALL, `tswarm_node_tunnel_broken{${node("h1")}}`, always(1)],
    [ALL, `tswarm_node_tunnel_broken{${node("h2")}}`, always(0)],
  ],
  TswarmDataPlaneNotAnswering: [
    { ...HOST, ...NODE, source: "data_plane" },
    ["h1", 'tswarm_scrape_source_up{source="data_plane"}', always(0)],
    ["h2", 'tswarm_scrape_source_up{source="engine"}', always(0)],
  ],
  TswarmRepeatedDrift: [
    { ...HOST, ...NODE },
    ["h1", "tswarm_drift_repairs_total{}", rising(1)],
    ["h2", "tswarm_drift_repairs_total{}", "0+0x65 3+0x4"],
  ],
  TswarmConntrackTableFilling: [
    HOST,
    [ALL, "tswarm_tracked_connections_limit{}", always(100)],
    ["h1", "tswarm_tracked_connections{}", always(81)],
    ["h2", "tswarm_tracked_connections{}", always(79)],
  ],
  TswarmDnsForwardingFails: [
    HOST,
    ["h1 h2", "tswarm_dns_forward_duration_seconds_count{}", rising(10)],
    ["h3", "tswarm_dns_forward_duration_seconds_count{}", always(0)],
    ["h1", "tswarm_dns_forward_failures_total{}", rising(3)],
    ["h2", "tswarm_dns_forward_failures_total{}", rising(2)],
    ["h3", "tswarm_dns_forward_failures_total{}", always(0)],
  ],
  TswarmNetworkAddressesLow: [
    { network: "shop", family: "ipv4" },
    [ALL, 'tswarm_network_addresses_used{network="shop",family="ipv4"}', always(220)],
    [ALL, 'tswarm_network_addresses_limit{network="shop",family="ipv4"}', always(253)],
    [ALL, 'tswarm_network_addresses_used{network="ingress",family="ipv4"}', always(200)],
    [ALL, 'tswarm_network_addresses_limit{network="ingress",family="ipv4"}', always(253)],
  ],
  TswarmAddressPoolsLow: [
    {},
    [ALL, 'tswarm_address_pool_subnets_used{pool="10.1.0.0/16"}', always(256)],
    [ALL, 'tswarm_address_pool_subnets_limit{pool="10.1.0.0/16"}', always(256)],
    [ALL, 'tswarm_address_pool_subnets_used{pool="10.2.0.0/16"}', always(200)],
    [ALL, 'tswarm_address_pool_subnets_limit{pool="10.2.0.0/16"}', always(256)],
  ],
  TswarmHostCertificateMissing: [
    SHOP,
    ["h1", 'tswarm_ingress_certificate_missing{host="shop.example.com",cause="port_closed"}', "1+0x64 stale"],
    ["h2", 'tswarm_ingress_certificate_missing{host="shop.example.com",cause="pending"}', "_x66 1+0x4"],
    ["h2", 'tswarm_ingress_certificate_missing{host="new.example.com",cause="pending"}', "_x66 1+0x4"],
  ],
  TswarmHostCertificateNotRenewed: [
    SHOP,
    ["h1", 'tswarm_ingress_certificate_renewal_failing{host="shop.example.com",cause="refused"}', always(1)],
    ["h1", 'tswarm_ingress_certificate_renewal_failing{host="new.example.com",cause="refused"}', "_x30 1+0x40"],
  ],
  TswarmHostCertificateExpiring: [
    SHOP,
    ...hostCertificate("shop.example.com", -37 * DAY, 8 * DAY),
    ...hostCertificate("due-for-renewal.example.com", -31 * DAY, 14 * DAY),
    ...hostCertificate("short-lived.example.com", -3 * DAY, 3 * DAY),
    ...hostCertificate("long-lived.example.com", -330 * DAY, 35 * DAY),
    ...hostCertificate("expired.example.com", -45 * DAY, 0),
  ],
  TswarmProxyFailing: [
    NODE,
    ["h1", `tswarm_ingress_node_failing{${node("h1")}}`, always(1)],
    ["h1", `tswarm_ingress_node_failing{${node("h2")}}`, always(0)],
    ["h1", "tswarm_ingress_proxy_up{}", always(0)],
    ["h1", "tswarm_ingress_proxy_current{}", always(0)],
    ["h2", "tswarm_ingress_proxy_up{}", always(1)],
    ["h2", "tswarm_ingress_proxy_current{}", always(1)],
  ],
  TswarmRouteWithoutBackend: [
    WEB,
    ...replicas("web", 2, 2),
    ...replicas("off", 0, 0),
    ["h1", 'tswarm_ingress_backends_active{service="web"}', always(0)],
    ["h1", 'tswarm_ingress_backends_active{service="off"}', always(0)],
  ],
  TswarmHttpServerErrors: [WEB, ...requests("web", 100, 6), ...requests("busy", 1000, 40), ...requests("quiet", 1, 1)],
  TswarmVolumeBackupFailed: [
    { volume: "data" },
    [ALL, 'tswarm_backup_failed{volume="data",target="s3"}', "1+0x64 0 1+0x4"],
    [ALL, 'tswarm_backup_failed{volume="repaired",target="s3"}', "1+0x55 0+0x14"],
    [ALL, 'tswarm_backup_failed{target="s3"}', always(1)],
  ],
  TswarmVolumeBackupOverdue: [
    { volume: "data" },
    [ALL, 'tswarm_backup_overdue{volume="data",target="s3"}', always(1)],
    [ALL, 'tswarm_backup_overdue{volume="logs",target="s3"}', always(0)],
    [ALL, 'tswarm_backup_overdue{target="s3"}', always(1)],
  ],
  TswarmClusterBackupMissing: [
    { target: "s3" },
    [ALL, 'tswarm_backup_failed{target="s3"}', "1+0x60 0+0x9"],
    [ALL, 'tswarm_backup_overdue{target="s3"}', "0+0x60 1+0x9"],
    [ALL, 'tswarm_backup_failed{target="nas"}', always(0)],
    [ALL, 'tswarm_backup_failed{volume="data",target="nas"}', always(1)],
  ],
  TswarmBackupsKeepFailing: [
    { target: "s3" },
    [ALL, 'tswarm_backup_keeps_failing{volume="data",target="s3"}', always(1)],
    [ALL, 'tswarm_backup_keeps_failing{target="s3"}', always(1)],
    [ALL, 'tswarm_backup_keeps_failing{volume="logs",target="nas"}', always(0)],
  ],
  TswarmQuorumLost: [{}, [ALL, "tswarm_manager_quorum{}", always(0)]],
  TswarmManagerNotAnswering: [
    HOST,
    ["h1", 'tswarm_scrape_source_up{source="store"}', always(0)],
    [ALL, 'tswarm_scrape_source_up{source="manager"}', always(1)],
  ],
  TswarmManagerLocked: [
    HOST,
    ["h1", "tswarm_manager_locked{}", always(1)],
    ["h2", "tswarm_manager_locked{}", always(0)],
  ],
  TswarmManagerUnreachable: [
    NODE,
    ["h3", `tswarm_raft_peer_reachable{${node("h1")}}`, always(0)],
    ["h3", `tswarm_raft_peer_reachable{${node("h2")}}`, always(1)],
  ],
  TswarmManagerLagging: [
    NODE,
    ["h3", `tswarm_raft_peer_reachable{${node("h1")}}`, always(1)],
    ["h3", `tswarm_raft_peer_lag_entries{${node("h1")}}`, always(5000)],
    ["h3", `tswarm_raft_peer_reachable{${node("h2")}}`, always(0)],
    ["h3", `tswarm_raft_peer_lag_entries{${node("h2")}}`, always(5000)],
  ],
  TswarmFrequentElections: [{}, [ALL, "tswarm_raft_elections_total{}", rising(0.25)]],
  TswarmSlowRaftDisk: [
    HOST,
    [ALL, "tswarm_raft_sync_duration_seconds_count{}", rising(10)],
    ["h1", "tswarm_raft_sync_duration_seconds_sum{}", rising(2)],
    ["h2", "tswarm_raft_sync_duration_seconds_sum{}", rising(0.5)],
  ],
  TswarmManagerOverloaded: [
    HOST,
    ["h1", "tswarm_manager_event_loop_busy_seconds_total{}", rising(58)],
    ["h2", "tswarm_manager_event_loop_busy_seconds_total{}", rising(30)],
    [ALL, "tswarm_manager_heap_limit_bytes{}", always(100)],
    ["h1", "tswarm_manager_heap_used_bytes{}", always(90)],
    ["h2", "tswarm_manager_heap_used_bytes{}", always(50)],
  ],
};

const DAEMONS = ALL.split(" ").map(
  (name): Series => [name, `tswarm_daemon_info{${node(name)},version="1"}`, always(1)],
);

/** Further faults, each of which must fire the same alert. */
const MORE_CASES: Readonly<Record<string, readonly Case[]>> = {
  // Nobody visits the site any more, and the leader has changed.
  TswarmHttpServerErrors: [
    [
      WEB,
      ["h1", 'tswarm_ingress_service_failing{service="web"}', "1+0x64 stale"],
      ["h2", 'tswarm_ingress_service_failing{service="web"}', "_x66 1+0x4"],
      ["h1", 'tswarm_ingress_service_failing{service="repaired"}', "1+0x60 stale"],
    ],
  ],
  TswarmQuorumLost: [[{}, ["h1", "tswarm_manager_quorum{}", "1+0x30 stale"], ["h1", "up{}", "1+0x30 0+0x40"]]],
};

test("each alert fires once for its fault, with a summary and a command that name the object", (t) => {
  t.deepEqual(
    rules().map(({ name }) => name),
    Object.keys(CASES),
  );
  const cases = rules().flatMap((rule) =>
    [CASES[rule.name]!, ...(MORE_CASES[rule.name] ?? [])].map((one) => [rule, one] as const),
  );
  const tests = cases.map(([{ name, severity, summary, command }, [labels, ...series]]) => {
    const filled = (text: string) => text.replace(/\{\{ \$labels\.(\w+) \}\}/g, (_all, label) => labels[label] ?? "?");
    const alert = {
      exp_labels: { job: "tswarm", severity, ...labels },
      exp_annotations: { summary: filled(summary), command: filled(command) },
    };
    return {
      name,
      interval: "1m",
      input_series: [...DAEMONS, ...series].flatMap(([instances, one, values]) =>
        instances
          .split(" ")
          .map((instance) => ({ series: one.replace("{", `{job="tswarm",instance="${instance}",`), values })),
      ),
      alert_rule_test: [{ alertname: name, eval_time: `${MINUTES}m`, exp_alerts: [alert] }],
    };
  });
  const file = join(temporaryDirectory(t), "cases.yml");
  // JSON is YAML.
  writeFileSync(file, JSON.stringify({ rule_files: [join(PROJECT, RULES)], evaluation_interval: "5m", tests }));
  t.is(promtool(["test", "rules", file]), "");
});
