/** Measures a scrape of a real manager with 1,000 nodes and 10,000 tasks, and of one that is frozen. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createService } from "../scripts/fabric/control-client.js";
import { NodeRole } from "../src/api/generated/docker/swarmkit/v1/types.js";
import { NodeInfoResponse } from "../src/api/generated/tswarm/v1/node.js";
import { ManagerClient } from "../src/daemon/manager/manager-client.js";
import { serveMetrics } from "../src/daemon/metrics/serve.js";
import { EndToEnd } from "./end-to-end/cluster.js";
import { printFigures, spread } from "./table.js";
import { cpuMs } from "./timing.js";

const NODES = 1000;
const SERVICES = 1000;
const REPLICAS = 10;
const RUNS = 15;
const ADDRESS = { host: "127.0.0.1", port: 19_323 };

const folder = mkdtempSync(join(tmpdir(), "tswarm-metrics-"));
const cluster = await EndToEnd.start(folder, 1);
try {
  const leader = await cluster.leader();
  await cluster.addAgents(NODES);
  for (let number = 0; number < SERVICES; number++) {
    await createService(leader.socket, { name: `web${number}`, replicas: REPLICAS, command: ["/bin/true"] });
  }
  await cluster.ask({ kind: "running", count: SERVICES * REPLICAS });
  const server = await serveMetrics(ADDRESS, {
    info: async () => NodeInfoResponse.fromPartial({ nodeId: "bench", role: NodeRole.MANAGER, stateDir: folder }),
    manager: new ManagerClient(leader.socket),
  });
  const scrape = async () => {
    const startMs = performance.now();
    const text = await (await fetch(`http://${ADDRESS.host}:${ADDRESS.port}/metrics`)).text();
    return { ms: performance.now() - startMs, text };
  };
  const first = await scrape();
  if (first.text.match(/^tswarm_service_replicas_running/gm)?.length !== SERVICES)
    throw new Error("services are missing");
  const times: number[] = [];
  const managerCpuMs = () => Number.parseInt(readFileSync(`/proc/${leader.process.pid}/schedstat`, "utf8"), 10) / 1e6;
  const cpuBeforeMs = managerCpuMs() + cpuMs();
  for (let run = 0; run < RUNS; run++) times.push((await scrape()).ms);
  const cpuEachMs = (managerCpuMs() + cpuMs() - cpuBeforeMs) / RUNS;
  leader.process.kill("SIGSTOP");
  const frozen = await scrape().finally(() => leader.process.kill("SIGCONT"));
  await server.close();
  printFigures([
    {
      what: "scrape with 1,000 nodes, 1,000 services and 10,000 tasks, ms",
      value: spread(times, 0),
      beside: "target ≤ 100",
    },
    { what: "CPU of the manager's main thread, the server and the client, ms", value: cpuEachMs.toFixed(0) },
    { what: "the first scrape, ms", value: first.ms.toFixed(0) },
    { what: "series", value: String(first.text.match(/^\w/gm)?.length) },
    { what: "size, kB", value: (first.text.length / 1000).toFixed(0) },
    { what: "scrape with a frozen manager, ms", value: frozen.ms.toFixed(0), beside: "target ≤ 2000" },
  ]);
} finally {
  await cluster.stop();
  rmSync(folder, { recursive: true, force: true });
}
