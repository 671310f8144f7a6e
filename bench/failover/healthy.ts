/** The rows in which nothing dies. Each has one long run. */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { runningTasks } from "../../scripts/demo/shop.js";
import { memoryOf, procText } from "../../scripts/fabric/host-processes.js";
import { outageOf } from "../../scripts/fabric/steady-load.js";
import { median } from "../table.js";
import { HOSTS, type Row, startLoad, withWeb } from "./bed.js";

const LOSS = 0.02;
const PER_SECOND = 10;
/** An agent logs this when it takes another node out of rotation. */
const ALARM = /cannot be reached/g;
/** A new agent compiles code and collects garbage for a while. */
const SETTLE_MS = 20_000;
/** The unit of times in /proc/PID/stat. */
const TICKS_PER_SECOND = 100;

export const falseAlarms: Row = (settings) =>
  withWeb(settings, ["host1"], async (cluster) => {
    const alarms = () =>
      HOSTS.flatMap((name) => readFileSync(join(cluster.directory, `${name}.log`), "utf8").match(ALARM) ?? []).length;
    const load = await startLoad(cluster, HOSTS, PER_SECOND);
    const alarmsBefore = alarms();
    const tasksBefore = runningTasks(cluster, "web");
    const begunAt = Date.now();
    const cores = availableParallelism();
    const burners = Array.from({ length: cores }, () => cluster.spawn("client", ["sh", "-c", "while :; do :; done"]));
    const undo = cluster.lose(LOSS);
    await pause(settings.busySeconds * 1000);
    undo();
    for (const burner of burners) burner.kill("SIGKILL");
    await load.stop();
    const kept = runningTasks(cluster, "web").filter(({ id }) => tasksBefore.some((task) => task.id === id));
    const { requests, failed, slow } = outageOf(load.results, begunAt);
    const what = `${settings.busySeconds} s with ${cores} cores saturated and ${LOSS * 100} % loss`;
    return [
      {
        what: `${what}: healthy nodes taken out of rotation`,
        value: String(alarms() - alarmsBefore),
        beside: "target 0",
      },
      { what: `${what}: tasks replaced`, value: String(tasksBefore.length - kept.length) },
      {
        what: `${what}: requests that failed`,
        value: String(failed.count),
        beside: `of ${requests}; ${slow.count} needed a second SYN`,
      },
    ];
  });

/** The targets are for the difference from a version without gossip, which `--build` measures. */
export const idleCost: Row = (settings) =>
  withWeb(settings, ["host1"], async (cluster) => {
    const pids = HOSTS.map((name) => cluster.pid(name));
    await pause(SETTLE_MS);
    const before = pids.map(cpuSeconds);
    await pause(settings.idleSeconds * 1000);
    const percents = pids.map((pid, at) => (100 * (cpuSeconds(pid) - before[at]!)) / settings.idleSeconds);
    return [
      {
        what: "an idle agent, median of three: CPU, % of a core",
        value: median(percents).toFixed(2),
        beside: "target ≤ 1 more than without gossip",
      },
      {
        what: "an idle agent, median of three: resident memory, MiB",
        value: String(median(pids.map(memoryOf))),
        beside: "target ≤ 10 MB more",
      },
    ];
  });

/** Returns the user and system time of all threads of a process, and of the children that it has waited for. */
function cpuSeconds(pid: number): number {
  const fields = procText(pid, "stat").split(") ").at(-1)!.split(" ");
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / TICKS_PER_SECOND;
}
