/** Computes the minimal update of an existing service. The module is pure. */

import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { HTTP_LABEL_PREFIX, serviceRouting } from "../../model/ingress/http-routes.js";
import { hasPorts } from "../../model/ingress/http-targets.js";
import { shownField } from "../../model/network/list-text.js";
import { NATIVE_IPV6_LABEL } from "../../model/ports/native-ipv6.js";
import { PUBLISH_LABEL } from "../../model/ports/publish-label.js";
import { HIDDEN } from "../../model/secrets/hidden-values.js";
import { viewerSpec } from "../../model/secrets/viewer-forms.js";
import { COMPOSE_LABELS, SERVICE_LABEL } from "../../model/stacks/compose-labels.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { modeBeforeStop } from "../../model/stacks/handover-stop.js";
import { isStoppedByUser } from "../../model/stacks/user-stop.js";
import { heldNode, withHold } from "../../model/volumes/migration-hold.js";
import { containerOf } from "../../model/workload.js";
import { keepsPause, withPause } from "../../operations/jobs/pause-label.js";
import { differingFields, fieldsOf, type ObjectNaming, PARTS, type SpecPart } from "./service-fields.js";

/** One field that differs; undefined stands for a field that is missing. Both values may be the same, since they are hidden as from a viewer. */
export interface FieldChange {
  readonly part: SpecPart;
  readonly field: string;
  readonly before: string | undefined;
  readonly after: string | undefined;
  /** Set on the labels of HTTP routes when these need a port or a protocol that the tasks lack. */
  readonly needsPort?: true;
}

const COMPOSE_FIELDS = COMPOSE_LABELS.map((label) => `container label ${label}`);

/** Lists the fields in which two specifications differ. */
export function changesBetween(before: ServiceSpec, after: ServiceSpec, naming: ObjectNaming): readonly FieldChange[] {
  const lacksPort = !hasPorts(serviceRouting(before)?.target, serviceRouting(after)?.target);
  const mark = (field: string) =>
    lacksPort && field.startsWith(`label ${HTTP_LABEL_PREFIX}`) && { needsPort: lacksPort };
  // A service of 0.5.0 lacks Compose's labels, and gets them only with a change that replaces its tasks anyway.
  const labels = containerOf(before.task)?.labels;
  const late = hasComposeMeaning(labels) && !labels?.[SERVICE_LABEL] ? COMPOSE_FIELDS : [];
  return PARTS.flatMap((part) => {
    const old = fieldsOf(part, before, naming);
    const wanted = fieldsOf(part, after, naming);
    const differing = differingFields(old, wanted).filter((field) => !late.includes(field));
    if (differing.length === 0) return [];
    const shownOld = fieldsOf(part, viewerSpec(before), naming);
    const shownWanted = fieldsOf(part, viewerSpec(after), naming);
    return differing.map((field) => {
      const was = old.has(field) ? (shownOld.get(field) ?? HIDDEN) : undefined;
      const is = wanted.has(field) ? (shownWanted.get(field) ?? HIDDEN) : undefined;
      const shown = { before: was && shownField(field, was, is), after: is && shownField(field, is, was) };
      return { part, field, ...shown, ...mark(field) };
    });
  });
}

/** The parts whose changes replace no task by themselves. */
const IN_PLACE_PARTS: ReadonlySet<SpecPart> = new Set(["labels", "placement", "mode", "update", "rollback"]);
/** The labels that replace tasks all the same, because a task keeps the ports that it was started with. */
const PORT_FIELDS = [`label ${PUBLISH_LABEL}`, `label ${NATIVE_IPV6_LABEL}`];

/** Tells whether tasks have to be replaced for a change. */
export function replacesTasks(changes: readonly FieldChange[]): boolean {
  return changes.some(
    ({ part, field, needsPort }) => !IN_PLACE_PARTS.has(part) || PORT_FIELDS.includes(field) || needsPort,
  );
}

/**
 * Returns the specification to send.
 * @param live the present specification: equivalent parts are copied from it, since a manager replaces tasks even for a different spelling
 * @param keepsReplicas whether the present number of replicas stays
 */
export function mergedSpec(
  live: ServiceSpec,
  written: ServiceSpec,
  naming: ObjectNaming,
  keepsReplicas: boolean,
): ServiceSpec {
  // A migration hold is in no file, and must stay until `tsctl migrate` removes it.
  const withMigrationHold = withHold(written, heldNode(live));
  const wanted = keepsPause(live, written) ? withPause(withMigrationHold, true) : withMigrationHold;
  // A deployment of files starts a stopped service. One of images alone is made from the service, and does not.
  const mode = isStoppedByUser(written) ? live.mode : modeBeforeStop(live);
  const scaled = keepsReplicas && live.mode?.$case === wanted.mode?.$case ? { ...wanted, mode } : wanted;
  const changed = new Set(changesBetween(live, scaled, naming).map(({ part }) => part));
  const pick = <K extends SpecPart & keyof ServiceSpec>(part: K) => (changed.has(part) ? scaled[part] : live[part]);
  const pickOfTask = <K extends SpecPart & keyof TaskSpec>(part: K) =>
    changed.has(part) ? scaled.task![part] : live.task![part];
  return {
    ...scaled,
    networks: pick("networks"),
    update: pick("update"),
    rollback: pick("rollback"),
    endpoint: pick("endpoint"),
    task:
      scaled.task && live.task
        ? {
            ...scaled.task,
            runtime: withCredentials(pickOfTask("runtime"), scaled.task, live.task),
            resources: pickOfTask("resources"),
            restart: pickOfTask("restart"),
            logDriver: pickOfTask("logDriver"),
            networks: pickOfTask("networks"),
            placement: placementOf(live.task, scaled.task, changed.has("placement")),
            // Resetting the counter of forced updates would replace the tasks again.
            forceUpdate: live.task.forceUpdate,
            resourceReferences: live.task.resourceReferences,
          }
        : scaled.task,
  };
}

/** Returns the runtime with the new credentials for its registry, or else with those that the service has. */
function withCredentials(runtime: TaskSpec["runtime"], wanted: TaskSpec, live: TaskSpec): TaskSpec["runtime"] {
  if (runtime?.$case !== "container") return runtime;
  const pullOptions = containerOf(wanted)?.pullOptions ?? containerOf(live)?.pullOptions;
  return { $case: "container", value: { ...runtime.value, pullOptions } };
}

function placementOf(live: TaskSpec, wanted: TaskSpec, isChanged: boolean): TaskSpec["placement"] {
  const platforms = wanted.placement?.platforms ?? [];
  const isSamePlatforms = JSON.stringify(platforms) === JSON.stringify(live.placement?.platforms ?? []);
  return isChanged || !isSamePlatforms ? wanted.placement : live.placement;
}
