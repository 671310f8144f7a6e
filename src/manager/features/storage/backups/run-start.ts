/** Checks that a backup can be made, and records its run. */
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { BackupRun, BackupRun_Phase as Phase } from "../../../../api/generated/tswarm/v1/backups.js";
import { Consistency } from "../../../../api/generated/tswarm/v1/restic.js";
import { timestampOf } from "../../../../api/time.js";
import type { BackupSubject } from "../../../../model/backups/health.js";
import { BACKUP_LABEL, DEFAULT_KEEP, parseKeep } from "../../../../model/backups/labels.js";
import { writeHold } from "../../../../model/status/refusal.js";
import { isRemoteOrPerNode } from "../../../../model/volumes/joined-volumes.js";
import { failedPrecondition, notFound, resourceExhausted } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { nodeNameOf, serviceName } from "../../../calls/names.js";
import type { RecordWriter } from "../../../resource-records.js";
import { isWanted, stateOf } from "../../../task-rules/task-life.js";
import { PINS } from "../volumes/records.js";
import { checkUnlocked, locked } from "../volumes/volume-lock.js";
import { doubtReason, undecidedReason } from "../volumes/wait-reasons.js";
import { backupNodeProblem } from "./node-steps.js";
import { type VolumePolicy, volumePolicies } from "./policies.js";
import { BACKUPS, isRunning, newestRun, RUNS, recordOf, TARGETS } from "./records.js";
import { failedRun, hasFinalPass, isSetAside, mayFreeze, usersOf, whyNoStop } from "./run-plan.js";
import type { Clocks } from "./schedule-plan.js";
import { stateDigest } from "./state-digest.js";

/** The limit on runs at once, for those that are asked for. The schedule stays far below it. */
const MAX_RUNS = 64;

export interface RunRequest extends BackupSubject {
  readonly id: string;
  readonly groupId: string;
  readonly attempt: number;
  /** The id of this manager's node. */
  readonly selfId: string;
  readonly now: Clocks;
  readonly acceptsSize?: boolean | undefined;
  readonly createsRepository?: boolean | undefined;
}

/** Records a run that a client asks for. @returns the run, which may have been under way already @throws StatusError */
export function startRequestedRun(tx: RecordWriter, request: RunRequest): BackupRun {
  const { volume } = request;
  const running = newestRun(tx, recordOf(tx, request));
  if (running?.changeAttempt && isRunning(running)) {
    // The command does not wait for a backup that nobody has asked for, and its own has all that this one would.
    RUNS.put(tx, { ...failedRun(running, "another backup was started", request.now.clusterMs), isCanceled: true });
  } else if (running && isRunning(running)) {
    if (!request.acceptsSize || running.snapshot) return running;
    const accepting = { ...running, acceptsSize: true };
    RUNS.put(tx, accepting);
    return accepting;
  }
  const labels = volumePolicies(tx).get(volume);
  if (volume !== "") checkVolumeNode(tx, volume);
  if (labels && !labels.policy) throw failedPrecondition(labels.problem);
  if (RUNS.all(tx).filter(isRunning).length >= MAX_RUNS) {
    throw resourceExhausted(`${MAX_RUNS} backups are already in progress: try again when a backup has finished`);
  }
  const run = newRun(tx, request, labels);
  if (run.phase === Phase.FAILED) throw failedPrecondition(run.error);
  return recordRun(tx, run);
}

function checkVolumeNode(read: StoreReader, volume: string): void {
  checkUnlocked(read, volume);
  const pin = PINS.get(read, volume);
  if (pin?.nodeId) return;
  if (!pin || pin.copies.length === 0) throw notFound(`no such volume: ${volume}`);
  if (isRemoteOrPerNode(pin))
    throw failedPrecondition(
      `volume ${volume} cannot be backed up, because it is remote (such as NFS) or separate on each node; only volumes that are pinned to one node are backed up`,
    );
  if (!pin.isReleased) throw failedPrecondition(writeHold(undecidedReason(pin)));
  throw failedPrecondition(
    `cannot back up volume ${volume}, because it is not pinned to a node; the volume was released, so tswarm cannot tell which copy to back up; ` +
      `to choose a copy first, run "tsctl volume pin ${volume} --node NODE"`,
  );
}

/**
 * Returns a new run, which has failed already if it cannot begin. Its volume must have a holder.
 * @param labels undefined for a volume without labels, of whose backups none is removed: nobody has said how many to keep
 */
export function newRun(read: StoreReader, request: RunRequest, labels: VolumePolicy | undefined): BackupRun {
  const { id, groupId, attempt, volume, target, selfId, now, acceptsSize, createsRepository } = request;
  const pin = PINS.get(read, volume);
  const nodeId = pin?.nodeId ?? selfId;
  const nodeName = nodeNameOf(read, nodeId, pin?.nodeName);
  const { dump, isLive } = labels?.policy ?? {};
  const { CONSISTENCY_DUMP, CONSISTENCY_LIVE, CONSISTENCY_STOPPED } = Consistency;
  const stored = TARGETS.get(read, target)!;
  const node = read.get("node", nodeId);
  const retention = pin ? labels?.policy?.retention : parseKeep(stored.clusterKeep || DEFAULT_KEEP);
  const run = BackupRun.fromPartial({
    id,
    groupId,
    attempt,
    volume,
    target,
    nodeId,
    nodeName,
    acceptsSize,
    createsRepository,
    stateDigest: volume === "" ? stateDigest(read) : undefined,
    command: dump ?? [],
    consistency: dump || !pin ? CONSISTENCY_DUMP : isLive ? CONSISTENCY_LIVE : CONSISTENCY_STOPPED,
    retention,
    started: timestampOf(now.hostMs),
    since: timestampOf(now.clusterMs),
  });
  const refused = (error: string, blamesNode = false): BackupRun => {
    return { ...run, phase: Phase.FAILED, error, blamesNode, isClosed: true };
  };
  const problem = node ? (doubtReason(pin, read) ?? backupNodeProblem(node)) : `node ${nodeName} was removed`;
  if (problem !== undefined) return refused(problem, true);
  const users = usersOf(run, read).filter(isWanted);
  if (labels && dump) {
    const task = users.find((one) => one.serviceId === labels.dumpServiceId && stateOf(one) === TaskState.RUNNING);
    const name = serviceName(read.get("service", labels.dumpServiceId)!);
    if (task) return { ...run, taskId: task.id };
    return refused(
      `service ${name} has no running task for the command of ${BACKUP_LABEL.dump}; to find out why, run "tsctl why ${name}"`,
    );
  }
  if (!hasFinalPass(run)) return run;
  // The group of a scheduled run is not complete yet.
  const freezes = !labels?.policy?.stops && mayFreeze(run, read, attempt === 0 ? [volume] : undefined);
  const why = freezes ? undefined : whyNoStop(run, read);
  return why === undefined
    ? { ...run, freezes, serviceIds: [...new Set(users.map(({ serviceId }) => serviceId))] }
    : refused(why, isSetAside(run, read));
}

/** Stores a new run, and gives it the volume. */
export function recordRun(tx: RecordWriter, run: BackupRun): BackupRun {
  const record = recordOf(tx, run);
  const [newest, oldest = ""] = record.runIds;
  if (RUNS.get(tx, oldest)?.isClosed) RUNS.remove(tx, oldest);
  const handled = run.attempt > 0 ? run.started : record.handled;
  BACKUPS.put(tx, { ...record, runIds: newest === undefined ? [run.id] : [run.id, newest], handled });
  RUNS.put(tx, run);
  const pin = PINS.get(tx, run.volume);
  if (pin && isRunning(run)) PINS.put(tx, locked(pin, "backup", run.id));
  return run;
}
