/** Measures what `tsctl net inspect` costs the daemons, with the tables that follow the overview in a pipe. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { processCpuMs } from "../process-cpu.js";
import { statusMib } from "../process-memory.js";
import type { Figure } from "../table.js";
import { HOSTS, NETWORK } from "./crowd.js";
import type { LongestPause } from "./pause-probe.js";

/** The module that the daemons have to load with `--import`. */
export const PAUSE_PROBE = new URL("pause-probe.js", import.meta.url).href;

const CALLS = 8;
/** The time until a resync has checked what was written. */
const RESYNC_MS = 6500;
/** A multiple of the intervals of the data plane's periodic work. */
const QUIET_MS = 12_000;

/** Returns the CPU time of both agents and the manager for one call, without what they take when idle. */
export async function serviceCpuMs(cluster: Cluster): Promise<number> {
  const pids = [...HOSTS.map((name) => cluster.pid(name)), cluster.managerPid(HOSTS[0]!)!];
  const during = async (work: () => Promise<void>) => {
    const total = (): number => pids.reduce((sum, pid) => sum + processCpuMs(pid), 0);
    const [beforeMs, begunMs] = [total(), performance.now()];
    await work();
    return { cpuMs: total() - beforeMs, tookMs: performance.now() - begunMs };
  };
  await inspect(cluster, "s0");
  await pause(RESYNC_MS);
  const quiet = await during(() => pause(QUIET_MS));
  const busy = await during(async () => {
    for (let call = 0; call < CALLS; call++) await inspect(cluster, `s${call}`);
  });
  return (busy.cpuMs - (quiet.cpuMs * busy.tookMs) / quiet.tookMs) / CALLS;
}

/** Reports the worst of three calls on both agents. */
export async function networkCost(cluster: Cluster): Promise<readonly Figure[]> {
  const agents = HOSTS.map((name) => cluster.pid(name));
  const grownMib: number[] = [];
  const pauses: LongestPause[] = [];
  await pause(RESYNC_MS);
  for (let call = 0; call < 3; call++) {
    const probes = await Promise.all(HOSTS.map((name) => watchPauses(cluster, name)));
    // This resets the kernel's record of the highest resident memory.
    for (const pid of agents) writeFileSync(`/proc/${pid}/clear_refs`, "5");
    const beforeMib = agents.map((pid) => statusMib(pid, "VmRSS"));
    await inspect(cluster, NETWORK);
    grownMib.push(...agents.map((pid, at) => statusMib(pid, "VmHWM") - beforeMib[at]!));
    pauses.push(...(await Promise.all(probes.map((end) => end()))));
  }
  const most = (values: readonly number[]): string => Math.max(...values).toFixed(0);
  return [
    { what: "net inspect NETWORK: an agent's additional memory, MiB", value: most(grownMib), beside: "target ≤ 50" },
    {
      what: "the longest pause of its data plane, ms",
      value: most(pauses.map(({ wallMs }) => wallMs)),
      beside: `${most(pauses.map(({ ownMs }) => ownMs))} without its waits for a core; target ≤ 100`,
    },
  ];
}

/** @throws Error if a node has not answered, since the figures would then lack a part of the work */
async function inspect(cluster: Cluster, name: string): Promise<void> {
  const words = ["net", "inspect", name, "--exit-code", "--timeout", "2m"];
  const { status, stdout, stderr } = await cluster.outcomeMeanwhile(words);
  if (status !== 0) throw new Error(`tsctl ${words.join(" ")} has ended with status ${status}:\n${stdout}${stderr}`);
}

/** @returns a function that ends the watch */
async function watchPauses(cluster: Cluster, host: string): Promise<() => Promise<LongestPause>> {
  const socket = connect(`${cluster.stateDir(host)}.pauses`);
  await once(socket, "readable");
  return async () => JSON.parse(await text(socket.end())) as LongestPause;
}
