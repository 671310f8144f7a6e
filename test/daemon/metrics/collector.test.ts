/** A scrape whose sources fail or never answer. */
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import test from "ava";
import { NodeTraffic } from "../../../src/agent/traffic/node-traffic.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { ManagerState, ManagerStatusResponse } from "../../../src/api/generated/tswarm/v1/manager.js";
import { NodeInfoResponse } from "../../../src/api/generated/tswarm/v1/node.js";
import { MetricsCollector } from "../../../src/daemon/metrics/collector.js";
import type { MetricsSources } from "../../../src/daemon/metrics/sources.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { samplesOf } from "./samples.js";

const never = () => new Promise<never>(() => {});
const source = (name: string) => `tswarm_scrape_source_up{source="${name}"}`;
const INFO = NodeInfoResponse.fromPartial({
  nodeId: "n1",
  role: NodeRole.MANAGER,
  hostname: 'a"b\\c\nd',
  version: "1",
});
const MANAGER: MetricsSources["manager"] = {
  status: async () => ManagerStatusResponse.fromPartial({ state: ManagerState.MANAGER_RUNNING }),
  countObjects: async () => [{ kind: "service", state: "", count: 2 }],
  metrics: async () => "",
};

async function scrape(manager: Partial<MetricsSources["manager"]>): Promise<ReadonlyMap<string, number>> {
  return samplesOf(await new MetricsCollector({ info: async () => INFO, manager: { ...MANAGER, ...manager } }).text());
}

test("frozen sources are named and not asked again, and the rest is answered", async (t) => {
  const engineSocket = join(temporaryDirectory(t), "docker.sock");
  const sockets: Socket[] = [];
  const engine = createServer((socket) => sockets.push(socket)).listen(engineSocket);
  await once(engine, "listening");
  let questions = 0;
  const frozen = () => {
    questions++;
    return never();
  };
  const dnsStats = {
    sandboxes: 1,
    tcpConnections: 0,
    queries: 5,
    answered: 2,
    refused: 0,
    ignored: 0,
    forwarded: 3,
    outstanding: 1,
    overLimit: 0,
    noUpstream: 0,
    failedTries: 2,
    failed: 1,
    waitedMs: 1500,
  };
  const traffic = new NodeTraffic({
    dataPlane: { count: frozen, followResyncs: () => undefined },
    relay: { followTraffic: () => undefined, reportDrift: () => undefined },
    view: () => ({ revision: 0, endpoints: new Map(), services: new Map() }),
    tasks: () => [],
    paths: () => [],
    loadBalancer: () => "nftables",
    log: t.log,
  });
  const collector = new MetricsCollector({
    info: async () => ({ ...INFO, engineSocket }),
    manager: { ...MANAGER, status: frozen },
    agent: () => ({ dnsStats, traffic }),
  });
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
    engine.close();
    collector.close();
  });
  await collector.text();
  const found = samplesOf(await collector.text());
  for (const name of ["manager", "engine", "data_plane"]) t.is(found.get(source(name)), 0, name);
  t.is(questions, 2);
  t.is(found.get("tswarm_manager_quorum"), 0);
  t.false(found.has("swarm_manager_services_total"));
  t.is(found.get("tswarm_dns_forward_duration_seconds_count"), 2);
  t.is(found.get(String.raw`tswarm_daemon_info{node="a\"b\\c\nd",node_id="n1",version="1"}`), 1);
  t.true(found.has("process_resident_memory_bytes"));
});

test("a manager that answers only for its status keeps its quorum", async (t) => {
  const found = await scrape({ metrics: never });
  t.deepEqual(
    [source("manager"), source("store"), "tswarm_manager_quorum"].map((name) => found.get(name)),
    [1, 0, 1],
  );
});

test("a locked manager has no quorum", async (t) => {
  const found = await scrape({
    status: async () => ManagerStatusResponse.fromPartial({ state: ManagerState.MANAGER_LOCKED }),
  });
  t.deepEqual(
    ["tswarm_manager_locked", "tswarm_manager_quorum"].map((name) => found.get(name)),
    [1, 0],
  );
});
