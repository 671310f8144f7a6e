/** Decides which logs of failed tasks a node keeps. This module is pure. */
import type { FailureLog } from "../../api/generated/tswarm/v1/failure_logs.js";
import { timestampMs } from "../../api/time.js";
import { getOrAdd } from "../../async/get-or-add.js";

/** What is known of a log without its lines. */
export type KeptFailure = Omit<FailureLog, "lines">;

const LATEST_PER_SLOT = 3;
const MAX_KEPT = 200;
const MAX_AGE_MS = 7 * 24 * 3600 * 1000;

/** Returns the logs to delete. A slot keeps its latest failures, and the first ones of their series, which are the last to go when the node has too many. */
export function surplusFailures(all: readonly KeptFailure[], nowMs: number): readonly KeptFailure[] {
  const young = all
    .filter(({ time }) => nowMs - timestampMs(time) < MAX_AGE_MS)
    .sort((a, b) => timestampMs(b.time) - timestampMs(a.time));
  const bySlot = new Map<string, KeptFailure[]>();
  for (const one of young) getOrAdd(bySlot, `${one.serviceId}.${one.slot}`, () => []).push(one);
  const latest = new Set([...bySlot.values()].flatMap((failures) => failures.slice(0, LATEST_PER_SLOT)));
  const firstIds = new Set([...latest].map(({ firstTaskId, taskId }) => firstTaskId || taskId));
  const firsts = young.filter(({ taskId }) => firstIds.has(taskId));
  const others = young.filter((one) => latest.has(one) && !firstIds.has(one.taskId));
  const kept = new Set([...firsts, ...others].slice(0, MAX_KEPT));
  return all.filter((one) => !kept.has(one));
}
