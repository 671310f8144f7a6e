/**
 * Measures how long `tsctl stack deploy` goes on after the last task runs and the time of --verify has passed, and the
 * whole command beside a cluster of the previous release in the same run.
 * STACK_SIZES=10,100 chooses the numbers of services. The last STACK_TASKS of them have one task each, and the others none.
 */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster } from "../scripts/fabric/cluster.js";
import { timestampMs } from "../src/api/time.js";
import { openConnection } from "../src/client/open-connection.js";
import { PREVIOUS_RELEASE } from "../src/model/nodes/levels.js";
import { listTasks } from "../src/operations/objects.js";
import { releasedBuild } from "../test/cluster/released-build.js";
import { removeOnSignal } from "./remove-on-signal.js";
import { type Figure, printFigures, spread } from "./table.js";
import { pairs } from "./traffic.js";

const SIZES = (process.env.STACK_SIZES ?? "3,100,1000").split(",").map(Number);
/** A thousand tasks on one host would take minutes, and measure the host. */
const MAX_TASKS = Number(process.env.STACK_TASKS ?? 100);
const PAIRS = Number(process.env.STACK_PAIRS ?? 6);
/** Both versions get this time for --verify, since their defaults differ. */
const VERIFY_MS = 1000;

async function startCluster(tag: string, build?: string): Promise<Cluster> {
  const daemonArguments = ["--engine-socket", "off"];
  const started = await Cluster.start({
    tag: `${tag}${process.pid % 100000}`,
    hosts: ["host1"],
    daemonArguments,
    build,
  });
  removeOnSignal(started);
  return started;
}

const released = await startCluster("a", releasedBuild());
const present = await startCluster("b");
try {
  const figures: Figure[] = [];
  for (const size of SIZES) {
    const runs: Run[] = [];
    const { first, second, percent } = await pairs(
      PAIRS,
      async () => {
        runs.push(await deploy(present, size));
        return runs.at(-1)!.wholeMs;
      },
      async () => (await deploy(released, size)).wholeMs,
    );
    const of = (key: keyof Run) =>
      spread(
        runs.map((run) => run[key]),
        0,
      );
    const stack = `${size} services, ${Math.min(size, MAX_TASKS)} tasks`;
    figures.push(
      { what: `${stack}: start of stack deploy → the last task runs, ms`, value: of("runningMs") },
      { what: `${stack}: verified → stack deploy has returned, ms`, value: of("lateMs"), beside: "target ≤ 1000" },
      {
        what: `${stack}: stack deploy, ms`,
        value: spread(first, 0),
        beside: `${PREVIOUS_RELEASE}: ${spread(second, 0)}`,
      },
      { what: `${stack}: stack deploy, % of ${PREVIOUS_RELEASE}`, value: spread(percent, 0), beside: "target ≤ 100" },
    );
  }
  printFigures(figures);
} finally {
  await present.remove();
  await released.remove();
}

interface Run {
  readonly wholeMs: number;
  readonly runningMs: number;
  readonly lateMs: number;
}

async function deploy(cluster: Cluster, size: number): Promise<Run> {
  const file = join(cluster.directory, "compose.yaml");
  // A network has addresses for about a hundred services with one task each.
  const networks = Array.from({ length: Math.ceil(size / 100) }, (_, at) => [`net${at}`, {}] as const);
  const services = Array.from({ length: size }, (_, at) => [
    `web${at}`,
    {
      "x-tswarm-process": true,
      command: ["sleep", "infinity"],
      networks: [`net${Math.floor(at / 100)}`],
      deploy: { replicas: at < size - MAX_TASKS ? 0 : 1 },
    },
  ]);
  writeFileSync(
    file,
    JSON.stringify({ services: Object.fromEntries(services), networks: Object.fromEntries(networks) }),
  );
  const startedMs = Date.now();
  await cluster.controlMeanwhile(["stack", "deploy", "--quiet", `--verify=${VERIFY_MS}ms`, "-c", file, "shop"]);
  const returnedMs = Date.now();
  const lastMs = await lastTaskRanMs(cluster);
  await cluster.controlMeanwhile(["stack", "rm", "shop"]);
  return { wholeMs: returnedMs - startedMs, runningMs: lastMs - startedMs, lateMs: returnedMs - lastMs - VERIFY_MS };
}

/** Returns when the last task began to run, as its node reported it. */
async function lastTaskRanMs(cluster: Cluster): Promise<number> {
  const connection = openConnection({ kind: "unix", path: cluster.socket }, { timeoutMs: 60_000 });
  try {
    return Math.max(...(await listTasks(connection)).map(({ status }) => timestampMs(status?.timestamp)));
  } finally {
    connection.close();
  }
}
