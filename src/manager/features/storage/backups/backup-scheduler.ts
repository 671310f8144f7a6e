/** Starts scheduled backups. A run is stored together with its time, so a new leader neither repeats nor misses one. */

import type { Clock } from "../../../../async/clock.js";
import { usesBackupLabels } from "../../../../model/backups/labels.js";
import type { StoreEvent } from "../../../../store/change.js";
import { newObjectId } from "../../../../store/object-id.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import type { Selector } from "../../../../store/watch-hub.js";
import type { Dependencies } from "../../../dependencies.js";
import type { Reconciler } from "../../../loop/control-loop.js";
import { PINS } from "../volumes/records.js";
import { MAX_MEASURED, measureVolumes } from "./nightly-sizes.js";
import { beginNightly, dueNightlyTarget } from "./nightly-target.js";
import type { StepDependencies } from "./node-steps.js";
import { BACKUPS, RUNS, recordOf, subjectKey, TARGETS } from "./records.js";
import { newRun, recordRun } from "./run-start.js";
import { type Clocks, type DueRun, nextGroup, planRecords, upcomingRuns } from "./schedule-plan.js";
import { type WantedSubject, wantedSubjects } from "./scheduled-subjects.js";
import { withDueTime } from "./timetable.js";

type SchedulerDependencies = Dependencies<"store" | "clock" | "random" | "nodeId"> & Pick<StepDependencies, "caller">;

/** The next change of the store, the volumes to measure first, or else when to look again. */
interface Plan {
  readonly change?: (tx: Transaction) => void;
  readonly unmeasured?: readonly WantedSubject[];
  readonly wakeMs?: number;
}

/** The longest pause. Timers do not notice a clock that is set, and old records are looked for on the way. */
const MAX_PAUSE_MS = 60_000;
/** The limit on records that one transaction changes. */
const MAX_CHANGES = 50;
/** How old the size of a volume with a limit may be: when its backup begins, and for `tsctl why`. */
const FRESH_SIZE_MS = 5 * 60_000;
const KNOWN_SIZE_MS = 3_600_000;

export class BackupScheduler implements Reconciler {
  readonly name = "backup schedules";
  readonly selectors: readonly Selector[] = [{ kind: "service" }, TARGETS.selector, RUNS.selector, PINS.selector];
  readonly #deps: SchedulerDependencies;
  readonly #loopClock: Clock;
  /** The services with labels of backups. Most clusters have few, and the others cost nothing. */
  readonly #labelled = new Set<string>();
  /** When each volume with a limit was last measured in this term. */
  readonly #measuredMs = new Map<string, number>();

  constructor(dependencies: SchedulerDependencies, loopClock: Clock) {
    this.#loopClock = loopClock;
    this.#deps = dependencies;
  }

  begin(read: StoreReader): void {
    for (const { id, spec } of read.all("service")) if (usesBackupLabels(spec)) this.#labelled.add(id);
  }

  noticed(events: readonly StoreEvent[]): boolean {
    let isDue = false;
    for (const event of events) {
      if (event.kind === "resource") isDue = true;
      if (event.kind !== "service") continue;
      const { id, spec } = event.object;
      if (this.#labelled.delete(id)) isDue = true;
      if (event.action === "remove" || !usesBackupLabels(spec)) continue;
      this.#labelled.add(id);
      isDue = true;
    }
    return isDue;
  }

  async reconcile(): Promise<number | undefined> {
    const { store } = this.#deps;
    for (;;) {
      const { change, unmeasured, wakeMs } = store.view((read) => this.#plan(read));
      if (unmeasured) await this.#measure(unmeasured.slice(0, MAX_MEASURED));
      else if (change) await store.update((tx) => this.#plan(tx).change?.(tx));
      else return wakeMs;
    }
  }

  async #measure(subjects: readonly WantedSubject[]): Promise<void> {
    await measureVolumes(this.#deps, subjects);
    const nowMs = this.#loopClock.steady();
    for (const [volume, atMs] of this.#measuredMs) if (nowMs > atMs + KNOWN_SIZE_MS) this.#measuredMs.delete(volume);
    for (const { volume } of subjects) this.#measuredMs.set(volume, nowMs);
  }

  /** Returns the plan to measure the volumes whose sizes are too old; undefined if there are none. */
  #measuring(subjects: readonly WantedSubject[], maxAgeMs: number): Plan | undefined {
    const sinceMs = this.#loopClock.steady() - maxAgeMs;
    const unmeasured = subjects.filter(
      ({ volume, hasSizeLimit }) => hasSizeLimit && (this.#measuredMs.get(volume) ?? -Infinity) < sinceMs,
    );
    return unmeasured.length > 0 ? { unmeasured } : undefined;
  }

  #plan(read: StoreReader): Plan {
    if (TARGETS.all(read).length + RUNS.all(read).length === 0) return {};
    const first = dueNightlyTarget(read);
    if (first) return { change: (tx) => beginNightly(tx, first) };
    const now = { hostMs: this.#deps.clock.now(), clusterMs: this.#deps.store.clock.now() };
    const subjects = wantedSubjects(
      read,
      [...this.#labelled].flatMap((id) => read.get("service", id) ?? []),
    );
    const { written, removed, removedRunIds } = planRecords(read, subjects, now);
    const writes: readonly ((tx: Transaction) => void)[] = [
      ...written.map((record) => (tx: Transaction) => BACKUPS.put(tx, record)),
      ...removed.map((record) => (tx: Transaction) => BACKUPS.remove(tx, subjectKey(record))),
      ...removedRunIds.map((id) => (tx: Transaction) => RUNS.remove(tx, id)),
    ];
    if (writes.length > 0) {
      return {
        change: (tx) => {
          for (const write of writes.slice(0, MAX_CHANGES)) write(tx);
        },
      };
    }
    const upcoming = upcomingRuns(read, subjects, now);
    const due = upcoming.filter(({ atMs }) => atMs <= now.hostMs);
    const group = nextGroup(read, due, now.hostMs);
    if (group.length > 0) {
      const members = group.map(({ subject }) => subject);
      return this.#measuring(members, FRESH_SIZE_MS) ?? { change: (tx) => this.#beginRuns(tx, group, now) };
    }
    const measuring = this.#measuring(subjects, KNOWN_SIZE_MS);
    if (measuring) return measuring;
    // What is due and has to wait is looked at again when a run or a pin changes, and after the longest pause.
    const next = upcoming.find(({ atMs }) => atMs > now.hostMs);
    return { wakeMs: this.#loopClock.now() + Math.ceil(Math.min((next?.atMs ?? Infinity) - now.hostMs, MAX_PAUSE_MS)) };
  }

  #beginRuns(tx: Transaction, group: readonly DueRun[], now: Clocks): void {
    const { random, nodeId: selfId } = this.#deps;
    const groupId = newObjectId(random);
    for (const { subject, attempt } of group) {
      const { volume, target, labels, hasSizeLimit } = subject;
      const record = recordOf(tx, subject);
      // Nobody has said that this volume has data, so an empty first backup is no problem.
      const acceptsSize = (hasSizeLimit && !record.last) || undefined;
      const request = { id: newObjectId(random), groupId, attempt, volume, target, selfId, now, acceptsSize };
      BACKUPS.put(tx, withDueTime(subject, record, now.hostMs));
      recordRun(tx, { ...newRun(tx, request, labels), hasSizeLimit });
    }
  }
}
