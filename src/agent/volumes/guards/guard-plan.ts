/** Decides for how long the volumes of a backup, a move or a restore need their guards. The module is pure. */
import type { EngineAnonymousVolume } from "../../engine/anonymous-volumes.js";

/** The volumes that one operation guards on this node. */
export interface GuardRecord {
  readonly key: string;
  readonly volumes: readonly string[];
  /** The anonymous volumes of the stopped tasks, by their ids, for the tasks that replace them. */
  readonly anonymous: Readonly<Record<string, readonly EngineAnonymousVolume[]>>;
  /** When the operation has last asked for guards, or when it has ended. */
  readonly sinceMs: number;
  readonly hasEnded: boolean;
}

export interface GuardFacts {
  /** The volumes that a running task has mounted. */
  readonly mounted: ReadonlySet<string>;
  /** The volumes of the tasks that have yet to start, as during a pull. */
  readonly awaited: ReadonlySet<string>;
  readonly nowMs: number;
}

/** How long after the end of an operation the leader may take to send the next task. */
const RETURN_MS = 5 * 60_000;
/** The limit on all waits, also on that for the end of an operation that no leader knows of any more. */
const LIMIT_MS = 7 * 24 * 3_600_000;

/** Whether some of a record's guards may be needed no longer. */
export function mayRelease({ hasEnded, sinceMs }: GuardRecord, nowMs: number): boolean {
  return hasEnded || nowMs > sinceMs + LIMIT_MS;
}

/** Returns the volumes of a record that still need their guards. */
export function stillGuarded(record: GuardRecord, { mounted, awaited, nowMs }: GuardFacts): readonly string[] {
  const { volumes, hasEnded, sinceMs } = record;
  if (nowMs > sinceMs + LIMIT_MS) return [];
  if (!hasEnded) return volumes;
  const unmounted = volumes.filter((name) => !mounted.has(name));
  // A task does not name its anonymous volumes, so one awaited volume keeps all.
  return nowMs <= sinceMs + RETURN_MS || volumes.some((name) => awaited.has(name)) ? unmounted : [];
}
