/** Decides whether a task still matches the specification of its service. */

import { isDeepStrictEqual } from "node:util";
import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { EndpointSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { HttpTarget } from "../../api/generated/tswarm/v1/ingress.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { type Constraint, nodeMatches, parseConstraints } from "../../model/constraint.js";
import { hasHostlessCheck, serviceRouting } from "../../model/ingress/http-routes.js";
import { askedTarget, isSameTarget, lacksTarget } from "../../model/ingress/http-targets.js";
import { isMadeByDocker } from "../../model/labels/task-label.js";
import { publishesAlike, publishingOf } from "../../model/ports/publish-label.js";
import { allowedIn } from "../../model/rehearsal.js";
import { hasFinished } from "../../model/stacks/runs-once.js";
import { isSameEndpoint, isSameTask, meaningOf } from "../../model/task-meaning.js";
import { stateOf } from "../task-rules/task-life.js";
import { specOf } from "./new-task.js";

/** How two specifications differ: not at all, only in their placement, only in their pull options, in both, or in anything else. */
type Difference = "equal" | "placement" | "pull" | "placement and pull" | "different";

/** Compares tasks with one service. Each specification is compared once, not once per task. */
export class DirtyCheck {
  readonly #service: Service;
  readonly #spec: TaskSpec;
  readonly #constraints: readonly Constraint[];
  readonly #target: HttpTarget | undefined;
  readonly #specs = new Map<TaskSpec | undefined, Difference>();
  readonly #endpoints = new Map<EndpointSpec | undefined, boolean>();

  /** @param replacesForRoutes whether a task that lacks one of the service's HTTP ports differs: see ingress/route-claims.ts */
  constructor(service: Service, replacesForRoutes = false) {
    this.#target = replacesForRoutes ? serviceRouting(service.spec)?.target : undefined;
    this.#service = service;
    this.#spec = specOf(service);
    this.#constraints = parseConstraints(this.#spec.placement?.constraints ?? []);
  }

  /**
   * Returns whether a task differs from the service's specification, and so must be replaced.
   * @param node the node of the task: when only the placement has changed, a task whose node still fits need not be replaced
   */
  isDirty(task: Task, node: Node | undefined): boolean {
    // A task gets its ports and their addresses when it is allocated, so they may be those of a later version than its own.
    if (!publishesAlike(publishingOf(task), this.#service.spec)) return true;
    if (allowedIn(task.serviceAnnotations) !== allowedIn(this.#service.spec?.annotations)) return true;
    if (task.specVersion !== undefined && task.specVersion.index === this.#service.specVersion?.index) return false;
    const difference = this.#compare(task.spec);
    if (difference === "different" || !this.#hasEndpoint(task)) return true;
    if (lacksTarget(task, this.#target)) return true;
    // The scheduler follows the task's own labels, so it would go on avoiding Docker's nodes for a check that is gone.
    const awaitsCheck = task.nodeId === "" && hasHostlessCheck(task.serviceAnnotations?.labels);
    if (awaitsCheck && !hasHostlessCheck(this.#service.spec?.annotations?.labels)) return true;
    if (difference === "equal") return false;
    // Work that is done needs neither a node nor a registry.
    if (hasFinished(task)) return false;
    // The scheduler follows the task's own placement, so one that waits for a node would never get the new one.
    if (task.nodeId === "") return true;
    // Once the image is pulled, it does not matter which registry credentials were used.
    const hasImage = stateOf(task) >= TaskState.READY && stateOf(task) <= TaskState.RUNNING;
    if (difference !== "placement" && !hasImage) return true;
    return difference !== "pull" && node !== undefined && !nodeMatches(this.#constraints, node);
  }

  #compare(spec: TaskSpec | undefined): Difference {
    return getOrAdd(this.#specs, spec, () => compareSpecs(spec && meaningOf(spec), meaningOf(this.#spec)));
  }

  #hasEndpoint(task: Task): boolean {
    const wanted = this.#service.spec?.endpoint;
    // Docker gives a task no endpoint where it has nothing to allocate, as with DNS round robin.
    if (!task.endpoint && isMadeByDocker(task)) return !wanted?.ports.length;
    const spec = task.endpoint?.spec;
    return getOrAdd(this.#endpoints, spec, () => isSameEndpoint(spec, wanted));
  }
}

function compareSpecs(a: TaskSpec | undefined, b: TaskSpec): Difference {
  if (a === b || isDeepStrictEqual(a, b)) return "equal";
  if (!a) return "different";
  const [placeless, other] = [a, b].map((spec) => ({ ...spec, placement: undefined })) as [TaskSpec, TaskSpec];
  if (isDeepStrictEqual(placeless, other)) return "placement";
  if (!isDeepStrictEqual(withoutPull(placeless), withoutPull(other))) return "different";
  return isDeepStrictEqual(a.placement, b.placement) ? "pull" : "placement and pull";
}

/** Returns a specification without its registry credentials. */
export function withoutPull(spec: TaskSpec): TaskSpec {
  const { runtime } = spec;
  if (runtime?.$case !== "container") return spec;
  return { ...spec, runtime: { $case: "container", value: { ...runtime.value, pullOptions: undefined } } };
}

/** Whether both tasks were created from the same specification. */
export function haveSameSpec(a: Task, b: Task): boolean {
  if (a.specVersion !== undefined && a.specVersion.index === b.specVersion?.index) return true;
  return (
    isSameTask(a.spec, b.spec) &&
    isSameEndpoint(a.endpoint?.spec, b.endpoint?.spec) &&
    publishesAlike(publishingOf(a), publishingOf(b)) &&
    allowedIn(a.serviceAnnotations) === allowedIn(b.serviceAnnotations) &&
    isSameTarget(askedTarget(a), askedTarget(b))
  );
}

/** Whether both versions of a service ask for the same tasks, whatever else of the service differs. */
export function sameTasks(a: Service, b: Service): boolean {
  if (a.specVersion?.index === b.specVersion?.index && a.spec === b.spec) return true;
  return (
    isSameTask(specOf(a), specOf(b)) &&
    isSameEndpoint(a.spec?.endpoint, b.spec?.endpoint) &&
    publishesAlike(a.spec, b.spec) &&
    isSameTarget(serviceRouting(a.spec)?.target, serviceRouting(b.spec)?.target) &&
    hasHostlessCheck(a.spec?.annotations?.labels) === hasHostlessCheck(b.spec?.annotations?.labels) &&
    allowedIn(a.spec?.annotations) === allowedIn(b.spec?.annotations) &&
    a.spec?.mode?.$case === b.spec?.mode?.$case
  );
}
