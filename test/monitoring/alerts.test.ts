/** Debian's Prometheus watches real clusters with the shipped rules: each fault fires its alerts once, and no others. Needs root. */
import test from "ava";
import { GATEWAY_BRIDGE } from "../../overlay/names.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { VXLAN_PORT } from "../../scripts/fabric/host-fabric.js";
import { heartbeatSeconds, running, webServer, withCluster } from "../cluster/with-cluster.js";
import { grafanaQueries, promtool } from "../daemon/metrics/shipped-files.js";
import { METRICS_PORT, Prometheus } from "./prometheus.js";

const HOSTS = ["host1", "host2", "host3"] as const;
const CLIENT = "client";
const SETTING = {
  clients: [CLIENT],
  daemonArguments: ["--metrics-addr", `0.0.0.0:${METRICS_PORT}`],
  timeoutMs: 120_000,
};
/** Every node has been scraped for long enough that an alert would fire, and none is even pending. */
const CALM = `min(sum_over_time(up[10s])) >= 4 unless on () ALERTS{alertname!~"Tswarm(Disk|Conntrack|Slow|ManagerOver|Repeated).*"}`;

function get(cluster: Cluster, host: string, port: number, path: string): string {
  const url = `http://${cluster.host(host).address}:${port}${path}`;
  return cluster.run(CLIENT, ["curl", "--silent", "--show-error", "--fail", "--max-time", "30", url]);
}

async function faultsOfServices(cluster: Cluster, prometheus: Prometheus): Promise<void> {
  const create = (name: string, ...rest: readonly string[]) =>
    cluster.control(["service", "create", "--detach", "--name", name, ...rest]);
  create("short", "--replicas", "4", "--replicas-max-per-node", "1", "--", "sleep", "100000");
  create("crash", "--restart-delay", "1s", "--", "/no/such/program");
  create("stuck", "--update-order", "start-first", "--", "sh", "-c", 'test -z "$BROKEN" && exec sleep 100000');
  await cluster.until("stuck runs", () => running(cluster, "stuck").length === 1);
  cluster.control(["service", "update", "--detach", "--restart-condition", "none", "--env-add", "BROKEN=1", "stuck"]);
  await prometheus.untilHolds('ALERTS{alertname="TswarmUpdatePaused",alertstate="firing",service="stuck"}');
  cluster.control(["service", "rm", "stuck"]);
  await prometheus.untilFiring(
    "TswarmReplicasMissing: tsctl why short",
    ...["TswarmCrashLoop", "TswarmReplicasMissing", "TswarmServiceDown"].map((name) => `${name}: tsctl why crash`),
  );
  // That is more than the task history keeps.
  await prometheus.untilHolds('min(tswarm_service_task_restarts_total{service="crash"}) > 7');
  cluster.control(["service", "rm", "short", "crash"]);
  await prometheus.untilHolds('absent({service=~"short|crash|stuck"})');
}

test.serial("faults of services, tunnels, managers and nodes", async (t) => {
  await withCluster(t, "al", { ...SETTING, hosts: HOSTS, managers: HOSTS }, async (cluster) => {
    cluster.control(["update", "--dispatcher-heartbeat", `${heartbeatSeconds()}s`]);
    cluster.control(["network", "create", "shop"]);
    const web = ["--name", "web", "--mode", "global", "--network", "shop", "--publish", "8080:80"];
    cluster.control(["service", "create", ...web, ...webServer()]);
    const prometheus = await Prometheus.start(cluster, CLIENT);
    await prometheus.untilHolds(CALM);
    await prometheus.untilHolds('count(tswarm_service_replicas_running{service="web"} == 3) == 3');

    get(cluster, "host1", 8080, "/[1-5]");
    await prometheus.untilHolds('sum(tswarm_service_connections_total{service="web",via="published-port"}) >= 5');
    await prometheus.untilHolds(
      "sum(tswarm_service_sent_bytes_total) > 0 and sum(tswarm_service_received_bytes_total) > 0",
    );
    const lookUp = 'new dns.Resolver(); r.setServers(["127.0.0.11"]); r.resolve4("web", () => {})';
    const [task] = running(cluster, "web");
    cluster.control(["task", "exec", task!.id, "--", process.execPath, "-e", `const r = ${lookUp}`]);
    await prometheus.untilHolds('sum(tswarm_dns_queries_total{result="answered"}) > 0');
    cluster.run("host2", ["ip", "link", "set", GATEWAY_BRIDGE, "down"]);
    await prometheus.untilHolds("sum(tswarm_drift_repairs_total) > 0");
    const own = get(cluster, "host1", METRICS_PORT, "/metrics").match(/^(# \w+ )?tswarm_.*\n/gm)!;
    t.is(promtool(["check", "metrics"], own.join("")), "");

    await faultsOfServices(cluster, prometheus);
    t.deepEqual(prometheus.values("max(resets(tswarm_service_task_failures_total[1h]))"), [0]);
    await prometheus.untilHolds(CALM);

    const why = (host: string) => `tsctl why ${cluster.nodeId(host)}`;
    const open = cluster.block("host3", { port: VXLAN_PORT });
    await prometheus.untilFiring(`TswarmTunnelBroken: ${why("host3")}`);
    await prometheus.untilHolds("max(tswarm_unreachable_peers) == 2");
    open();
    await prometheus.untilFiring();

    const frozen = (host: string) => `TswarmManagerNotAnswering: on ${host}: systemctl status tswarm-manager`;
    const leader = await cluster.untilLeader();
    cluster.pauseManager(leader);
    await prometheus.untilFiring(frozen(leader), `TswarmManagerUnreachable: ${why(leader)}`);
    await prometheus.untilHolds("count(tswarm_raft_elections_total > 0) >= 2");
    cluster.continueManager(leader);
    await prometheus.untilFiring();

    await cluster.powerOff("host3");
    await prometheus.untilFiring(`TswarmNodeDown: ${why("host3")}`, `TswarmManagerUnreachable: ${why("host3")}`);

    cluster.pauseManager("host2");
    await prometheus.untilFiring(
      "TswarmQuorumLost: tsctl debug raft",
      "TswarmDaemonDown: on host3: systemctl status tswarmd",
      frozen("host2"),
    );
    t.deepEqual(prometheus.values("tswarm_service_replicas_running"), [], "nobody speaks for the cluster");
    t.deepEqual(
      // Those of the ingress and of backups are run in test/https and test/backups.
      grafanaQueries().filter((query) => !/tswarm_(ingress|backup)_/.test(query) && !prometheus.hadResult(query)),
      [],
      "panels without data",
    );
  });
});

test.serial("a frozen engine and a locked manager", async (t) => {
  await withCluster(t, "ae", { ...SETTING, hosts: ["host1"], engines: {} }, async (cluster) => {
    const prometheus = await Prometheus.start(cluster, CLIENT);
    await prometheus.untilHolds(CALM);
    await prometheus.untilHolds('tswarm_node_engine_ready == 1 and on () tswarm_disk_size_bytes{directory="engine"}');

    const { pid } = cluster.engines.of("host1");
    process.kill(pid, "SIGSTOP");
    try {
      await prometheus.untilHolds('tswarm_scrape_source_up{source="engine"} == 0');
      await prometheus.untilFiring(`TswarmEngineDown: tsctl why ${cluster.nodeId("host1")}`);
    } finally {
      process.kill(pid, "SIGCONT");
    }
    await prometheus.untilFiring();

    cluster.control(["update", "--autolock"]);
    await cluster.stopDaemon("host1");
    await cluster.startDaemon("host1");
    await prometheus.untilFiring("TswarmManagerLocked: on host1: tsctl unlock", "TswarmQuorumLost: tsctl debug raft");
    t.deepEqual(prometheus.values("tswarm_node_ready"), [], "what a locked manager does not know is left out");
  });
});
