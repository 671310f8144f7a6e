/**
 * Measures the agent's CPU time for one more task on a node that has few tasks, and on one that has many. Each task is a process with a service and a
 * virtual IP of its own. Arguments: the numbers of tasks (100 1000). FULL_NODE_NETWORKS lists how many tasks share a network (20).
 */
import { setTimeout as pause } from "node:timers/promises";
import { Cluster } from "../scripts/fabric/cluster.js";
import { Operator } from "../scripts/fabric/operator.js";
import { processCpuMs } from "./process-cpu.js";
import { removeOnSignal } from "./remove-on-signal.js";
import { type Figure, printFigures } from "./table.js";
import { when } from "./timing.js";

const SIZES = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [100, 1000];
const NETWORK_SIZES = (process.env.FULL_NODE_NETWORKS ?? "20").split(",").map(Number);
/** How many tasks are measured, each started when the one before runs. They are the last of each size. */
const MEASURED = 20;
/** How many of the others are started at a time. */
const BURST = 100;
/** The time until a resync has checked what was written. */
const RESYNC_MS = 6500;
/** How long the idle agent is measured: a multiple of the intervals of its periodic work. */
const QUIET_MS = 24_000;
const SLEEP = { command: ["sleep", "infinity"], env: [] };

if (![...SIZES, ...NETWORK_SIZES].every((size) => Number.isInteger(size) && size >= MEASURED)) {
  console.error(`full-node: numbers of tasks must be ${MEASURED} or more, such as 100 1000`);
  process.exit(2);
}

const figures: Figure[] = [];
for (const networkSize of NETWORK_SIZES) {
  const cluster = await Cluster.start({ tag: `n${process.pid % 10000}`, hosts: ["host1"] });
  const operator = Operator.of(cluster);
  const releaseSignals = removeOnSignal(cluster);
  try {
    figures.push(...(await measure(cluster, operator, networkSize)));
  } finally {
    releaseSignals();
    operator.close();
    await cluster.remove();
  }
}
printFigures(figures);

async function measure(cluster: Cluster, operator: Operator, networkSize: number): Promise<readonly Figure[]> {
  let count = 0;
  let target = "";
  const start = async (more: number) => {
    const ids: string[] = [];
    for (; ids.length < more; count++) {
      const network = count / networkSize;
      if (Number.isInteger(network)) {
        const subnet = `10.${100 + network}.0.0/20`;
        target = cluster.control(["network", "create", `net${network}`, "--subnet", subnet]).trim();
      }
      const mode = { $case: "replicated", value: { replicas: 1 } } as const;
      ids.push((await operator.create(`s${count}`, SLEEP, { mode, task: { networks: [{ target }] } })).id);
    }
    for (const id of ids) await when(async () => (await operator.counts(id)).runningTasks === 1);
  };
  const costs: { readonly task: number; readonly idle: number }[] = [];
  /** Returns the agent's CPU time during some work and the resync after it, and how long both have taken. */
  const during = async (work: () => Promise<unknown>) => {
    const cpuMs = processCpuMs(cluster.pid("host1"));
    const beganMs = performance.now();
    await work();
    await pause(RESYNC_MS);
    return { cpuMs: processCpuMs(cluster.pid("host1")) - cpuMs, tookMs: performance.now() - beganMs };
  };
  for (const size of SIZES) {
    while (count < size - MEASURED) await start(Math.min(BURST, size - MEASURED - count));
    await pause(2 * RESYNC_MS);
    const quiet = await during(() => pause(QUIET_MS - RESYNC_MS));
    const busy = await during(async () => {
      while (count < size) await start(1);
    });
    const idle = quiet.cpuMs / quiet.tookMs;
    costs.push({ task: (busy.cpuMs - idle * busy.tookMs) / MEASURED, idle });
    console.error(`full-node: ${size} tasks run`);
  }
  return costs.flatMap(({ task, idle }, at) => [
    {
      what: `networks of ${networkSize}: CPU time for one more of ${SIZES[at]} tasks, ms`,
      value: task.toFixed(0),
      ...(at > 0 && { beside: `${(task / costs[0]!.task).toFixed(2)} of the first; target ≤ 1.3` }),
    },
    { what: "without what the idle agent takes, % of a core", value: (idle * 100).toFixed(1) },
  ]);
}
