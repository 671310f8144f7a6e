/** Tests the daemon's metrics for Prometheus. */
import { execFile, spawnSync } from "node:child_process";
import { promisify } from "node:util";
import test from "ava";
import { inNamespaceCommand } from "../../../scripts/fabric/host-fabric.js";
import { until } from "../../../scripts/fabric/poll.js";
import { DAEMON } from "../../../scripts/fabric/programs.js";
import { type DaemonHost, DaemonHosts } from "../daemon-host.js";
import { samplesOf } from "./samples.js";

const ADDRESS = "127.0.0.1:9323";
const SCRAPE = `fetch("http://${ADDRESS}/metrics").then(async (answer) => console.log(await answer.text()))`;

/** @returns the values by name and labels */
async function figures({ host }: DaemonHost): Promise<ReadonlyMap<string, number>> {
  const [program, ...args] = inNamespaceCommand(host.namespace, [process.execPath, "-e", SCRAPE]);
  const { stdout } = await promisify(execFile)(program!, args);
  return samplesOf(stdout);
}

test("metrics have Docker Engine's names, and an address in use is reported", async (t) => {
  const [daemon] = new DaemonHosts(t, "metric", 1).hosts as readonly [DaemonHost];
  await daemon.start("--engine-socket", "off", "--metrics-addr", ADDRESS);
  // The daemon answers on its socket before it opens this port.
  let before: ReadonlyMap<string, number> = new Map();
  await until("the metrics are served", async () => {
    before = await figures(daemon).catch(() => before);
    return before.size > 0;
  });
  t.is(before.get("swarm_node_manager"), 0);
  for (const name of ["swarm_manager_services_total", "tswarm_manager_quorum"]) t.false(before.has(name), name);
  await daemon.node.init({ advertiseAddr: daemon.host.address });
  let found = before;
  const { clusterId, nodeId } = await daemon.node.info();
  // The manager is asked for each of these by itself.
  const ready = [
    'swarm_manager_nodes{state="ready"}',
    "swarm_manager_leader",
    `tswarm_node_ready{node="h1",node_id="${nodeId}"}`,
  ];
  await until("the node leads and is ready", async () => {
    found = await figures(daemon);
    return ready.every((name) => found.get(name) === 1);
  });
  t.is(found.get(`swarm_node_info{swarm_id="${clusterId}",node_id="${nodeId}"}`), 1);
  t.is(found.get("tswarm_manager_quorum"), 1);
  t.is(found.get("swarm_manager_services_total"), 0);
  t.is(found.get('swarm_manager_tasks_total{state="running"}'), 0);
  t.true(found.get("tswarm_tracked_connections_limit")! > found.get("tswarm_tracked_connections")!);
  t.true(found.get("tswarm_raft_sync_duration_seconds_count")! > 0);
  for (const certificate of ["node", "manager", "root"]) {
    const expiry = found.get(`tswarm_certificate_expiry_timestamp_seconds{certificate="${certificate}"}`)!;
    t.true(expiry > Date.now() / 1000, certificate);
  }

  const other = [
    DAEMON,
    "-d",
    `${daemon.stateDir}-other`,
    "--listen-control-api",
    `${daemon.stateDir}-other/run/swarmd.sock`,
  ];
  const [program, ...args] = inNamespaceCommand(daemon.host.namespace, [...other, "--metrics-addr", ADDRESS]);
  const { status, stderr } = spawnSync(program!, args, { encoding: "utf8" });
  t.is(status, 1);
  t.is(stderr, `tswarmd: cannot serve metrics at ${ADDRESS}: address already in use; check --metrics-addr\n`);
});
