/** Runs the resyncs of a data plane. Each is split into short slices, so that a change never waits for all of it. */
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import type { DataPlane } from "./data-plane.js";
import type { DataPlaneProblem, ResyncOutcome } from "./data-plane-protocol.js";
import type { Repairs } from "./repairs.js";
import { threadCpuMs } from "./thread-cpu.js";

/**
 * The share of a core that resyncs may take at most: on a full node they run less often. Time in which other processes of the
 * host keep this thread waiting does not count.
 */
const RESYNC_SHARE = 0.1;
/** A resync is deferred until no change has arrived for this long, because a burst of changes needs the core. */
const QUIET_MS = 500;
/** The longest time that a resync is deferred, so that a steady stream of changes cannot starve it. */
const MAX_DELAY_MS = 2000;
/** How often a resync reads everything, whatever the kernel has announced. */
const WHOLE_INTERVAL_MS = 600_000;
/** The longest time that a change waits while sandboxes are read. */
export const SLICE_MS = 5;

export interface ResyncLoopOptions {
  readonly plane: DataPlane;
  readonly repairs: Repairs;
  readonly intervalMs: number;
  /** Applies the changes that are waiting. */
  readonly flush: () => void;
  /** Returns when changes were last applied, by `performance.now()`. */
  readonly flushedMs: () => number;
  readonly onProblems: (problems: readonly DataPlaneProblem[]) => void;
  /** Called after a resync that has repaired something or was refused, and after the first that is not refused any more. */
  readonly onOutcome: (outcome: ResyncOutcome) => void;
}

export async function runResyncs(options: ResyncLoopOptions): Promise<never> {
  const { plane, repairs, intervalMs, flush, flushedMs, onProblems, onOutcome } = options;
  let wasRefused = false;
  let wholeMs = performance.now();
  for (let delayMs = intervalMs; ;) {
    await sleep(delayMs);
    const latestMs = performance.now() + MAX_DELAY_MS;
    while (performance.now() < Math.min(flushedMs() + QUIET_MS, latestMs)) await sleep(QUIET_MS);
    flush();
    // The routes of the host decide what is wanted too, and no change announces them.
    onProblems(plane.flush());
    const startedMs = performance.now();
    const problems: DataPlaneProblem[] = [];
    const watch = (sandboxId: string, work: () => readonly DataPlaneProblem[]) => {
      const found = repairs.watch(!plane.isDirty, sandboxId, work);
      onProblems(found);
      for (const problem of found) problems.push(problem);
    };
    const isWhole = wasRefused || startedMs - wholeMs > WHOLE_INTERVAL_MS;
    if (isWhole) wholeMs = startedMs;
    let sandboxIds = plane.sandboxIds();
    let spentMs = cpuMsOf(() =>
      watch("", () => {
        if (isWhole) return plane.resyncNode();
        const resynced = plane.resyncChanged();
        sandboxIds = resynced.sandboxIds;
        return resynced.problems;
      }),
    );
    for (const slice of slices(sandboxIds, (id) => watch(id, () => plane.resyncSandbox(id)))) {
      await nextTurn();
      flush();
      spentMs += cpuMsOf(slice);
    }
    const outcome = { repairs: repairs.take(), problems };
    if (wasRefused || outcome.repairs.length + problems.length > 0) onOutcome(outcome);
    wasRefused = problems.length > 0;
    delayMs = Math.max(intervalMs - (performance.now() - startedMs), spentMs / RESYNC_SHARE);
  }
}

/** Yields functions that together do `work` for each sandbox. Each must be called before the next one is taken. */
export function* slices(sandboxIds: readonly string[], work: (sandboxId: string) => void): Generator<() => void> {
  for (let next = 0; next < sandboxIds.length;) {
    yield () => {
      const untilMs = performance.now() + SLICE_MS;
      do work(sandboxIds[next++]!);
      while (next < sandboxIds.length && performance.now() < untilMs);
    };
  }
}

function cpuMsOf(work: () => void): number {
  const beforeMs = threadCpuMs();
  work();
  return threadCpuMs() - beforeMs;
}
