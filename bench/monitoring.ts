/**
 * Measures what monitoring costs an idle node with 20 containers. Two clusters of one node run in the same seconds, and only the first has a notification
 * target. Argument: the build directory of a version without reports and samples, for the second. Without it, the difference lacks what nodes always do.
 */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { Cluster } from "../scripts/fabric/cluster.js";
import { makeImage } from "../scripts/fabric/image.js";
import { UsageSampler } from "../src/agent/usage/usage-sampler.js";
import { UsageHistoryRequest } from "../src/api/generated/tswarm/v1/usage.js";
import { openConnection } from "../src/client/open-connection.js";
import { listTasks } from "../src/operations/objects.js";
import { livingThreadsCpuMs } from "./process-cpu.js";
import { removeOnSignal } from "./remove-on-signal.js";
import { printFigures } from "./table.js";

const HOST = "host1";
const TASKS = 20;
const IMAGE = "bench:1";
const LIMITS = "--limit-cpu 1 --limit-memory 64M --limit-pids 100";
const RECEIVER = `require("http").createServer((_, answer) => answer.end()).listen(8099, "127.0.0.1", () => console.log())`;
/** After a burst of work V8 compiles code and shrinks its heaps for a while. */
const SETTLE_MS = 70_000;
/** A multiple of the intervals of the periodic work. */
const MEASURE_MS = 120_000;

const [build] = process.argv.slice(2);
const setting = { hosts: [HOST], engines: {} };
const monitored = Cluster.prepare({ ...setting, tag: `ma${process.pid % 10000}` });
const baseline = Cluster.prepare({
  ...setting,
  tag: `mb${process.pid % 10000}`,
  ...(build && { build: resolve(build) }),
});
const clusters = [monitored, baseline];
const remove = async () => void (await Promise.all(clusters.map((cluster) => cluster.remove())));
const releaseSignals = removeOnSignal({ remove });
try {
  await Promise.all(clusters.map(startContainers));
  await addTarget(monitored);
  await measure();
} finally {
  releaseSignals();
  await remove();
}

async function startContainers(cluster: Cluster): Promise<void> {
  await cluster.begin();
  await cluster.engines.load(
    makeImage({ tags: [IMAGE], config: { Cmd: ["sleep", "1000000"], StopSignal: "SIGKILL" } }),
  );
  await cluster.controlMeanwhile(["network", "create", "idle"]);
  await cluster.controlMeanwhile(
    `service create --name idle --network idle --replicas ${TASKS} ${LIMITS} --image ${IMAGE}`.split(" "),
  );
}

async function addTarget(cluster: Cluster): Promise<void> {
  await once(cluster.spawn(HOST, [process.execPath, "-e", RECEIVER]).stdout!, "data");
  const file = join(cluster.directory, "url");
  writeFileSync(file, "http://127.0.0.1:8099/");
  await cluster.controlMeanwhile(["secret", "create", "url", file]);
  await cluster.controlMeanwhile(["notify", "add", "bench", "--url-secret", "url"]);
}

async function measure(): Promise<void> {
  const connection = openConnection({ kind: "unix", path: monitored.socket }, { timeoutMs: 30_000 });
  const tasks = await listTasks(connection).finally(() => connection.close());
  // This process does nothing else meanwhile, so its time is that of a sampler of the same containers.
  const sampler = new UsageSampler({ tasks: () => tasks, disks: () => [] });
  sampler.start();
  const pids = [...clusters.flatMap((cluster) => [cluster.pid(HOST), cluster.managerPid(HOST)!]), process.pid];
  await pause(SETTLE_MS);
  const before = pids.map(livingThreadsCpuMs);
  await pause(MEASURE_MS);
  const [agent = 0, manager = 0, baseAgent = 0, baseManager = 0, own = 0] = pids.map(
    (pid, at) => (100 * (livingThreadsCpuMs(pid) - before[at]!)) / MEASURE_MS,
  );
  sampler.stop();
  if (sampler.history(UsageHistoryRequest.create()).tasks.length !== TASKS)
    throw new Error("not all tasks were sampled");
  const row = (what: string, percent: number, beside: string) => ({ what, value: percent.toFixed(3), beside });
  const without = build ? "in the other version" : "without a target";
  printFigures([
    row(`an idle agent with ${TASKS} containers, % of a core`, agent, `${baseAgent.toFixed(3)} ${without}`),
    row("its manager", manager, `${baseManager.toFixed(3)} ${without}`),
    row(
      build ? "the cost of all monitoring" : "the cost of notifications",
      agent + manager - baseAgent - baseManager,
      "target for all ≤ 0.3",
    ),
    row("the sampler alone, in a process of its own", own, "target ≤ 0.12"),
  ]);
}
