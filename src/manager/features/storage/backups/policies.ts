/** Merges the backup labels of all services that mount a volume into its policy. It only reads the store. */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { BackupTarget } from "../../../../api/generated/tswarm/v1/backups.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import {
  BACKUP_LABEL,
  type BackupPolicy,
  backupLabelsOf,
  effectiveLabels,
  hasBackupLabels,
  type Labels,
  parseBackupLabels,
  usesBackupLabels,
} from "../../../../model/backups/labels.js";
import { BackupSettingError } from "../../../../model/backups/setting-error.js";
import { isRemoteOrPerNode } from "../../../../model/volumes/joined-volumes.js";
import { type VolumeUse, volumeBinding } from "../../../../model/volumes/volume-use.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import { PINS } from "../volumes/records.js";
import { slotsOf } from "../volumes/volume-users.js";
import { TARGETS } from "./records.js";

export interface VolumePolicy {
  /** The labels as they are written. */
  readonly labels: Labels;
  /** Undefined when the labels cannot be read, or contradict each other. */
  readonly policy: BackupPolicy | undefined;
  /** Why they cannot be followed, whatever the targets are; empty when they can. */
  readonly problem: string;
  /** The services whose labels these are. */
  readonly serviceIds: readonly string[];
  /** The service in whose task the dump command runs. */
  readonly dumpServiceId: string;
}

interface LabelledUse {
  readonly service: Service;
  readonly use: VolumeUse;
}

/** Says why a service's volume has no single copy to back up; undefined when it has one. */
export function whyNotCovered(use: VolumeUse, service: Service, read: StoreReader): string | undefined {
  const pin = PINS.get(read, use.name);
  if (use.kind === "remote") return "is remote";
  if (isRemoteOrPerNode(pin)) return "is remote or per-node";
  const binding = volumeBinding(use, service.spec);
  const follows = binding === "shared" && pin?.nodeId && !pin.spreadServices.includes(serviceName(service));
  return binding === "pinned" || follows ? undefined : "has a copy on each node";
}

/** Returns the policy of each volume that has labels. */
export function volumePolicies(
  read: StoreReader,
  services: readonly Service[] = read.all("service"),
): ReadonlyMap<string, VolumePolicy> {
  const users = new Map<string, LabelledUse[]>();
  for (const service of services) {
    if (!usesBackupLabels(service.spec)) continue;
    const isForAll = hasBackupLabels(service.spec?.annotations?.labels);
    for (const { uses } of slotsOf(service, read)) {
      // A service's labels skip a cache beside its data. If they cover nothing any more, as after scaling up, that must show.
      const covered = uses.filter((use) => whyNotCovered(use, service, read) === undefined);
      const wasPinned = (use: VolumeUse) => volumeBinding(use, service.spec) === "shared";
      for (const use of uses) {
        const isMeant = isForAll && (covered.length === 0 || covered.includes(use) || wasPinned(use));
        if (isMeant || hasBackupLabels(use.labels)) getOrAdd(users, use.name, () => []).push({ service, use });
      }
    }
  }
  return new Map([...users].map(([name, uses]) => [name, policyOf(name, uses, read)]));
}

function policyOf(name: string, all: readonly LabelledUse[], read: StoreReader): VolumePolicy {
  const covering = all.filter(({ use, service }) => whyNotCovered(use, service, read) === undefined);
  // A Compose file gives a volume's labels to all of its mounts. A dump then runs where the data is written.
  const users = [...(covering.length > 0 ? covering : all)].sort(
    (a, b) =>
      Number(b.use.isWritable) - Number(a.use.isWritable) ||
      serviceName(a.service).localeCompare(serviceName(b.service)),
  );
  const ofMounts = merged(users, ({ use }) => use.labels);
  const ofServices = merged(users, ({ service }) =>
    effectiveLabels(service.spec?.annotations?.labels ?? {}, ofMounts.labels),
  );
  const { labels } = ofServices;
  const dumper =
    users.find(({ use }) => BACKUP_LABEL.dump in use.labels) ??
    users.find(({ service }) => service.spec?.annotations?.labels[BACKUP_LABEL.dump] !== undefined);
  const serviceIds = [...new Set(users.map(({ service }) => service.id))];
  const found = { labels, serviceIds, dumpServiceId: dumper?.service.id ?? "" };
  const conflict = ofMounts.conflict ?? ofServices.conflict;
  if (conflict !== undefined) return { ...found, policy: undefined, problem: conflict };
  try {
    const { use, service } = users[0]!;
    const why = whyNotCovered(use, service, read);
    const problem = why
      ? `volume ${name} of service ${serviceName(service)} ${why}, and only pinned volumes are backed up`
      : "";
    return { ...found, policy: parseBackupLabels(labels), problem };
  } catch (error) {
    if (!(error instanceof BackupSettingError)) throw error;
    return { ...found, policy: undefined, problem: error.message };
  }
}

function merged(
  users: readonly LabelledUse[],
  labelsOf: (user: LabelledUse) => Labels,
): { readonly labels: Labels; readonly conflict: string | undefined } {
  const labels: Record<string, string> = {};
  let conflict: string | undefined;
  for (const user of users) {
    for (const [key, value] of Object.entries(backupLabelsOf(labelsOf(user)))) {
      labels[key] ??= value;
      if (labels[key] === value) continue;
      const names = [users.find((one) => key in labelsOf(one))!, user].map(({ service }) => serviceName(service));
      conflict ??=
        `label ${key} has different values in ${[...new Set(names)].join(" and ")}; ` +
        `use the same value everywhere for volume ${user.use.name}`;
    }
  }
  return { labels, conflict };
}

/** Returns the target that backs up the volumes without a schedule. */
export function nightlyTarget(read: StoreReader): BackupTarget | undefined {
  return TARGETS.all(read).find(({ isNightly, isReadOnly }) => isNightly && !isReadOnly);
}

/** Returns the name of the target that is meant, and why it cannot be used. @param named empty for the nightly one, the only writable one, or the only one */
export function chosenTarget(read: StoreReader, named: string): { readonly target: string; readonly problem: string } {
  if (named !== "") {
    const problem = `backup target ${named} does not exist; create it with "tsctl backup-target create ${named}"`;
    return { target: named, problem: TARGETS.get(read, named) ? "" : problem };
  }
  const nightly = nightlyTarget(read);
  if (nightly) return { target: nightly.name, problem: "" };
  const writable = TARGETS.all(read).filter(({ isReadOnly }) => !isReadOnly);
  const names = (writable.length > 0 ? writable : TARGETS.all(read)).map(({ name }) => name);
  if (names.length === 1) return { target: names[0]!, problem: "" };
  if (names.length === 0) {
    return {
      target: "",
      problem: 'there is no backup target; to learn how to create one, run "tsctl backup-target create --help"',
    };
  }
  return { target: "", problem: `there are several backup targets; choose one of ${names.sort().join(", ")}` };
}

/** Says why no schedule can use a target; empty when it is writable. */
export function readOnlyProblem(read: StoreReader, name: string): string {
  if (!TARGETS.get(read, name)?.isReadOnly) return "";
  return `backup target ${name} is read-only; remove the schedule, or use a writable target`;
}
