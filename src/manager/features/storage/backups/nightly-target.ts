/** Decides which target is the nightly one. There is at most one, and by default it is the cluster's first writable one. */
import type { BackupTarget } from "../../../../api/generated/tswarm/v1/backups.js";
import { NIGHTLY_STATE_SCHEDULE } from "../../../../model/backups/nightly.js";
import { DATA_DEFAULTS_LEVEL } from "../../../../model/nodes/levels.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { requireLevel } from "../../../cluster-level.js";
import { mayBeginDefault } from "../../../derived-defaults.js";
import { TARGETS } from "./records.js";

export interface NightlyChoice {
  /** Undefined if the request does not say. */
  readonly isNightly: boolean | undefined;
  readonly wantsNoState: boolean;
}

const WAITS =
  "nightly backups begin only when the cluster has finished its upgrade and has no node of Docker's; until then, only what has a schedule is backed up";

/** Stores a target with the defaults that it gets. @returns warnings @throws StatusError */
export function storeTarget(tx: Transaction, target: BackupTarget, choice: NightlyChoice): readonly string[] {
  const { name, isReadOnly } = target;
  const stateSchedule = choice.wantsNoState ? "" : NIGHTLY_STATE_SCHEDULE;
  if (choice.isNightly) {
    requireLevel(tx, DATA_DEFAULTS_LEVEL, "--nightly");
    if (isReadOnly) throw failedPrecondition(`backup target ${name} would be read-only, so it cannot be --nightly`);
  }
  const isFirst = !isReadOnly && target.isNightly === undefined && TARGETS.all(tx).every((one) => one.isReadOnly);
  if (choice.isNightly || (isFirst && mayBeginDefault(tx))) {
    beginNightly(tx, { ...target, awaitedSchedule: stateSchedule });
    return [];
  }
  const before = target.isNightly === undefined ? TARGETS.get(tx, name)?.awaitedSchedule : undefined;
  const waits = isFirst || (before !== undefined && choice.wantsNoState);
  TARGETS.put(tx, { ...target, awaitedSchedule: waits ? stateSchedule : before });
  return isFirst ? [WAITS] : [];
}

/** Returns the first target of a cluster that could not begin the default then, and can now. */
export function dueNightlyTarget(read: StoreReader): BackupTarget | undefined {
  const waiting = TARGETS.all(read).find(
    ({ awaitedSchedule, isReadOnly }) => awaitedSchedule !== undefined && !isReadOnly,
  );
  return waiting && mayBeginDefault(read) ? waiting : undefined;
}

export function beginNightly(tx: Transaction, target: BackupTarget): void {
  for (const other of TARGETS.all(tx)) {
    if (other.name !== target.name && (other.isNightly || other.awaitedSchedule !== undefined))
      TARGETS.put(tx, { ...other, isNightly: undefined, awaitedSchedule: undefined });
  }
  const clusterSchedule = target.clusterSchedule || (target.awaitedSchedule ?? "");
  TARGETS.put(tx, { ...target, isNightly: true, clusterSchedule, awaitedSchedule: undefined });
}
