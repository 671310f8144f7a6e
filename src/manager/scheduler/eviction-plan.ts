/** Decides which tasks have to leave a node that has changed. The functions are pure. */
import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type GenericResource, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ConstraintError, nodeMatches, parseConstraints } from "../../model/constraint.js";
import { ENGINE_LABEL, ENGINE_PROBLEM_LABEL } from "../../model/labels/node-labels.js";
import { isActive, isDown } from "../../model/nodes/node-state.js";
import { createdMs } from "../orchestrator/slot.js";
import { isOnNode, isWanted, stateOf } from "../task-rules/task-life.js";
import { startsAfter } from "../task-rules/task-succession.js";
import { demandOf } from "./demand.js";
import { coversGeneric, genericAmounts } from "./generic-resources.js";
import { lacksEngine } from "./plugins.js";

export interface Eviction {
  readonly taskId: string;
  readonly reason: string;
}

/**
 * Selects the tasks whose constraints the node does not meet, and those that do not fit into its resources; the oldest tasks stay. Nodes that
 * are drained or lost are left to the orchestrator, and a paused node keeps its tasks.
 * @param isEngineGivenUp whether the node has been unable to start containers for too long: containers that have not come up leave too, while
 * those that run may do without an engine
 * @param tasks all tasks of the node
 * @param serviceOf finds the service of a task: a constraint that the service has dropped no longer binds its tasks
 */
export function planEvictions(
  node: Node,
  tasks: readonly Task[],
  serviceOf: (id: string) => Service | undefined,
  isEngineGivenUp = false,
): readonly Eviction[] {
  if (isDown(node)) return [];
  if (!isActive(node)) return [];
  const remaining = new RemainingResources(node);
  const wanted = tasks.filter((task) => isOnNode(task) && isWanted(task));
  const ids = new Set(wanted.map(({ id }) => id));
  return wanted
    .sort((a, b) => createdMs(a) - createdMs(b) || (a.id < b.id ? -1 : 1))
    .flatMap((task): readonly Eviction[] => {
      const broken = brokenConstraint(task, node, serviceOf);
      if (broken !== undefined) {
        return [{ taskId: task.id, reason: `assigned node no longer meets constraints (${broken})` }];
      }
      if (isEngineGivenUp && isWaitingForEngine(task, node)) {
        const why = node.description?.engine?.labels[ENGINE_PROBLEM_LABEL];
        return [{ taskId: task.id, reason: `assigned node can no longer run containers${why ? ` (${why})` : ""}` }];
      }
      // A successor counts on the resources of its predecessor.
      const lacking = ids.has(startsAfter(task) ?? "") ? undefined : remaining.take(task);
      return lacking === undefined
        ? []
        : [{ taskId: task.id, reason: `assigned node no longer has the reserved resources (${lacking})` }];
    });
}

/** Whether the task is a container that waits on its node for an engine. */
export function isWaitingForEngine(task: Task, node: Node): boolean {
  return isOnNode(task) && isWanted(task) && stateOf(task) < TaskState.RUNNING && lacksEngine(task, node);
}

/** The resources that a node has left after its older tasks. */
class RemainingResources {
  readonly #resources: NonNullable<Node["description"]>["resources"];
  /** Whether the node cannot report its generic resources now, because they are those of an engine that does not answer. */
  readonly #isGenericUnknown: boolean;
  #nanoCpus = 0;
  #memoryBytes = 0;
  readonly #generic: (readonly GenericResource[])[] = [];

  constructor(node: Node) {
    this.#resources = node.description?.resources;
    const labels = node.description?.engine?.labels ?? {};
    this.#isGenericUnknown = ENGINE_PROBLEM_LABEL in labels && !(ENGINE_LABEL in labels);
  }

  /**
   * Reserves the resources of a task, if they fit.
   * @returns the resources that are lacking; undefined when the task can stay
   */
  take(task: Task): string | undefined {
    // A node that does not report its resources has not lost any.
    if (!this.#resources) return undefined;
    const { nanoCpus, memoryBytes } = demandOf(task);
    if (nanoCpus > 0 && this.#nanoCpus + nanoCpus > this.#resources.nanoCpus) return "CPUs";
    if (memoryBytes > 0 && this.#memoryBytes + memoryBytes > this.#resources.memoryBytes) return "memory";
    const generic = this.#isGenericUnknown ? [] : task.assignedGenericResources;
    if (generic.length > 0 && !coversGeneric(genericAmounts(this.#resources), [...this.#generic, generic])) {
      return [...new Set(generic.flatMap(({ resource }) => resource?.value.kind ?? []))].join(", ");
    }
    this.#nanoCpus += nanoCpus;
    this.#memoryBytes += memoryBytes;
    if (generic.length > 0) this.#generic.push(generic);
    return undefined;
  }
}

/** Returns the first constraint of the task that the service still has and that the node does not meet. */
function brokenConstraint(task: Task, node: Node, serviceOf: (id: string) => Service | undefined): string | undefined {
  const own = task.spec?.placement?.constraints ?? [];
  if (own.length === 0) return undefined;
  const service = serviceOf(task.serviceId);
  const current = service ? (service.spec?.task?.placement?.constraints ?? []) : own;
  return own.find((expression) => current.includes(expression) && !meets(node, expression));
}

function meets(node: Node, expression: string): boolean {
  try {
    return nodeMatches(parseConstraints([expression]), node);
  } catch (error) {
    // A running task is not stopped because of a constraint that cannot be parsed.
    if (error instanceof ConstraintError) return true;
    throw error;
  }
}
