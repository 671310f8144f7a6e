/** Derives the event of a service from its change. The module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { FieldChange } from "../../api/generated/tswarm/v1/history.js";
import { changedFacts, serviceFacts } from "../../model/history/event-attributes.js";
import { specChanges } from "../../model/history/spec-changes.js";
import { asWritten } from "../../model/images/service-images.js";
import { taskLabel } from "../../model/labels/task-label.js";
import { isScheduled } from "../../model/schedules/labels.js";
import { stepValues } from "../../model/secrets/hidden-values.js";
import {
  notesText,
  quoteOf,
  readUpdate,
  requestText,
  type UpdateReport,
  writeUpdate,
} from "../../model/status/update-report.js";
import { causeClauses } from "../../model/status/update-wording.js";
import { NO_PASSING_TASK } from "../../model/updates/awaited-checks.js";
import { containerOf } from "../../model/workload.js";
import type { NewEvent } from "../../store/cause.js";
import type { StoreEvent } from "../../store/change.js";
import type { StoreReader } from "../../store/tables.js";
import { taskError, taskText } from "./task-events.js";
import { changesText, clippedChanges, scrubbed } from "./wording.js";

const FAILED_STATES: readonly (UpdateState | undefined)[] = [
  UpdateState.PAUSED,
  UpdateState.ROLLBACK_STARTED,
  UpdateState.ROLLBACK_PAUSED,
];

const FAILURES: Partial<Record<UpdateReport["kind"], readonly [subject: string, outcome: string]>> = {
  paused: ["update", "was paused"],
  "rolled-back": ["update", "is being rolled back"],
  "rollback-paused": ["rollback", "was paused"],
};

/** Lists the changed fields of a service, with the names of its networks. */
export function serviceChanges(
  { spec: before }: Pick<Service, "spec">,
  { spec: after }: Pick<Service, "spec">,
  read: StoreReader,
): readonly FieldChange[] {
  const networkName = (id: string) => read.get("network", id)?.spec?.annotations?.name ?? id;
  return after && after !== before ? clippedChanges(specChanges(before, after, networkName)) : [];
}

/** Returns "rollback to revision 3" or the like when the change is a rollback, and else nothing. */
export function rollbackNote(before: Service, { updateStatus }: Service): string {
  if (updateStatus === before.updateStatus || updateStatus?.state !== UpdateState.ROLLBACK_STARTED) return "";
  const { kind, request } = readUpdate(updateStatus);
  if (request) return requestText(request);
  return kind === "rolled-back" ? "automatic rollback" : "";
}

/** The fields of a new service are in its first revision, so its event has only the image. */
export function serviceCreation(service: Service): NewEvent {
  const image = service.spec && containerOf(asWritten(service.spec).task)?.image;
  return event(service, "create", image ? ` created with image ${image}` : " created");
}

export function serviceRemoval(service: Service): NewEvent {
  return event(service, "remove", " removed");
}

/** Returns a warning event for each text that `compare` has about a changed specification. */
export function serviceOpenings(
  changes: readonly StoreEvent[],
  compare: (before: ServiceSpec, after: ServiceSpec) => readonly string[],
): readonly NewEvent[] {
  return changes.flatMap((change) => {
    if (change.kind !== "service") return [];
    const { object, previous } = change;
    if (!object.spec || !previous?.spec || object.spec === previous.spec) return [];
    return compare(previous.spec, object.spec).map((text) => ({
      ...event(object, "open", `: ${text}`),
      warning: true,
    }));
  });
}

export function serviceRebalance(service: Service, moves: number): NewEvent {
  return event(service, "rebalance", ` is being rebalanced: ${moves} of its tasks will move`);
}

/** @returns undefined for a change that only the cluster itself needs to know */
export function serviceUpdate(
  before: Service,
  service: Service,
  { changes, isRequested }: { readonly changes: readonly FieldChange[]; readonly isRequested: boolean },
  read: StoreReader,
): NewEvent | undefined {
  // The leader clears the state when the pre-start steps have passed, and the update then begins.
  const isCleared = !isRequested && service.updateStatus === undefined;
  const isNewState = service.updateStatus?.state !== before.updateStatus?.state && !isCleared;
  // The runs of a schedule are in their own list.
  const isNewRun =
    service.jobStatus?.jobIteration?.index !== before.jobStatus?.jobIteration?.index &&
    (isRequested || !isScheduled(service));
  if (changes.length === 0 && !isNewState && !isNewRun) return undefined;
  const note = rollbackNote(before, service);
  // The undo of a deployment may still pause.
  const isUndo = note !== "" && readUpdate(service.updateStatus).request?.kind === "deployment";
  const isProgress = !isRequested && isNewState;
  let text = ` updated${changesText(changes) || " without changes"}`;
  if (isProgress) text = `: ${statusText(before, service, read)}`;
  else if (isUndo)
    text = ` ${note.replace("rollback", "is being rolled back")}${changesText(changes, "; the rollback changes ")}`;
  else if (note !== "") text = ` ${note.replace("rollback", "rolled back")}${changesText(changes)}`;
  else if (isNewRun && changes.length === 0) text = " runs again";
  const { attributes, ...plain } = event(service, "update", text);
  const facts = changedFacts(serviceFacts(shown(before)), serviceFacts(shown(service)));
  const warning = isProgress && FAILED_STATES.includes(service.updateStatus?.state);
  const message = (warning && failureText(before, service, read)) || plain.message;
  return { ...plain, message, attributes: { ...attributes, ...facts }, changes, warning };
}

function shown(service: Service): Service {
  return { ...service, spec: service.spec && asWritten(service.spec) };
}

/**
 * Says that an update has failed, why, and what follows; undefined if the status has no known cause.
 * @param before has the specification that was tried
 */
function failureText({ spec }: Service, { updateStatus }: Service, read: StoreReader): string | undefined {
  const report = readUpdate(updateStatus);
  const { cause, obstacle } = report;
  const failure = FAILURES[report.kind];
  if (!failure || !cause || cause.kind === "other") return undefined;
  const name = spec?.annotations?.name ?? "";
  const findTask = (id: string) => {
    const task = read.get("task", id);
    return task && { place: taskText(task, read), reason: taskError(task, read).replace(`${taskLabel(task)}: `, "") };
  };
  const clauses = causeClauses(cause, findTask, (text) => scrubbed(text, spec?.task, name, read, stepValues(spec)));
  const notes =
    obstacle?.kind === "cannot-run" && obstacle.text === NO_PASSING_TASK
      ? `; there is no automatic rollback, because the new version may be migrating its data; to see what to do, run "tsctl why ${name}"`
      : notesText(report);
  const job = cause.logsOf ?? cause.blocker?.job;
  const hint = job ? `; to see the step's log, run "tsctl service logs ${job}"` : "";
  return `the ${failure[0]} of service "${name}" ${failure[1]}; ${clauses.join("; ")}${notes}${hint}`;
}

/** Returns the status of an update, with a task's name and error in place of its id. @param before has the specification that was tried */
function statusText(before: Service, { updateStatus }: Service, read: StoreReader): string {
  if (updateStatus?.state === UpdateState.UPDATING) return "update started";
  const report = readUpdate(updateStatus);
  const { spec } = before;
  return writeUpdate(report, {
    quote: (text) => scrubbed(text, spec?.task, spec?.annotations?.name ?? "", read, stepValues(spec)),
    taskId(id) {
      const task = read.get("task", id);
      if (!task) return id;
      // An update that made no progress quotes the task's error itself.
      const error = quoteOf(report) === task.status?.err ? "" : taskError(task, read);
      return `${taskText(task, read)}${error && ` (${error})`}`;
    },
  });
}

function event({ id, spec }: Service, action: string, text: string): NewEvent {
  const name = spec?.annotations?.name ?? "";
  return { type: "service", id, action, attributes: { name }, message: `service ${name}${text}`, serviceId: id };
}
