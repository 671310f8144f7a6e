/** Warns before a deployment that a volume starts empty although its name has backups. It reads the store and changes nothing. */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { BACKUP_LABEL, NO_LOAD } from "../../../../model/backups/labels.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Survey } from "../volumes/node-survey.js";
import { isOfContainers, planPin } from "../volumes/pin-plan.js";
import { PINS } from "../volumes/records.js";
import { usesOf } from "../volumes/volume-users.js";
import { whyNotCovered } from "./policies.js";
import { hasLatelyStartedEmpty, restorable } from "./restorable.js";

const MAX_WARNINGS = 10;

/** @param service as it would be */
export function emptyVolumeWarnings(
  read: StoreReader,
  service: Service,
  survey: Survey,
  nowMs: number,
): readonly string[] {
  const uses = new Map(usesOf(service, read).map((use) => [use.name, use]));
  const warnings = [...uses].flatMap(([name, use]) => {
    const labels = { ...service.spec?.annotations?.labels, ...use.labels };
    const backup = restorable(
      read,
      name,
      BACKUP_LABEL.dump in labels,
      (labels[BACKUP_LABEL.load] ?? NO_LOAD) !== NO_LOAD,
    );
    const before = PINS.get(read, name);
    if (!backup || before?.operation === "restore" || whyNotCovered(use, service, read)) return [];
    const pin = planPin({ name, pin: before, requesters: [], survey: survey(name), isPatient: false }, read);
    // A restore would replace what a takeover is about to use.
    if ([...survey(name).found.values()].some((copy) => isOfContainers(copy, pin, read))) return [];
    const isNew = pin.nodeId === "" && (pin.isReleased || pin.copies.length === 0);
    if (!isNew && !hasLatelyStartedEmpty(read, pin, nowMs)) return [];
    const starts = !isNew && before?.hasData ? "has started" : "starts";
    return (
      `volume ${name} ${starts} empty, but target ${backup.target} has earlier backups of it; ` +
      `to restore the data, run "${backup.command}"`
    );
  });
  const more = warnings.length - MAX_WARNINGS;
  if (more <= 0) return warnings;
  return [...warnings.slice(0, MAX_WARNINGS), `${more} more empty volumes have backups: see "tsctl backup ls"`];
}
