/**
 * Backs up the cluster's state soon after it has changed, on the targets that have a schedule for it. The last backup
 * has a digest of its state, so a command writes nothing for this, and a new leader only has to compare.
 */
import { BackupRun_Phase as Phase } from "../../../../api/generated/tswarm/v1/backups.js";
import { timestampMs } from "../../../../api/time.js";
import type { Clock } from "../../../../async/clock.js";
import { newObjectId } from "../../../../store/object-id.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import type { Selector } from "../../../../store/watch-hub.js";
import type { Dependencies } from "../../../dependencies.js";
import type { Reconciler } from "../../../loop/control-loop.js";
import { isRunning, newestRun, RUNS, recordOf, TARGETS } from "./records.js";
import { newRun, recordRun } from "./run-start.js";
import { type Clocks, nextRun, RETRY_MS } from "./schedule-plan.js";
import { stateSubjects, type WantedSubject } from "./scheduled-subjects.js";
import { DIGESTED, stateDigest } from "./state-digest.js";

type ChangeDependencies = Dependencies<"store" | "clock" | "random" | "nodeId">;

/** The changes of this time share a backup. Later ones do not put it off. */
const GATHER_MS = 60_000;

export class ChangeBackups implements Reconciler {
  readonly name = "backups after changes";
  readonly selectors: readonly Selector[] = [...DIGESTED, TARGETS.selector, RUNS.selector];
  readonly #deps: ChangeDependencies;
  readonly #loopClock: Clock;
  /** When the state is next compared with its backups; undefined until something changes. */
  #compareMs: number | undefined;

  constructor(dependencies: ChangeDependencies, loopClock: Clock) {
    this.#deps = dependencies;
    this.#loopClock = loopClock;
  }

  begin(): void {
    this.noticed();
  }

  noticed(): boolean {
    if (this.#compareMs !== undefined) return false;
    this.#compareMs = this.#loopClock.now() + GATHER_MS;
    return true;
  }

  async reconcile(): Promise<number | undefined> {
    const { store } = this.#deps;
    if (this.#compareMs === undefined || this.#compareMs > this.#loopClock.now()) return this.#compareMs;
    const behind = store.view(targetsBehind);
    this.#compareMs = behind.length > 0 ? this.#loopClock.now() + GATHER_MS : undefined;
    for (const subject of behind) await store.update((tx) => this.#beginRun(tx, subject));
    return this.#compareMs;
  }

  #beginRun(tx: Transaction, subject: WantedSubject): void {
    const { store, clock, random, nodeId: selfId } = this.#deps;
    const now = { hostMs: clock.now(), clusterMs: store.clock.now() };
    const changeAttempt = TARGETS.get(tx, subject.target) && dueAttempt(tx, subject, now);
    if (!changeAttempt) return;
    const id = newObjectId(random);
    const request = { id, groupId: id, attempt: 0, volume: "", target: subject.target, selfId, now };
    recordRun(tx, { ...newRun(tx, request, undefined), changeAttempt });
  }
}

/** Lists the scheduled backups of the state whose last one lacks a change. */
function targetsBehind(read: StoreReader): readonly WantedSubject[] {
  const subjects = stateSubjects(read);
  const digest = subjects.length > 0 ? stateDigest(read) : "";
  return subjects.filter((subject) => recordOf(read, subject).stateDigest !== digest);
}

/** Returns the number of the attempt that may begin now, if one may. */
function dueAttempt(read: StoreReader, subject: WantedSubject, now: Clocks): number | undefined {
  const record = recordOf(read, subject);
  const newest = newestRun(read, record);
  if (newest && isRunning(newest)) return undefined;
  if (newest?.phase !== Phase.FAILED) return 1;
  // A new run would take the place of the failed one, whose scheduled time has attempts left.
  if (nextRun(subject, record, newest, now).attempt > 1) return undefined;
  const failures = newest.changeAttempt ?? 0;
  const pauseMs = RETRY_MS[Math.min(failures, RETRY_MS.length) - 1] ?? 0;
  return now.clusterMs >= timestampMs(newest.since) + pauseMs ? failures + 1 : undefined;
}
