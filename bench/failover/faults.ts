/** The rows in which something dies. Each run has a new cluster with default settings. */
import { randomInt } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { runningTasks } from "../../scripts/demo/shop.js";
import { taskProcess } from "../../scripts/demo/task-process.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { VXLAN_PORT } from "../../scripts/fabric/host-fabric.js";
import { Operator } from "../../scripts/fabric/operator.js";
import { type Affected, type Outage, outageOf } from "../../scripts/fabric/steady-load.js";
import { type Figure, median, spread } from "../table.js";
import { when } from "../timing.js";
import { APART, HOSTS, type Row, type Settings, startLoad, withWeb } from "./bed.js";

const VICTIM = "host3";
const OTHERS = HOSTS.filter((name) => name !== VICTIM);
/** For each host. Every third request goes to the victim, so times are exact to 60 ms. */
const PER_SECOND = 50;
/** How long the load goes on after a fault. */
const WATCH_MS = 20_000;

export const powerLoss: Row = (settings) =>
  outages(settings, {
    what: "power loss of one host of three",
    target: 2,
    at: OTHERS,
    hasManager: true,
    prepare: (cluster) => () => cluster.powerOff(VICTIM),
  });

export const powerLossAlone: Row = (settings) =>
  outages(settings, {
    what: "power loss, no manager alive",
    target: 2,
    at: OTHERS,
    hasManager: false,
    prepare: (cluster) => () => cluster.powerOff(VICTIM),
  });

export const vxlanDropped: Row = (settings) =>
  outages(settings, {
    what: "VXLAN dropped at one node",
    target: 3,
    at: OTHERS,
    hasManager: true,
    prepare: (cluster) => () => cluster.block(VICTIM, { port: VXLAN_PORT }),
  });

export const taskDeath: Row = (settings) =>
  outages(settings, {
    what: "a task dies, no manager alive",
    target: 1,
    at: HOSTS,
    hasManager: false,
    prepare: (cluster) => {
      const pid = taskProcess(runningTasks(cluster, "web").find(({ node }) => node === VICTIM)!.id);
      return () => process.kill(pid, "SIGKILL");
    },
  });

export const workerLoss: Row = (settings) => rescheduling(settings, "worker", ["host1"], async () => VICTIM);

export const leaderLoss: Row = (settings) =>
  rescheduling(settings, "leader", HOSTS, (cluster) => cluster.untilLeader());

interface Fault {
  readonly what: string;
  /** In seconds. */
  readonly target: number;
  /** The hosts that get requests. */
  readonly at: readonly string[];
  readonly hasManager: boolean;
  /** Runs while the manager is alive. @returns the function that causes the fault */
  readonly prepare: (cluster: Cluster) => () => unknown;
}

async function outages(
  settings: Settings,
  { what, target, at, hasManager, prepare }: Fault,
): Promise<readonly Figure[]> {
  const runs: Outage[] = [];
  let timeoutMs = 0;
  for (let run = 0; run < settings.runs; run++) {
    await withWeb(settings, [hasManager ? "host1" : APART], async (cluster) => {
      const cause = prepare(cluster);
      const load = await startLoad(cluster, at, PER_SECOND);
      if (!hasManager) await cluster.powerOff(APART);
      await anyPhase();
      const faultAt = Date.now();
      await cause();
      await pause(Math.max(0, faultAt + WATCH_MS - Date.now()));
      await load.stop();
      runs.push(outageOf(load.results, faultAt));
      timeoutMs = load.timeoutMs;
    });
  }
  const figure = (kind: string, each: readonly Affected[]): Figure => ({
    what: `${what}: last request that ${kind}, s`,
    value: `${spread(
      each.map(({ lastMs }) => lastMs / 1000),
      2,
    )}${each.some(isEndless) ? ", until the end" : ""}`,
    beside: `target ≤ ${target}; ${median(each.map(({ count }) => count))} such requests`,
  });
  return [
    figure(
      `failed (error, or ${timeoutMs / 1000} s without answer)`,
      runs.map(({ failed }) => failed),
    ),
    figure(
      "needed a second SYN",
      runs.map(({ slow }) => slow),
    ),
  ];
}

function isEndless({ lastMs }: Affected): boolean {
  return lastMs > WATCH_MS - 1000;
}

async function rescheduling(
  settings: Settings,
  role: string,
  managers: readonly string[],
  choose: (cluster: Cluster) => Promise<string>,
): Promise<readonly Figure[]> {
  const took: number[] = [];
  for (let run = 0; run < settings.runs; run++) {
    await withWeb(settings, managers, async (cluster) => {
      await anyPhase();
      const victim = await choose(cluster);
      const nodeId = cluster.nodeId(victim);
      const serviceId = cluster.control(["service", "inspect", "web", "--format", "{{.ID}}"]).trim();
      const operator = new Operator(managers.filter((name) => name !== victim).map((name) => cluster.socketOf(name)));
      const diedAt = Date.now();
      await cluster.powerOff(victim);
      const backAt = await when(
        async () => (await operator.runningElsewhere(serviceId, nodeId)) === HOSTS.length,
      ).finally(() => operator.close());
      took.push((backAt - diedAt) / 1000);
    });
  }
  return [{ what: `the ${role} loses power → its task runs elsewhere, s`, value: spread(took), beside: "target ≤ 7" }];
}

/** Lets a new cluster settle, and then waits until a random time between two heartbeats. */
function anyPhase(): Promise<void> {
  return pause(3000 + randomInt(5000));
}
