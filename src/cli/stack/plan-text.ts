/** Describes the plan of a deployment for people and for programs. */
import { isPausedByStep } from "../../model/hooks/pre-start.js";
import { RENAME_ADVICE } from "../../model/network/replaced-networks.js";
import { hasSchedule, isScheduled } from "../../model/schedules/labels.js";
import { APPLY_FLAG } from "../../model/stacks/ignored-by-docker.js";
import {
  FILE_EDITS_LABEL,
  isArchiveSecret,
  PROJECT_FILES_LABEL,
  pathOfArchive,
} from "../../model/stacks/project-files.js";
import { firstFew } from "../../model/text/format.js";
import { keepsPause, resumedText, resumes } from "../../operations/jobs/pause-label.js";
import { handoverText } from "../../rollout/plan/handover-plan.js";
import type { NetworkDrift } from "../../rollout/plan/network-drift.js";
import type { ServicePlan, StackPlan } from "../../rollout/plan/plan.js";
import { type FieldChange, replacesTasks } from "../../rollout/plan/service-change.js";
import { type NewRight, rightsTexts } from "../../stacks/deploy/new-rights.js";
import { visible } from "../render/table.js";

const MAX_PLANNED_NAMES = 8;

export function upToDateText(stack: string, isImagesOnly: boolean, lostSchemaMigration = false): string {
  if (lostSchemaMigration) return `no service of the stack ${stack} changes, so no migration runs`;
  return `nothing to change: ${isImagesOnly ? `the images of the stack ${stack} are` : `the stack ${stack} is`} up to date`;
}

/** Returns a line for each option of a network that the deployment does not change. */
export function driftLines({ drift }: StackPlan): readonly string[] {
  return drift.map(driftText);
}

export function driftText(drift: NetworkDrift): string {
  const { network, option, inCluster, inFile } = drift;
  return `network ${network} is not changed: its setting "${option}" is ${inCluster} in the cluster, but ${inFile} in the Compose file; ${driftRemedy(drift)}`;
}

function driftRemedy({ needsUpgrade, obstacle }: NetworkDrift): string {
  if (needsUpgrade) return "deploy again once the managers run tswarm instead of Docker";
  switch (obstacle?.kind) {
    case "services":
      return `a new network would separate the stack from ${firstFew(obstacle.services, MAX_PLANNED_NAMES)}, which this deployment does not update; deploy all services of the stack, and take other services off the network first`;
    case "subnet":
      return `a new network cannot have the subnet ${obstacle.subnet} beside the old one; change or remove the subnet in the Compose file`;
    case "driver":
      return RENAME_ADVICE;
    default:
      return `to replace the network and the tasks on it, deploy with ${APPLY_FLAG}`;
  }
}

/** Returns a line for each network that the deployment replaces. */
export function replacementLines({ replaced = [] }: StackPlan): readonly string[] {
  return replaced.map(({ name, drift }) => {
    const changes = drift.map(({ option, inFile }) => `"${option}" becomes ${inFile}`).join(" and ");
    return `replace network ${name}, because ${changes}; new tasks cannot reach old ones on it until the deployment ends`;
  });
}

/** Returns lines for the services in which keys for rights take effect. */
export function rightsLines(rights: readonly NewRight[]): readonly string[] {
  const gains = rightsTexts(rights.filter(({ isPrivilege }) => isPrivilege));
  // The only restriction is no-new-privileges.
  const restrictions = rights.filter(({ isPrivilege }) => !isPrivilege);
  return [
    ...gains.map((text) => `the deployment changes what containers may do: ${text}`),
    ...restrictions.map(
      ({ service, key, value }) =>
        `the deployment turns on ${value} for service ${service}, so setuid programs such as sudo will not work there; if the service needs such programs, remove ${value} from ${key}`,
    ),
  ];
}

/** Returns a line for each paused job, which the deployment leaves paused or resumes. */
export function pauseLines({ services }: StackPlan): readonly string[] {
  return services.flatMap(({ name, live, wanted }) => {
    if (keepsPause(live?.spec, wanted.spec))
      return `job ${name} stays paused; to resume it, run "tsctl job resume ${name}"`;
    return resumes(live?.spec, wanted.spec) ? resumedText(name) : [];
  });
}

/** Whether a change starts no task, because the service is a job with a schedule before or after it. */
function startsNoRun({ live, wanted }: ServicePlan): boolean {
  return live ? isScheduled({ ...live, spec: wanted.spec, previousSpec: live.spec }) : hasSchedule(wanted.spec);
}

/** Describes the plan, a line for each object and below it one for each field. @param isPruned whether what is not in the file is removed */
export function planText(plan: StackPlan, isPruned: boolean): string {
  const lines = [
    ...replacementLines(plan),
    ...plan.networks.map(({ annotations }) => `create network ${annotations?.name}`),
    ...(plan.attachable ?? []).map(({ name }) => `update network ${name}: it becomes attachable`),
    ...plan.payloads.flatMap(({ kind, name, fileName, action, earlier }) => {
      if (action === "keep" || isArchiveSecret({ kind, name })) return [];
      if (action === "label") return [`update ${kind} ${name}: its labels`];
      return [`create ${kind} ${name}${earlier.length > 0 ? `: the content of ${fileName} has changed` : ""}`];
    }),
    ...(plan.handovers ?? []).map(handoverText),
    ...plan.services.flatMap(serviceLines),
    ...(isPruned ? plan.orphans.map(({ kind, name }) => `remove ${kind} ${name}`) : []),
  ];
  return lines.map((line) => `${visible(line)}\n`).join("");
}

/** Says in one line what a deployment is about to do to the services; undefined if it changes none. */
export function planSummary({ services, orphans }: StackPlan, isPruned: boolean): string | undefined {
  const having = (action: ServicePlan["action"]): readonly ServicePlan[] =>
    services.filter((one) => one.action === action);
  const isRestarted = (one: ServicePlan): boolean => replacesTasks(one.changes) && !startsNoRun(one);
  const part = (verb: string, names: readonly string[], after = ""): readonly string[] =>
    names.length > 0 ? [`${verb} ${firstFew(names, MAX_PLANNED_NAMES)}${after}`] : [];
  const namesOf = (some: readonly ServicePlan[]): readonly string[] => some.map(({ wanted }) => wanted.name);
  const removed = isPruned ? orphans.flatMap(({ kind, name }) => (kind === "service" ? name : [])) : [];
  const changes = [
    ...part("create", namesOf(having("create"))),
    ...part("update", namesOf(having("update").filter(isRestarted)), " with new tasks"),
    ...part("update", namesOf(having("update").filter((one) => !isRestarted(one))), " in place"),
    ...part("remove", removed),
  ];
  if (changes.length === 0) return undefined;
  return `plan: ${[...changes, ...part("keep", namesOf(having("keep")))].join("; ")}`;
}

function serviceLines(plan: ServicePlan): readonly string[] {
  const { name, live, action, changes } = plan;
  if (action === "keep") return [];
  if (action === "create") return [`create service ${name}${startsNoRun(plan) ? ": it runs on its schedule" : ""}`];
  if (changes.length === 0 && live && isPausedByStep(live)) {
    return [`update service ${name}: its pre-start step is retried`];
  }
  const onTasks = replacesTasks(changes) ? "its tasks are replaced" : "no task is replaced";
  const effect = startsNoRun(plan) ? "no run is started" : onTasks;
  const fields = [...new Set(changes.map((change) => `  ${changeText(change)}`))];
  return [`update service ${name}: ${effect}`, ...(fields.length > 0 ? fields : ["  registry credentials"])];
}

function changeText({ field, before, after }: FieldChange): string {
  const path = pathOfArchive(field);
  if (path !== undefined) return `the files of ${path}`;
  if (field === `container label ${PROJECT_FILES_LABEL}`) return "the mounts of the project's folder";
  if (field === `container label ${FILE_EDITS_LABEL}`) return "mounted files have changed on their node";
  if (before === undefined) return `${field}: ${after} is new`;
  if (after === undefined) return `${field}: ${before} is removed`;
  return before === after ? `${field}: changed` : `${field}: ${before} → ${after}`;
}

/** Returns the plan as one object; its keys are documented. */
export function planJson(plan: StackPlan, isPruned: boolean): Record<string, unknown> {
  const objects = [
    ...plan.networks.map(({ annotations }) => ({ kind: "network", name: annotations?.name, action: "create" })),
    ...(plan.attachable ?? []).map(({ kind, name }) => ({ kind, name, action: "update" })),
    ...plan.payloads.map(({ kind, name, action }) => ({ kind, name, action: action === "label" ? "update" : action })),
    ...plan.services.map((one) => ({
      kind: "service",
      name: one.name,
      action: one.action,
      replacesTasks: one.action === "update" && replacesTasks(one.changes) && !startsNoRun(one),
      fields: one.changes.map(({ field, before = null, after = null }) => ({ field, before, after })),
    })),
    ...(isPruned ? plan.orphans.map(({ kind, name }) => ({ kind, name, action: "remove" })) : []),
  ];
  return { stack: plan.stack, changes: objects.filter(({ action }) => action !== "keep"), drift: plan.drift };
}
