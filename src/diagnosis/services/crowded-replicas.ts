/** Finds replicas that share a node although another one is free, so that one failure takes more than it has to. This module is pure. */
import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { budgetServices } from "../../model/budgets/member-budget.js";
import { fitsPlatform } from "../../model/constraint.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { STRATEGY_LABEL } from "../../model/labels/spec-labels.js";
import { taskLabel } from "../../model/labels/task-label.js";
import { deniesHostAccess, hostAccessOf } from "../../model/privileges/host-access.js";
import { wantedTasks } from "../../model/service-spec.js";
import { ownerName } from "../../model/sidecars.js";
import { isWanted, stateOf } from "../../model/task-states.js";
import { isUpdating } from "../../model/updates/last-converged.js";
import { anonymousData, unpinnedBinds } from "../../model/volumes/unpinned-data.js";
import { directoryOf, movingByRestore } from "../../model/volumes/volume-directories.js";
import { type VolumeUse, volumeBinding, volumeUses } from "../../model/volumes/volume-use.js";
import { containerOf } from "../../model/workload.js";
import { nameList } from "../../operations/name-list.js";
import { byName, nodeName, serviceName } from "../../operations/objects.js";
import { engineProblem, isOpen, type ServiceCase, wantedTasksOf } from "../facts.js";
import type { Problem } from "../problem.js";
import { hostOf, nodeArgument, serviceSubject, shownTaskName, tsctl } from "../wording.js";
import { matchingNodes, roomsOf } from "./placement-causes.js";

type Crowding = Pick<Problem, "summary" | "cause" | "command">;

export function spreadProblems(serviceCase: ServiceCase): readonly Problem[] {
  const { snapshot, service } = serviceCase;
  const { mode, annotations } = service.spec ?? {};
  if (mode?.$case !== "replicated") return [];
  const group = budgetServices(service, { services: () => snapshot.services.values() });
  const services = group.length > 1 ? group : [service];
  const replicas = services.reduce((sum, { spec }) => sum + (wantedTasks(spec!) ?? 0), 0);
  if (replicas < 2 || services.some(isUpdating)) return [];
  if ((annotations?.labels[STRATEGY_LABEL] ?? snapshot.strategy) !== "spread") return [];
  const tasks = services.flatMap(({ id }) => wantedTasksOf(snapshot, id));
  // While tasks come or go, it is open where they end up.
  const runs = (task: Task) => stateOf(task) === TaskState.RUNNING && isOpen(snapshot.nodes.get(task.nodeId));
  if (tasks.length !== replicas || !tasks.every(runs) || ownerName(tasks[0]!.spec) !== undefined) return [];
  const local = volumeUses(tasks[0]!).filter((use) => volumeBinding(use, service.spec) !== "free");
  // Replicas that have one volume in common may be together on purpose.
  if (group.length < 2 && local.some(({ isPerSlot }) => !isPerSlot)) return [];
  const crowding =
    local.length > 0 || group.length > 1 ? pinnedTogether(serviceCase, tasks) : gatheredReplicas(serviceCase, tasks);
  if (!crowding) return [];
  const about = { key: `service/${service.id}/spread`, subject: serviceSubject(service) };
  return [{ ...about, kind: "replicas-together", severity: "warning", ...crowding }];
}

/** Describes replicas with volumes of their own, two or more of which are on one node. */
function pinnedTogether(serviceCase: ServiceCase, tasks: readonly Task[]): Crowding | undefined {
  const { snapshot } = serviceCase;
  const inOrder = [...tasks].sort((a, b) => a.slot - b.slot || byName(taskLabel(a), taskLabel(b)));
  const byNode = Map.groupBy(inOrder, ({ nodeId }) => nodeId);
  const crowded = [...byNode.values()].reduce((most, one) => (one.length > most.length ? one : most));
  if (crowded.length < 2) return undefined;
  const last = crowded.at(-1)!;
  // Of the services of one budget, it is the problem of the service that is to move.
  if (last.serviceId !== serviceCase.service.id) return undefined;
  const pinsOf = ({ name }: VolumeUse) => snapshot.pins?.pins.find((pin) => pin.name === name && pin.nodeId) ?? [];
  const [pin] = volumeUses(last).flatMap(pinsOf);
  const isMoving = crowded.some((task) =>
    volumeUses(task)
      .flatMap(pinsOf)
      .some(({ moveId }) => moveId !== ""),
  );
  const free = pin && !isMoving ? freeNode(serviceCase, last, new Set(byNode.keys())) : undefined;
  if (!pin || !free) return undefined;
  const host = hostOf(snapshot, last.nodeId);
  const target = nodeArgument(snapshot, free);
  const directory = volumeUses(last).find(({ name }) => directoryOf(name) !== undefined)?.name;
  const how = directory ? `; a directory of a host cannot be moved; ${movingByRestore(directory, target)}` : "";
  return {
    summary: `its replicas ${nameList(crowded.map((task) => shownTaskName(snapshot, task)))} share node ${host}`,
    cause: `their volumes are on ${host}, so they stop together when it fails or is drained, and ${hostOf(snapshot, free.id)} runs none of these replicas${how}`,
    command: directory ? tsctl("volume inspect", directory) : tsctl("volume move --to", target, pin.name),
  };
}

/** Describes replicas that are all on one node, unless a rebalancing would leave them there or part them from their data. */
function gatheredReplicas(serviceCase: ServiceCase, tasks: readonly Task[]): Crowding | undefined {
  const { snapshot, service } = serviceCase;
  const { nodeId } = tasks[0]!;
  if (tasks.some((task) => task.nodeId !== nodeId) || unpinnedBinds(service.spec).length > 0) return undefined;
  if (tasks.every((task) => anonymousData(task, snapshot.nodes.get(nodeId), service).length > 0)) return undefined;
  const name = serviceName(service);
  if (snapshot.tasksByNode.get(nodeId)!.some((task) => isWanted(task) && ownerName(task.spec) === name))
    return undefined;
  const free = freeNode(serviceCase, tasks[0]!, new Set([nodeId]));
  if (!free) return undefined;
  const host = hostOf(snapshot, nodeId);
  return {
    summary: `all of its ${tasks.length} replicas run on node ${host}`,
    cause: `a failure of ${host} stops them all; ${hostOf(snapshot, free.id)} could run some, but tasks do not move by themselves`,
    command: tsctl("service rebalance", name),
  };
}

/** Finds another node that fits a task. Only the scheduler knows which plugins the task needs, so the node must have all that its present one has. */
function freeNode({ snapshot }: ServiceCase, task: Task, taken: ReadonlySet<string>): Node | undefined {
  const { placement, resources } = task.spec ?? {};
  const { memoryBytes = 0, nanoCpus = 0, generic = [] } = resources?.reservations ?? {};
  if (generic.length > 0) return undefined;
  const pluginsOf = (node: Node | undefined) =>
    (node?.description?.engine?.plugins ?? []).map(({ type, name }) => `${type}/${name}`);
  const present = snapshot.nodes.get(task.nodeId);
  const platforms = placement?.platforms ?? [];
  const fits = (node: Node): boolean => {
    const { id, description } = node;
    if (taken.has(id) || !isOpen(node) || (containerOf(task.spec) && engineProblem(node) !== undefined)) return false;
    if (isDockerNode(description) !== isDockerNode(present?.description)) return false;
    if (deniesHostAccess(description) && hostAccessOf(task) !== undefined) return false;
    if (platforms.length > 0 && !platforms.some((one) => fitsPlatform(one, description?.platform))) return false;
    const room = roomsOf(snapshot).get(id)!;
    if (room.memoryBytes < memoryBytes || room.nanoCpus < nanoCpus) return false;
    const plugins = pluginsOf(node);
    return pluginsOf(present).every((plugin) => plugins.includes(plugin));
  };
  const allowed = matchingNodes(snapshot.nodes.values(), placement?.constraints ?? []);
  return [...allowed].sort((a, b) => byName(nodeName(a), nodeName(b))).find(fits);
}
