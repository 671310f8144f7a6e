/** Counts the budget members of a service or group that are down, and says whether another may be stopped. Pure. */
import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { nodeMatches, parseConstraints } from "../constraint.js";
import { nodeNameOrId } from "../nodes/node-name.js";
import { readinessOf } from "../readiness/readiness.js";
import { isJob, wantedTasks } from "../service-spec.js";
import { ownerName, ownerTaskId } from "../sidecars.js";
import { hasFault } from "../status/task-facts.js";
import { MAY_BE_AWAY } from "../status/update-report.js";
import { hasEnded, isWanted, stateOf } from "../task-states.js";
import { firstFew } from "../text/format.js";
import { groupOf, hasBudget, statedBudget } from "./budget-labels.js";

export interface MemberView {
  services(): Iterable<Service>;
  service(id: string): Service | undefined;
  tasksOf(serviceId: string): readonly Task[];
  node(id: string): Node | undefined;
  task?(id: string): Task | undefined;
  /** Whether a node may have come back so recently that it has yet to report the tasks that it has lost. */
  isJustBack?(node: Node): boolean;
}

/** A replica, or a global service's place on a node. */
export interface Member {
  readonly name: string;
  /** The tasks by which it takes part; none while it is away. */
  readonly serving: readonly Task[];
  /** Why it counts as away, as the rest of a sentence; undefined when it does not. */
  readonly absence: string | undefined;
}

const MAX_NAMED = 3;

/** Returns the services that share a service's budget, itself included; none if it has no budget. */
export function budgetServices(service: Service | undefined, view: Pick<MemberView, "services">): readonly Service[] {
  if (!service || !hasBudget(service.spec) || isJob(service.spec)) return [];
  const group = groupOf(service.spec);
  if (group === undefined) return [service];
  return [...view.services()].filter(({ spec }) => groupOf(spec) === group && !isJob(spec));
}

/**
 * Says why the tasks must not be stopped now: "db.2 is unhealthy, and only 1 member may be away at a time".
 * @returns undefined when they may be
 */
export function budgetWait(tasks: readonly Task[], view: MemberView): string | undefined {
  const stopped = new Set(tasks.map(({ id }) => id));
  const serviceIds = new Set(tasks.filter((task) => isServing(task, view)).map(({ serviceId }) => serviceId));
  for (const id of serviceIds) {
    const services = budgetServices(view.service(id), view);
    const members = services.flatMap((service) =>
      membersOf(service, view).map((member) => ({ ...member, sandbox: sandboxName(member, service) })),
    );
    const count = (some: typeof members): number => new Set(some.map(({ sandbox }) => sandbox)).size;
    const leaving = members.filter(({ serving }) => serving.length > 0 && serving.every((one) => stopped.has(one.id)));
    const away = members.filter((member) => member.absence !== undefined && !leaving.includes(member));
    const stated = services.flatMap(({ spec }) => statedBudget(spec) ?? []);
    const limit = stated.length > 0 ? Math.min(...stated) : 1;
    if (leaving.length === 0 || count([...away, ...leaving]) <= limit) continue;
    const isTooMany = count(leaving) > limit;
    const named = isTooMany ? leaving.map(({ name }) => name) : away.map(({ name, absence }) => `${name} ${absence}`);
    const reason = firstFew(named, MAX_NAMED) + (isTooMany ? " would stop together" : "");
    return `${reason}, and only ${limit} ${limit === 1 ? "member" : "members"} ${MAY_BE_AWAY}`;
  }
  return undefined;
}

/** An owner cannot stop without its sidecars, so those of one group count as one member. */
function sandboxName({ name }: Member, { spec }: Service): string {
  const owner = ownerName(spec?.task);
  return owner === undefined ? name : owner + name.slice(spec?.annotations?.name.length);
}

export function membersOf(service: Service, view: MemberView): readonly Member[] {
  const { id, spec } = service;
  const name = spec?.annotations?.name ?? id;
  const kept = view.tasksOf(id).filter(({ desiredState }) => desiredState < TaskState.REMOVE);
  const replicas = wantedTasks(spec!);
  if (replicas === undefined) {
    const constraints = parseConstraints(spec?.task?.placement?.constraints ?? []);
    return [...Map.groupBy(kept, ({ nodeId }) => nodeId)].flatMap(([nodeId, tasks]) => {
      const node = view.node(nodeId);
      return node && nodeMatches(constraints, node) ? memberOf(`${name}.${nodeNameOrId(node)}`, tasks, view) : [];
    });
  }
  const slots = Map.groupBy(kept, ({ slot }) => slot);
  // A replica whose last task was removed has none until the orchestrator has noticed.
  for (let slot = 1; slots.size < replicas; slot++) if (!slots.has(slot)) slots.set(slot, []);
  return [...slots].sort(([a], [b]) => a - b).map(([slot, tasks]) => memberOf(`${name}.${slot}`, tasks, view));
}

function memberOf(name: string, tasks: readonly Task[], view: MemberView): Member {
  const serving = tasks.filter((task) => isServing(task, view));
  if (serving.length === 0) return { name, serving, absence: absenceOf(tasks, view) };
  // An unconfirmed member counts as away for the others, but stopping it still needs the budget.
  const isKnown = serving.some((task) => isConfirmed(task, view));
  return { name, serving, absence: isKnown ? undefined : "is not confirmed by its node yet" };
}

/** A node is not ready until it has reported to a new leader, and a running task has an error while its engine does not answer. */
function isConfirmed({ nodeId, status }: Task, view: MemberView): boolean {
  const node = view.node(nodeId)!;
  if (node.status?.state !== NodeState.READY || view.isJustBack?.(node)) return false;
  return !hasFault({ status });
}

export function isServing(task: Task, view: MemberView): boolean {
  if (!isWanted(task) || stateOf(task) !== TaskState.RUNNING || readinessOf(task) === "unhealthy") return false;
  if (losesOwner(task, view)) return false;
  const node = view.node(task.nodeId);
  return node !== undefined && node.status?.state !== NodeState.DOWN;
}

/** Whether the task is a sidecar that its node is about to stop. The managers hear of that only afterwards. */
function losesOwner(task: Task, view: MemberView): boolean {
  const owner = view.task?.(ownerTaskId(task) ?? "");
  return owner !== undefined && (!isWanted(owner) || hasEnded(owner));
}

function absenceOf(tasks: readonly Task[], view: MemberView): string {
  const running = tasks.find((task) => stateOf(task) === TaskState.RUNNING);
  if (running) {
    const node = view.node(running.nodeId);
    if (node?.status?.state === NodeState.DOWN) return `is on ${nodeNameOrId(node)}, which is down`;
    return isWanted(running) && node && !losesOwner(running, view) ? "is unhealthy" : "is stopping";
  }
  if (tasks.some((task) => isWanted(task) && task.nodeId !== "" && stateOf(task) < TaskState.RUNNING)) {
    return "is starting";
  }
  const drained = tasks.map(({ nodeId }) => view.node(nodeId)).findLast(Boolean);
  return drained?.spec?.availability === Availability.DRAIN
    ? `has left ${nodeNameOrId(drained)}, which is drained`
    : "does not run";
}
