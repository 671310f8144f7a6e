/** Checks the labels of backups in a service's specification. Only labels that change can be refused. */

import { isDeepStrictEqual } from "node:util";
import { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { type Mount, Mount_Type as MountType } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import {
  BACKUP_LABEL,
  backupLabelsOf,
  hasBackupLabels,
  type Labels,
  mountBackupLabels,
  NO_SCHEDULE,
  parseBackupLabels,
  usesBackupLabels,
} from "../../../../model/backups/labels.js";
import { BackupSettingError } from "../../../../model/backups/setting-error.js";
import { nodeMatches } from "../../../../model/constraint.js";
import { IMAGE_VOLUME_DRIVER } from "../../../../model/labels/spec-labels.js";
import { isSameTask } from "../../../../model/task-meaning.js";
import { keepsDatabase, replicaOf } from "../../../../model/volumes/replica-volumes.js";
import {
  hostPathOf,
  isPinnedDirectory,
  PIN_LABEL,
  pinnedTargets,
} from "../../../../model/volumes/volume-directories.js";
import { tasksAtOnce, type VolumeUse, volumeUses } from "../../../../model/volumes/volume-use.js";
import { readWorkload } from "../../../../model/workload.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { orInvalid } from "../../../calls/refusals.js";
import type { ServiceWrite } from "../../../control/hooks.js";
import { readConstraints } from "../../../scheduler/requirements.js";
import type { Survey } from "../volumes/node-survey.js";
import { replicaUser } from "../volumes/own-volumes.js";
import { PINS } from "../volumes/records.js";
import { volumeNamesOf } from "../volumes/volume-users.js";
import { loadWarnings } from "./dump-loader.js";
import { backupAgentProblem } from "./node-steps.js";
import { chosenTarget, type VolumePolicy, volumePolicies, whyNotCovered } from "./policies.js";
import { wantedSubjects } from "./scheduled-subjects.js";
import { timetableProblem } from "./timetable.js";

const MAX_WARNINGS = 5;
/** The sources of bind mounts that are sockets, devices or views of the kernel. */
const NO_DATA = /^\/(?:dev|proc|sys|run|var\/run)(?:\/|$)|\.sock$|^\/etc\/(?:localtime|timezone)$/;

/** @throws StatusError */
export function checkBackupLabels({ serviceId, spec, stored }: ServiceWrite, read: StoreReader): void {
  if (!usesBackupLabels(spec)) return;
  const service = { ...Service.fromPartial({ id: serviceId }), spec };
  const dumped = dumpedVolumes(read, service);
  // A new mount can cause this as well as a new label. A change of the replicas must not be refused.
  const isChanged =
    !isSameTask(spec.task, stored?.spec?.task) || !isDeepStrictEqual(labelsOf(spec), labelsOf(stored?.spec));
  if (isChanged && dumped.length > Math.max(1, stored ? dumpedVolumes(read, stored).length : 0)) {
    throw invalidArgument(
      `label ${BACKUP_LABEL.dump}: one dump cannot back up the volumes ${dumped.join(" and ")}; ` +
        "put the label on the mount of the volume that the command dumps",
    );
  }
  const labels = labelsOf(spec);
  if (isDeepStrictEqual(labels, labelsOf(stored?.spec))) return;
  checkValues(labels.ofService, "");
  for (const [target, own] of Object.entries(labels.ofMounts)) checkValues(own, `the mount at ${target}: `);
  checkCoverage(read, service);
}

export function labelsOf(spec: ServiceSpec | undefined): {
  ofService: Labels;
  ofMounts: Readonly<Record<string, Labels>>;
} {
  return { ofService: backupLabelsOf(spec?.annotations?.labels), ofMounts: mountBackupLabels(spec?.task) };
}

function checkValues(labels: Labels, where: string): void {
  const problem = timetableProblem(orInvalid(BackupSettingError, () => parseBackupLabels(labels), where));
  if (problem) throw invalidArgument(`${where}label ${BACKUP_LABEL[problem.setting]}: ${problem.reason}`);
}

function checkCoverage(read: StoreReader, service: Service): void {
  const { spec } = service;
  const only = "and only named volumes that are pinned to a node are backed up";
  const uses = volumeUses(replicaUser(read, service, 1));
  const labelled = uses.filter((use) => hasBackupLabels(use.labels));
  const mounts = readWorkload(spec?.task).settings.mounts.filter(({ volumeOptions }) =>
    hasBackupLabels(volumeOptions?.labels),
  );
  if (mounts.length > labelled.length) {
    throw invalidArgument(
      `a volume with backup labels is anonymous, or has a different name on each node or task; only named volumes that are pinned to a node are backed up; give the volume a fixed name, or remove its backup labels`,
    );
  }
  const covered = uses.filter((use) => whyNotCovered(use, service, read) === undefined);
  const ofService = backupLabelsOf(spec?.annotations?.labels);
  // The exemption also holds for data that the leader pins later.
  const onlyExempts = isDeepStrictEqual(ofService, { [BACKUP_LABEL.schedule]: NO_SCHEDULE });
  // A database gets its volume with its first task.
  const getsVolume = keepsDatabase(replicaOf(spec)) && tasksAtOnce(spec) !== undefined;
  const coversNothing = hasBackupLabels(ofService) && !onlyExempts && !getsVolume && covered.length === 0;
  const uncovered = (coversNothing ? uses : labelled).find((use) => !covered.includes(use));
  if (uncovered) throw invalidArgument(`volume ${uncovered.name} ${whyNotCovered(uncovered, service, read)}, ${only}`);
  if (coversNothing) {
    const binds = writableMounts(spec).filter((mount) => hostPathOf(mount) !== undefined);
    const advice = binds.length > 0 ? `; ${pinAdvice(binds)}` : "";
    throw invalidArgument(`label ${Object.keys(ofService)[0]}: the service has no volume of its own, ${only}${advice}`);
  }
  for (const { policy, problem } of volumePolicies(read, [service]).values())
    if (!policy) throw invalidArgument(problem);
}

/** Lists the volumes of a task that the service's dump stands for. Their files are not backed up. */
function dumpedVolumes(read: StoreReader, service: Service): readonly string[] {
  const { spec } = service;
  if (spec?.annotations?.labels[BACKUP_LABEL.dump] === undefined) return [];
  const isExempt = ({ labels }: VolumeUse) =>
    BACKUP_LABEL.dump in labels || BACKUP_LABEL.live in labels || labels[BACKUP_LABEL.schedule] === NO_SCHEDULE;
  const uses = volumeUses(replicaUser(read, service, 1)).filter(
    (use) => !isExempt(use) && !whyNotCovered(use, service, read),
  );
  return [...new Set(uses.map(({ name }) => name))];
}

/**
 * Lists why a service's volumes would not be backed up as their labels say.
 * @param service as it would be
 */
export function backupWarnings(read: StoreReader, service: Service, survey: Survey): readonly string[] {
  const names = new Set(volumeNamesOf(service, read));
  if (names.size === 0) return [];
  const services = [...read.all("service").filter(({ id }) => id !== service.id), service];
  const before = volumePolicies(read);
  const policies = volumePolicies(read, services);
  const subjects = new Map(wantedSubjects(read, services).map((subject) => [subject.volume, subject]));
  const warnings = [...names].flatMap((name) => {
    const policy = policies.get(name)?.policy;
    const problem = subjects.get(name)?.problem || (policy?.target ? chosenTarget(read, policy.target).problem : "");
    if (problem) return [`volume ${name} will not be backed up; ${problem}`];
    const risk = policy?.schedule && !PINS.get(read, name)?.nodeId && unfitCandidate(read, service);
    if (risk)
      return [
        `volume ${name} may be created on a node that cannot back it up, unless a constraint excludes that node; ${risk}`,
      ];
    if (before.get(name)?.policy?.schedule && !policy?.schedule && !subjects.has(name))
      return [`volume ${name} will no longer be backed up`];
    const { found } = survey(name);
    const copy = found.get(PINS.get(read, name)?.nodeId ?? "") ?? [...found.values()][0];
    // Warn of labels on the volume itself, which are ignored, unless services have labelled it before.
    const ignored = Object.keys(backupLabelsOf(copy?.labels)).filter(
      (key) => !(key in (policies.get(name)?.labels ?? {})),
    );
    if (ignored.length === 0 || before.has(name)) return [];
    return [
      `the label ${ignored[0]} of the existing volume ${name} has no effect; put the label on the service, or on its mount`,
    ];
  });
  return [
    ...warnings.slice(0, MAX_WARNINGS),
    ...uncoveredMounts(read, service, policies),
    ...loadWarnings(names, before, policies),
  ];
}

function sourceText(mount: Mount): string {
  const path = hostPathOf(mount);
  if (path !== undefined) return `${path} on the host`;
  return mount.source ? `volume ${mount.source}` : "an anonymous volume";
}

/** Names the writable mounts that the backups of a service leave out. A schedule that is off, or the label of a cache, says that this is meant. */
function uncoveredMounts(
  read: StoreReader,
  service: Service,
  policies: ReadonlyMap<string, VolumePolicy>,
): readonly string[] {
  const { spec } = service;
  if (!usesBackupLabels(spec)) return [];
  const uses = volumeUses(replicaUser(read, service, 1));
  const left = writableMounts(spec).filter(({ target, volumeOptions }) => {
    const use = uses.find((one) => one.target === target);
    if (volumeOptions?.labels[BACKUP_LABEL.schedule] === NO_SCHEDULE || use?.kind === "per-node") return false;
    return !use || !policies.has(use.name) || whyNotCovered(use, service, read) || Object.keys(use.options).length > 0;
  });
  if (left.length === 0) return [];
  const binds = left.filter((mount) => hostPathOf(mount) !== undefined && !isPinnedDirectory(mount, spec?.annotations));
  const names = left.map((mount) => `${mount.target} (${sourceText(mount)})`);
  const advice = binds.length > 0 ? `; ${pinAdvice(binds, spec)}` : "";
  return [`the backups do not cover the writable mount${left.length > 1 ? "s" : ""} at ${names.join(", ")}${advice}`];
}

/** Lists the mounts that may hold data. */
function writableMounts(spec: ServiceSpec | undefined): readonly Mount[] {
  return readWorkload(spec?.task).settings.mounts.filter((mount) => {
    const { type, readonly, source, volumeOptions } = mount;
    if (readonly || volumeOptions?.driverConfig?.name === IMAGE_VOLUME_DRIVER) return false;
    return type === MountType.VOLUME || (type === MountType.BIND && !NO_DATA.test(source));
  });
}

function pinAdvice(binds: readonly Mount[], spec?: ServiceSpec): string {
  const targets = [...pinnedTargets(spec?.annotations), ...binds.map(({ target }) => target)];
  return `to pin these host paths so that they can be backed up, add the label ${PIN_LABEL}=${targets.join()}`;
}

/** Returns the problem of a node that a service's constraints allow, and that makes no backups. The scheduler does not avoid it, since it may have the data. */
function unfitCandidate(read: StoreReader, { spec }: Service): string | undefined {
  const constraints = readConstraints(spec?.task?.placement?.constraints ?? []);
  const nodes = read.all("node").filter((node) => node.description && constraints && nodeMatches(constraints, node));
  return nodes.map(backupAgentProblem).find((problem) => problem !== undefined);
}
