/** Derives the events of backups from the changes of targets and runs. The module is pure. */
import {
  type BackupRecord,
  type BackupRun,
  type BackupTarget,
  BackupRun_Phase as Phase,
} from "../../../../api/generated/tswarm/v1/backups.js";
import { utcText } from "../../../../api/time.js";
import { type BackupSubject, damageText, subjectText } from "../../../../model/backups/health.js";
import { Fields } from "../../../../model/history/field-changes.js";
import type { NewEvent } from "../../../../store/cause.js";
import { changesText, clipped, clippedChanges } from "../../../events/wording.js";

/** @param target undefined when it was removed */
export function targetEvent(before: BackupTarget | undefined, target: BackupTarget | undefined): NewEvent {
  const { name } = (target ?? before)!;
  const event = (action: string, done: string): NewEvent => ({
    type: "backup-target",
    id: name,
    action,
    attributes: { name },
    message: `backup target ${name} ${done}`,
  });
  if (!target) return event("remove", "removed");
  const changes = clippedChanges(fieldsOf(target).since(before && fieldsOf(before)));
  return { ...(before ? event("update", `updated${changesText(changes)}`) : event("create", "created")), changes };
}

function fieldsOf(target: BackupTarget): Fields {
  const fields = new Fields();
  fields.set("repository", target.repository);
  fields.set("password-secret", target.passwordSecret);
  fields.set("env-secret", target.environmentSecret);
  fields.setEach("file-secret", target.fileSecrets);
  fields.hideEach("option", target.options);
  fields.set("cluster-schedule", target.clusterSchedule);
  fields.set("time-zone", target.timeZone);
  fields.set("cluster-keep", target.clusterKeep);
  fields.set("read-only", target.isReadOnly ? "true" : "");
  fields.set("take-over", target.takeOverMs ? utcText(target.takeOverMs) : "");
  return fields;
}

/**
 * Returns the event of a run that ends, or that somebody starts.
 * @param serviceId a service that uses the volume
 */
export function runEvent(before: BackupRun | undefined, run: BackupRun, serviceId: string): NewEvent | undefined {
  const { target, phase, nodeId, error } = run;
  const event = (state: string, text: string, warning = false): NewEvent => ({
    ...backupEvent(run, state, error),
    message: `${subjectText(run)} ${text}`,
    serviceId,
    nodeId,
    warning,
  });
  if (phase === before?.phase) return undefined;
  // Every change would have a second event, so only what needs attention is recorded.
  if (run.changeAttempt && (run.isCanceled || (error === "" && run.warnings.length === 0))) return undefined;
  if (phase === Phase.FAILED) return event("failed", `was not backed up to ${target}: ${error}`, !run.isCanceled);
  if (phase !== Phase.DONE)
    return before || run.attempt > 0 ? undefined : event("started", `is being backed up to ${target}`);
  const leftover = error && `, but old backups were not removed: ${clipped(error)}`;
  const remarks = run.warnings.map((line) => `; ${clipped(line)}`).join("");
  return event("completed", `was backed up to ${target}${leftover}${remarks}`, leftover + remarks !== "");
}

/** Returns the event of a check that has found damage, where the one before found none. */
export function damageEvent(before: BackupRecord | undefined, record: BackupRecord): NewEvent | undefined {
  const { target, checks } = record;
  if (!checks?.damage || before?.checks?.damage) return undefined;
  const message = `backups of ${subjectText(record)} on ${target} are damaged: ${clipped(damageText(checks.damage))}`;
  return { ...backupEvent(record, "damaged"), warning: true, message };
}

function backupEvent({ volume, target }: BackupSubject, state: string, error = "") {
  const attributes = { name: volume || target, "state.new": state, target, ...(error && { error }) };
  return { type: volume === "" ? "backup-target" : "volume", id: volume || target, action: "backup", attributes };
}
