/** Stores the progress of a backup together with its effects on pin and tasks. Every end of a run unlocks the pin. */
import { type BackupRun, BackupRun_Phase as Phase } from "../../../../api/generated/tswarm/v1/backups.js";
import { isFinalPass, shrinkageText } from "../../../../model/backups/health.js";
import type { RandomBytes } from "../../../../store/object-id.js";
import type { Transaction } from "../../../../store/transaction.js";
import { isWanted } from "../../../task-rules/task-life.js";
import { PINS } from "../volumes/records.js";
import { unlocked } from "../volumes/volume-lock.js";
import { restartElsewhere } from "../volumes/volume-users.js";
import { noteBackup, noteLineage, noteStateRestored } from "./data-lineage.js";
import { isRunning, RUNS, TARGETS } from "./records.js";
import { usersOf, withWarnings } from "./run-plan.js";

const MAX_STOPPED_IDS = 100;

/** Replaces a run by its next state, which does not stop tasks. */
export function writeRun(tx: Transaction, run: BackupRun): void {
  const before = RUNS.get(tx, run.id);
  const snapshot = TARGETS.get(tx, run.target) && run.snapshot;
  // The earlier backups are protected as soon as the snapshot exists, whatever its check finds.
  if (snapshot && !before?.snapshot) noteLineage(tx, run, snapshot);
  const isNewBackup = snapshot && !run.isUnchecked && (!before?.snapshot || before.isUnchecked);
  const shrinkage = isNewBackup ? noteBackup(tx, run, snapshot) : undefined;
  RUNS.put(tx, shrinkage ? withWarnings(run, shrinkageText(snapshot!, shrinkage)) : run);
  const pin = PINS.get(tx, run.volume);
  if (pin?.moveId !== run.id) return;
  // During a freeze, the node itself holds back the tasks that would start.
  const isFrozen = isFinalPass(run) && !run.freezes;
  PINS.put(tx, isRunning(run) ? { ...pin, isFrozen } : unlocked(pin));
}

/** Writes what a plan has decided. Tasks that are stopped get their replacements at once, which wait for the pins. */
export function writePlanned(tx: Transaction, runs: readonly BackupRun[], random: RandomBytes, nowMs: number): void {
  // Runs of a group share tasks, so these are listed before the first is stopped.
  const stops = runs.map((run) => (run.phase === Phase.STOPPING ? usersOf(run, tx).filter(isWanted) : undefined));
  for (const [at, run] of runs.entries()) {
    const isBegunAgain = run.phase === Phase.CHECKING && RUNS.get(tx, run.id)?.phase === Phase.COPYING;
    if (run.volume === "" && isBegunAgain) noteStateRestored(tx);
    const users = stops[at];
    for (const { id } of users ?? [])
      restartElsewhere(tx, id, `it must stop briefly for a backup of its volume "${run.volume}"`, random, nowMs);
    const serviceIds = [...new Set(users?.map(({ serviceId }) => serviceId))];
    const stoppedTaskIds = users?.slice(0, MAX_STOPPED_IDS).map(({ id }) => id) ?? [];
    writeRun(tx, users ? { ...run, serviceIds, stoppedTaskIds, hasStoppedTasks: users.length > 0 } : run);
  }
}
