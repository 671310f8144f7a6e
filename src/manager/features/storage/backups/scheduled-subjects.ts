/** Lists the subjects of scheduled backups: volumes with a schedule of their own or the nightly one, and the cluster's state. It only reads. */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { VolumeCopy_Kind as CopyKind } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import type { BackupSubject } from "../../../../model/backups/health.js";
import { BACKUP_LABEL } from "../../../../model/backups/labels.js";
import { tooLargeText } from "../../../../model/backups/nightly.js";
import { writeHold } from "../../../../model/status/refusal.js";
import type { StoreReader } from "../../../../store/tables.js";
import { isRehearsal } from "../../../state-restore.js";
import { PINS } from "../volumes/records.js";
import { doubtReason, undecidedReason } from "../volumes/wait-reasons.js";
import { nightlyPolicies } from "./nightly-policies.js";
import { backupAgentProblem } from "./node-steps.js";
import { chosenTarget, readOnlyProblem, type VolumePolicy, volumePolicies } from "./policies.js";
import { recordOf, TARGETS } from "./records.js";
import { type Timetable, timetableProblem } from "./timetable.js";

export interface WantedSubject extends BackupSubject, Timetable {
  /** Why no scheduled backup can be made; empty when it can. */
  readonly problem: string;
  /** Undefined for the cluster's own state. */
  readonly labels: VolumePolicy | undefined;
  /** Set for a volume whose schedule is the nightly default. */
  readonly isNightly?: boolean;
  /** Set for such a volume that has no label at all. */
  readonly hasSizeLimit?: boolean;
  /** Set when its size is the problem. */
  readonly isTooLarge?: boolean;
}

/** Lists all that has a schedule, or labels that cannot be read. A rehearsal follows no schedules. */
export function wantedSubjects(read: StoreReader, services?: readonly Service[]): readonly WantedSubject[] {
  if (isRehearsal(read)) return [];
  const labelled = volumePolicies(read, services);
  const volumes = [...labelled].flatMap(([volume, labels]) =>
    labels.policy?.schedule === "" ? [] : volumeSubject(volume, labels, read),
  );
  const nightly = [...nightlyPolicies(read, labelled)].map(([volume, labels]) => {
    const subject = { ...volumeSubject(volume, labels, read), isNightly: true, hasSizeLimit: !labelled.has(volume) };
    const { oversizeBytes } = recordOf(read, subject);
    return subject.hasSizeLimit && oversizeBytes
      ? { ...subject, problem: tooLargeText(oversizeBytes), isTooLarge: true }
      : subject;
  });
  return [...stateSubjects(read), ...volumes, ...nightly];
}

/** Lists the scheduled backups of the cluster's state. The targets of a rehearsal have none. */
export function stateSubjects(read: StoreReader): readonly WantedSubject[] {
  return TARGETS.all(read).flatMap(({ name: target, clusterSchedule: schedule, timeZone }) =>
    schedule === "" ? [] : { volume: "", target, schedule, timeZone, problem: "", labels: undefined },
  );
}

function volumeSubject(volume: string, labels: VolumePolicy, read: StoreReader): WantedSubject {
  const { schedule = "", timeZone = "" } = labels.policy ?? {};
  const named = labels.labels[BACKUP_LABEL.target]?.trim() ?? "";
  const { target, problem: ofTarget } = chosenTarget(read, named);
  const choice = named === "" && TARGETS.all(read).length > 1 ? ` with the label ${BACKUP_LABEL.target}` : "";
  const ofTimes = timetableProblem({ schedule, timeZone });
  const pin = PINS.get(read, volume);
  const holder = read.get("node", pin?.nodeId ?? "");
  const isUndecided = pin?.nodeId === "" && !pin.isReleased && pin.copies.some(({ kind }) => kind === CopyKind.LOCAL);
  const problem =
    labels.problem ||
    (ofTimes && `label ${BACKUP_LABEL[ofTimes.setting]}: ${ofTimes.reason}`) ||
    (ofTarget && ofTarget + choice) ||
    readOnlyProblem(read, target) ||
    (holder && backupAgentProblem(holder)) ||
    doubtReason(pin, read) ||
    (isUndecided ? writeHold(undecidedReason(pin)) : "");
  return { volume, target, schedule: ofTimes ? "" : schedule, timeZone, problem, labels };
}

/** Whether there is anything to back up. A volume has nothing until a task has run on it. */
export function hasData(read: StoreReader, { volume }: BackupSubject): boolean {
  const pin = PINS.get(read, volume);
  return volume === "" || Boolean(pin?.nodeId && pin.hasData);
}
