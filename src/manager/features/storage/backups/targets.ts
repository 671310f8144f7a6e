/** Creates, changes and removes backup targets: the places, such as an S3 bucket, that hold restic's repositories. */
import { isDeepStrictEqual } from "node:util";
import {
  BackupTarget,
  type PutTargetRequest,
  type RemoveTargetRequest,
} from "../../../../api/generated/tswarm/v1/backups.js";
import type { Repository } from "../../../../api/generated/tswarm/v1/restic.js";
import { subjectText } from "../../../../model/backups/health.js";
import { BACKUP_LABEL, NO_SCHEDULE, parseKeep, TARGET_NAME } from "../../../../model/backups/labels.js";
import { checkLocation, repositoryLocation } from "../../../../model/backups/repository.js";
import { BackupSettingError } from "../../../../model/backups/setting-error.js";
import {
  alreadyExists,
  failedPrecondition,
  invalidArgument,
  notFound,
  resourceExhausted,
} from "../../../../rpc/status-error.js";
import type { Cause } from "../../../../store/cause.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { orInvalid } from "../../../calls/refusals.js";
import { checkManagers } from "../../../docker-guards/docker-managers.js";
import { addExtension, type RecordWriter } from "../../../resource-records.js";
import { isRehearsal } from "../../../state-restore.js";
import { storeTarget } from "./nightly-target.js";
import { backupNodeProblem, runSteps, type StepDependencies } from "./node-steps.js";
import { readOnlyProblem, volumePolicies } from "./policies.js";
import { BACKUPS, CATALOGS, isRunning, RUNS, subjectKey, TARGETS } from "./records.js";
import { repositoryOf } from "./repositories.js";
import { failedRun } from "./run-plan.js";
import { writeRun } from "./run-writes.js";
import { wantedSubjects } from "./scheduled-subjects.js";
import { claimTarget, otherMakers } from "./shared-targets.js";
import { checkSecretsUnused, secretsOf } from "./target-secrets.js";
import { timetableProblem } from "./timetable.js";

const MAX_TARGETS = 16;
const MAX_TARGET_BYTES = 8192;

/** Stores a target, once this manager's node has opened or created the repository of the cluster's state there. @returns warnings @throws StatusError */
export async function putTarget(
  dependencies: StepDependencies,
  { target: asked, isUpdate }: PutTargetRequest,
  cause: Cause | undefined,
): Promise<readonly string[]> {
  const { store, clock, nodeId } = dependencies;
  if (!asked) throw invalidArgument("invalid argument: the target is missing");
  const wantsNoState = asked.clusterSchedule === NO_SCHEDULE;
  const { takesOver = false, ...settings } = { ...asked, ...(wantsNoState && { clusterSchedule: "" }) };
  checkSettings(settings);
  if (takesOver && asked.isReadOnly)
    throw invalidArgument(
      "--take-over cannot be used on a read-only backup target, because it makes this cluster write backups there; leave out either --take-over or --read-only",
    );
  const before = store.view((read) => TARGETS.get(read, asked.name));
  const kept = before && isSamePlace(before, asked) ? before : undefined;
  const wasReadOnly = before?.isReadOnly || store.view(isRehearsal) || undefined;
  const wanted: BackupTarget = {
    ...settings,
    isReadOnly: takesOver ? false : (asked.isReadOnly ?? wasReadOnly),
    isNightly: asked.isNightly ?? before?.isNightly,
    takeOverMs: kept?.takeOverMs,
    knowsMakers: kept ? kept.knowsMakers : true,
  };
  const repository = store.view((read) => checkAgainstCluster(read, wanted, isUpdate, nodeId));
  const looksForOthers = !wanted.isReadOnly && (!kept || kept.isReadOnly || takesOver);
  // Never create a vanished repository again: only the existing one reveals a wrong recovery key.
  const open = { $case: "open", value: { creates: !kept && !wanted.isReadOnly, faultyIds: [] as string[] } } as const;
  const steps = looksForOthers ? ([open, { $case: "list", value: {} }] as const) : [open];
  const { snapshots } = await runSteps(dependencies, { nodeId, volume: "", repository }, steps);
  const others = looksForOthers ? await otherMakers(dependencies, wanted, snapshots) : "";
  const { target, warnings } = claimTarget(wanted, others, takesOver ? Math.ceil(clock.now()) : undefined);
  return store.update((tx) => {
    const isSame = isDeepStrictEqual(checkAgainstCluster(tx, wanted, isUpdate, nodeId), repository);
    if (!isSame || TARGETS.get(tx, target.name) !== before) {
      throw failedPrecondition(`backup target ${target.name} or one of its secrets was changed meanwhile: try again`);
    }
    if (takesOver || others !== "") checkManagers(tx, nodeId, "a target with another cluster's backups");
    for (const { kind } of [TARGETS, RUNS, BACKUPS]) addExtension(tx, kind);
    if (!kept) forgetRecords(tx, target.name);
    const ofDefault = storeTarget(tx, target, { isNightly: asked.isNightly, wantsNoState });
    return [...warnings, ...ofDefault, ...(kept ? [] : placeWarnings(tx, target)), ...scheduleWarnings(tx, target)];
  }, cause);
}

/** @throws StatusError (INVALID_ARGUMENT) */
function checkSettings(target: BackupTarget): void {
  const { name, repository, passwordSecret, clusterSchedule: schedule, timeZone, clusterKeep } = target;
  if (BackupTarget.encode(target).finish().length > MAX_TARGET_BYTES) {
    throw invalidArgument(`the settings of a backup target take at most ${MAX_TARGET_BYTES} bytes`);
  }
  if (!TARGET_NAME.test(name)) {
    throw invalidArgument(
      `invalid name ${JSON.stringify(name)}: a backup target's name has up to 63 letters, digits and "_.-", and begins with a letter or digit`,
    );
  }
  if (passwordSecret === "")
    throw invalidArgument(
      "a backup target needs a password secret, which holds the recovery key that encrypts the backups; name the secret with --password-secret",
    );
  const problem = timetableProblem({ schedule, timeZone });
  if (problem) throw invalidArgument(problem.reason);
  orInvalid(BackupSettingError, () => checkLocation(repository));
  if (clusterKeep !== "")
    orInvalid(BackupSettingError, () => parseKeep(clusterKeep), "the retention of the cluster's state: ");
}

/** @returns the repository of the cluster's state @throws StatusError */
function checkAgainstCluster(read: StoreReader, target: BackupTarget, isUpdate: boolean, selfId: string): Repository {
  const { name } = target;
  const before = TARGETS.get(read, name);
  if (isUpdate && !before) throw notFound(`no such backup target: ${name}`);
  if (!isUpdate && before) throw alreadyExists(`backup target ${name} already exists`);
  const others = TARGETS.all(read).filter((one) => one !== before);
  if (others.length >= MAX_TARGETS) throw resourceExhausted(`a cluster has at most ${MAX_TARGETS} backup targets`);
  const twin = others.find((other) => isSamePlace(other, target));
  if (twin) throw alreadyExists(`backup target ${twin.name} already has this repository`);
  checkManagers(read, selfId, "a backup target");
  checkAccess(read, target, selfId);
  const node = read.get("node", selfId);
  const problem = node && backupNodeProblem(node);
  if (problem) throw failedPrecondition(problem);
  if (before && (target.isReadOnly || !isSamePlace(before, target))) checkIdle(read, name, "");
  checkKeysStayHere([...others, target]);
  checkSecretsUnused(read, target);
  return repositoryOf(read, target, "");
}

function checkAccess(read: StoreReader, { name, isReadOnly, clusterSchedule }: BackupTarget, selfId: string): void {
  if (!isReadOnly && isRehearsal(read)) throw failedPrecondition("the targets of a rehearsal stay read-only");
  if (!isReadOnly) return;
  checkManagers(read, selfId, "a read-only backup target");
  if (clusterSchedule === "") return;
  throw failedPrecondition(
    `backup target ${name} cannot be read-only and have a schedule; remove the schedule with --cluster-schedule ""`,
  );
}

/** Refuses a recovery key that is also another secret of a target, because those are sent to nodes. */
function checkKeysStayHere(targets: readonly BackupTarget[]): void {
  const sent = targets.flatMap((target) => secretsOf({ ...target, passwordSecret: "" })).map(nameKey);
  const key = targets.map(({ passwordSecret }) => passwordSecret).find((name) => sent.includes(nameKey(name)));
  if (key === undefined) return;
  throw invalidArgument(
    `secret ${key} cannot be both a recovery key and a target's environment or file; ` +
      "nodes receive the environment and the files, but must not get the recovery key; use a separate secret for the recovery key",
  );
}

function checkIdle(read: StoreReader, name: string, otherwise: string): void {
  const run = RUNS.all(read).find((one) => one.target === name && isRunning(one));
  if (run)
    throw failedPrecondition(
      `${subjectText(run)} is being backed up to ${name}; wait for the backup to finish${otherwise}`,
    );
}

function isSamePlace(a: BackupTarget, b: BackupTarget): boolean {
  const [one, other] = [a, b].map(({ repository }) => repositoryLocation(repository, "").replace(/^local:/, ""));
  return one === other;
}

function placeWarnings(read: StoreReader, { name, repository }: BackupTarget): readonly string[] {
  const warnings: string[] = [];
  if (checkLocation(repository) === "local") {
    warnings.push(
      `${repository} must be the same shared folder on all nodes; a backup on a node's own disk is lost with that node`,
    );
  }
  const open = wantedSubjects(read).filter(({ target }) => target === "");
  if (open.length > 0) {
    const more = open.length > 1 ? ` and ${open.length - 1} more` : "";
    warnings.push(
      `volume ${open[0]!.volume}${more} cannot be backed up, because with ${name} there are several targets; ` +
        `choose a target with the label ${BACKUP_LABEL.target}`,
    );
  }
  return warnings;
}

function scheduleWarnings(read: StoreReader, { name, isReadOnly }: BackupTarget): readonly string[] {
  const [first, ...rest] = isReadOnly ? wantedSubjects(read).filter(({ target }) => target === name) : [];
  const more = rest.length > 0 ? ` and ${rest.length} more` : "";
  return first ? [`volume ${first.volume}${more} will not be backed up; ${readOnlyProblem(read, name)}`] : [];
}

/** @throws StatusError */
export function removeTarget(tx: Transaction, { name, force }: RemoveTargetRequest, nowMs: number): void {
  if (!TARGETS.get(tx, name)) throw notFound(`no such backup target: ${name}`);
  if (!force) {
    checkIdle(tx, name, ", or use --force");
    const naming = [...volumePolicies(tx)].find(([, { policy }]) => policy?.target === name)?.[0];
    const subject = wantedSubjects(tx).find((one) => one.target === name && one.volume !== "");
    const volume = naming ?? subject?.volume;
    const remedy =
      !naming && subject?.isNightly
        ? 'move the nightly backups with "tsctl backup-target update --nightly OTHER-TARGET"'
        : "change the volume's backup labels";
    if (volume)
      throw failedPrecondition(
        `cannot remove the backup target, because volume ${volume} is backed up to ${name}; ${remedy}, or use --force`,
      );
  }
  for (const run of RUNS.all(tx).filter((one) => one.target === name && isRunning(one))) {
    writeRun(tx, failedRun(run, `backup target ${name} was removed`, nowMs));
  }
  forgetRecords(tx, name);
  TARGETS.remove(tx, name);
}

function forgetRecords(tx: RecordWriter, name: string): void {
  for (const record of BACKUPS.all(tx)) if (record.target === name) BACKUPS.remove(tx, subjectKey(record));
  CATALOGS.remove(tx, name);
}
