/** Derives the policies of the pinned volumes for which no label sets a schedule. It only reads the store. */
import { BACKUP_LABEL, type Labels, NO_SCHEDULE, parseBackupLabels } from "../../../../model/backups/labels.js";
import { NIGHTLY_SCHEDULE } from "../../../../model/backups/nightly.js";
import type { StoreReader } from "../../../../store/tables.js";
import { PINS } from "../volumes/records.js";
import { nightlyTarget, type VolumePolicy } from "./policies.js";
import { TARGETS } from "./records.js";

type Policies = ReadonlyMap<string, VolumePolicy>;

/** Lists the pinned volumes in use, without those whose labels say that they need no backup. @param labelled the result of volumePolicies */
export function volumesInNeed(read: StoreReader, labelled: Policies): readonly string[] {
  const isOff = (labels: Labels | undefined): boolean => labels?.[BACKUP_LABEL.schedule]?.trim() === NO_SCHEDULE;
  const names = PINS.all(read).flatMap(({ name, nodeId, hasData, serviceIds }) => {
    const users = serviceIds.flatMap((id) => read.get("service", id) ?? []);
    const own = labelled.get(name);
    // A pin also lists the services that no longer mount the volume, so one of them cannot exempt it for the others.
    const isExempt = own ? isOff(own.labels) : users.every(({ spec }) => isOff(spec?.annotations?.labels));
    return nodeId !== "" && hasData && users.length > 0 && !isExempt ? name : [];
  });
  return names.sort();
}

/** Returns the policy of each volume that is backed up each night. Its other labels, such as a dump command, still apply. */
export function nightlyPolicies(read: StoreReader, labelled: Policies): Policies {
  const target = nightlyTarget(read);
  if (!target) return new Map();
  const unlabelled = parseBackupLabels({});
  const entries = volumesInNeed(read, labelled).flatMap((name) => {
    const serviceIds = PINS.get(read, name)!.serviceIds.filter((id) => read.get("service", id));
    const own = labelled.get(name) ?? { labels: {}, policy: unlabelled, problem: "", serviceIds, dumpServiceId: "" };
    const { policy } = own;
    if (policy?.schedule !== "" || TARGETS.get(read, policy.target)?.isReadOnly) return [];
    const nightly = { ...policy, schedule: NIGHTLY_SCHEDULE, timeZone: policy.timeZone || target.timeZone };
    return [[name, { ...own, policy: nightly }] as const];
  });
  return new Map(entries);
}
