/**
 * Measures real managers with agents that speak the real protocol but run nothing and report success at once. All share the cores of one machine; the
 * managers' CPU time is counted separately.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { EndToEnd } from "./end-to-end/cluster.js";
import type { LoopDelays, Turn } from "./end-to-end/loop-probe.js";
import { type Figure, printFigures, spread } from "./table.js";

const RUNS = 3;
const IDLE_SECONDS = 20;
const ALL = ["one-manager", "three-managers", "event-loop", "idle"] as const;

const TURN_PARTS: readonly (readonly [string, keyof Turn])[] = [
  ["its longest turns: took, ms", "tookMs"],
  ["… of it ran, ms", "ranMs"],
  ["… of it waited for a core, ms", "waitedMs"],
  ["… of it collected garbage, ms", "collectedMs"],
];

const asked = process.argv.slice(2);
const parts = asked.length > 0 ? ALL.filter((part) => asked.includes(part)) : ALL;
const folder = mkdtempSync(join(resolve(import.meta.dirname, "../.."), "build", "bench-dispatcher-"));
const figures: Figure[] = [];
try {
  if (parts.includes("one-manager")) await createAndRemove(1, 100, 10_000, { create: 4, remove: 3 });
  if (parts.includes("three-managers")) await createAndRemove(3, 1000, 50_000, { create: 20 });
  if (parts.includes("event-loop")) await eventLoop(1000, 50_000);
  if (parts.includes("idle")) await idle(5000);
} finally {
  rmSync(folder, { recursive: true, force: true });
}
printFigures(figures);

async function createAndRemove(
  managers: number,
  agents: number,
  tasks: number,
  bars: { readonly create: number; readonly remove?: number },
): Promise<void> {
  const cluster = await EndToEnd.start(folder, managers);
  const size = `${managers === 1 ? "one manager" : `${managers} managers`}, ${agents} agents, ${tasks} tasks`;
  const note = (what: string, value: string, beside = "") => figures.push({ what: `${size}: ${what}`, value, beside });
  try {
    if (managers > 1) await cluster.favorLeader();
    const sessions = await cluster.addAgents(agents);
    note("all sessions stand, s", sessions.toFixed(1), "");
    const create: number[] = [];
    const remove: number[] = [];
    const createCpu: number[] = [];
    const othersCpu: number[] = [];
    const removeCpu: number[] = [];
    const p999: number[] = [];
    const rss: number[] = [];
    for (let run = 0; run < (managers === 1 ? RUNS : 1); run++) {
      await cluster.leaderDelays();
      const [before = 0, ...othersBefore] = await cluster.cpuMs();
      create.push(await cluster.create(`web${run}`, tasks));
      const [after = 0, ...othersAfter] = await cluster.cpuMs();
      p999.push((await cluster.leaderDelays()).p999Ms);
      createCpu.push((after - before) / tasks);
      othersCpu.push(...othersAfter.map((cpu, i) => (cpu - othersBefore[i]!) / tasks));
      rss.push(...(await cluster.rssMb()));
      remove.push(await cluster.remove(`web${run}`));
      removeCpu.push(((await cluster.cpuMs())[0]! - after) / tasks);
    }
    note("create → all RUNNING, s", spread(create, 2), `target ≤ ${bars.create}`);
    note("the leader's CPU for each task, ms", spread(createCpu, 3), managers === 1 ? "target ≤ 0.3" : "");
    if (managers > 1) note("the other managers' CPU for each task, ms", spread(othersCpu, 3));
    note("the leader's event loop, p99.9, ms", spread(p999, 1));
    note("RSS of a manager, MB", spread(rss, 0), managers === 1 ? "target ≤ 300" : "");
    const bar = bars.remove === undefined ? "" : `target ≤ ${bars.remove}`;
    note("removed, s", spread(remove, 2), bar);
    note("the leader's CPU for each task that is removed, ms", spread(removeCpu, 3));
  } finally {
    await cluster.stop();
  }
}

/** Measures the event loop delay of a leader that has a dedicated core, as it would on its own host. */
async function eventLoop(agents: number, tasks: number): Promise<void> {
  const cluster = await EndToEnd.start(folder, 3);
  const note = (what: string, value: string, beside = "") =>
    figures.push({ what: `${tasks} tasks, a core is kept free of all but the leader: ${what}`, value, beside });
  try {
    await cluster.addAgents(agents);
    await cluster.favorLeader();
    await cluster.isolateLeader();
    const delays: LoopDelays[] = [];
    for (let run = 0; run < RUNS; run++) {
      await cluster.leaderDelays();
      await cluster.create(`web${run}`, tasks);
      delays.push(await cluster.leaderDelays());
      await cluster.remove(`web${run}`);
    }
    const each = (part: "p99Ms" | "p999Ms") =>
      spread(
        delays.map((one) => one[part]),
        1,
      );
    note("event loop, p99, ms", each("p99Ms"));
    note("event loop, p99.9, ms", each("p999Ms"), "target ≤ 20");
    const turns = delays.flatMap(({ longest }) => longest);
    for (const [what, part] of TURN_PARTS) {
      note(
        what,
        spread(
          turns.map((turn) => turn[part]),
          1,
        ),
      );
    }
  } finally {
    await cluster.stop();
  }
}

async function idle(agents: number): Promise<void> {
  const cluster = await EndToEnd.start(folder, 1);
  try {
    const sessions = await cluster.addAgents(agents);
    figures.push({ what: `one manager, ${agents} agents: all sessions stand, s`, value: sessions.toFixed(1) });
    // The first heartbeats come all at once.
    await pause(8);
    const [before = 0] = await cluster.cpuMs();
    await pause(IDLE_SECONDS);
    const [after = 0] = await cluster.cpuMs();
    const share = (after - before) / (IDLE_SECONDS * 10);
    figures.push({ what: `${agents} idle agents, % of a core`, value: share.toFixed(1), beside: "target ≤ 25" });
    const [rss = 0] = await cluster.rssMb();
    figures.push({ what: `${agents} idle agents: RSS of the manager, MB`, value: rss.toFixed(0) });
    const { counts } = await cluster.ask({ kind: "counts" });
    if (counts.sessions !== agents) {
      throw new Error(`only ${counts.sessions} of ${agents} sessions stand: ${counts.reason}`);
    }
  } finally {
    await cluster.stop();
  }
}

function pause(seconds: number): Promise<void> {
  return new Promise((wake) => setTimeout(wake, seconds * 1000));
}
