/** Decides which services of a project start their new task before the old one stops. The module is pure. */

import type { Network, Node, Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  UpdateConfig_UpdateOrder as Order,
  PortConfig_PublishMode as PublishMode,
  type Resources,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { attempt } from "../../../async/attempt.js";
import { ConstraintError, nodeMatches, parseConstraints } from "../../../model/constraint.js";
import { serviceRouting } from "../../../model/ingress/http-routes.js";
import { REQUEST_HOLD_MS } from "../../../model/ingress/request-hold.js";
import { isLanNetwork } from "../../../model/network/lan-networks.js";
import { isActive, isDown } from "../../../model/nodes/node-state.js";
import { DEFAULT_UPDATE } from "../../../model/policy-defaults.js";
import { readHostPrivileges } from "../../../model/privileges/host-privileges.js";
import { serviceNetworks } from "../../../model/service-spec.js";
import { ownerName } from "../../../model/sidecars.js";
import { CONTAINER_NAME_LABEL } from "../../../model/stacks/compose-labels.js";
import { isRunningWanted } from "../../../model/task-states.js";
import { serverVolumes } from "../../../model/volumes/database-servers.js";
import {
  AT_MOST_ONE_LABEL,
  atMostOneSetting,
  slotUser,
  tasksAtOnce,
  volumeBinding,
  volumeUses,
} from "../../../model/volumes/volume-use.js";
import { writableMounts } from "../../../model/volumes/writable-mounts.js";
import { containerOf } from "../../../model/workload.js";
import { nameOf } from "../../../rollout/plan/live-stack.js";
import type { Stack, StackService } from "../../../rollout/stack.js";

const ORDER_KEY = "deploy.update_config.order";
const START_FIRST = `${ORDER_KEY}: start-first`;

export interface OverlapFacts {
  readonly isTakenOver: boolean;
  readonly networks: readonly Network[];
  /** These two may be empty unless a service {@link needsRoom}. */
  readonly nodes: readonly Node[];
  readonly tasks: readonly Task[];
}

/** Why two tasks of a service do not run side by side. */
interface Obstacle {
  /** Completes "because …". */
  readonly why: string;
  /** The key of the file that changes it, if one does. */
  readonly key?: string | undefined;
}

export function hasRoute({ spec }: Pick<StackService, "spec">): boolean {
  return Boolean(serviceRouting(spec)?.routes.some(({ hosts, target }) => hosts.length > 0 && target));
}

export function needsRoom({ spec }: StackService): boolean {
  const { nanoCpus, memoryBytes } = spec.task?.resources?.reservations ?? {};
  return Boolean(nanoCpus || memoryBytes || spec.task?.placement?.maxReplicas);
}

/** Gives start-first to each routed service that the project builds, unless something stands in its way. */
export function withOverlaps(stack: Stack, facts: OverlapFacts): Stack {
  const services = stack.services.map((service): StackService => {
    if (!hasRoute(service) || service.hasOrder || obstacleOf(service, stack, facts)) return service;
    const update = { ...(service.spec.update ?? DEFAULT_UPDATE), order: Order.START_FIRST };
    return { ...service, spec: { ...service.spec, update } };
  });
  return { ...stack, services };
}

/** Says what an update means for a routed service's visitors; undefined if its other replicas serve meanwhile. */
export function overlapLine(
  service: StackService,
  stack: Stack,
  facts: OverlapFacts,
  replicas: number | undefined,
): string | undefined {
  const { name, spec, hasOrder } = service;
  const { order, parallelism } = spec.update ?? DEFAULT_UPDATE;
  if (order === Order.START_FIRST && !singleTaskRule(spec))
    return `${name}: the new version starts while the old one still runs; to stop the old one first, set "${ORDER_KEY}: stop-first"`;
  if (replicas === 0 || (parallelism > 0 && (replicas ?? Number.POSITIVE_INFINITY) > parallelism)) return undefined;
  const obstacle = obstacleOf(service, stack, facts);
  const hasPage = serviceRouting(spec)?.routes.every(({ fallback }) => fallback !== undefined);
  const visitors = hasPage ? "visitors get its fallback" : `its requests wait for up to ${REQUEST_HOLD_MS / 1000} s`;
  const effect = `${name} will be down for a moment (${visitors}), because`;
  if (obstacle && obstacle.key !== START_FIRST) {
    const advice = obstacle.key ? `; to avoid that, change "${obstacle.key}"` : "";
    return `${effect} ${obstacle.why}${advice}`;
  }
  const why = obstacle && !hasOrder ? obstacle.why : "its order is stop-first";
  return `${effect} ${why}; to avoid that, set "${START_FIRST}"`;
}

/** Returns an obstacle that start-first overcomes only if the service has no other. */
function obstacleOf(service: StackService, stack: Stack, facts: OverlapFacts): Obstacle | undefined {
  const obstacles = [...obstaclesIn(service.spec, stack, facts)];
  // The leader refuses start-first for a service whose network another one uses.
  const sidecar = stack.services.find(({ spec }) => ownerName(spec.task) === nameOf(service));
  if (sidecar) obstacles.push({ why: `its sidecar ${sidecar.name} shares its network` });
  if (facts.isTakenOver) obstacles.push({ why: "it was taken over from docker compose", key: START_FIRST });
  // Nobody knows whether two versions of another maker's program can share their data.
  if (!service.buildKey)
    obstacles.push({
      why: "two versions of an image that the project does not build may be unable to run side by side",
      key: START_FIRST,
    });
  if (needsRoom(service) && !hasRoom(service, facts)) {
    const isLimited = Boolean(service.spec.task?.placement?.maxReplicas);
    const key = isLimited ? "deploy.placement.max_replicas_per_node" : "deploy.resources.reservations";
    obstacles.push({ why: "no node has room for an extra task", key });
  }
  return obstacles.find(({ key }) => key !== START_FIRST) ?? obstacles[0];
}

/** Finds the rule by which the cluster stops the old task first, whatever the order is. */
function singleTaskRule(spec: ServiceSpec): Obstacle | undefined {
  const setting = atMostOneSetting(spec);
  const user = slotUser("", spec, 1);
  const pinned = volumeUses(user).filter((use) => use.isWritable && volumeBinding(use, spec) === "pinned");
  const [volume] = [...serverVolumes(user), ...(setting === false ? [] : pinned)];
  if (volume) return { why: `only one task at a time may write to ${volume.target}` };
  return setting ? { why: "it may have only one task at a time", key: AT_MOST_ONE_LABEL } : undefined;
}

function obstaclesIn(spec: ServiceSpec, stack: Stack, { networks }: OverlapFacts): readonly Obstacle[] {
  const labels = containerOf(spec.task)?.labels ?? {};
  const { devices, cdiDevices, gpus } = readHostPrivileges(labels);
  const networkOf = (name: string) =>
    [...stack.networks, ...networks.map((one) => one.spec)].find((one) => one?.annotations?.name === name);
  const [mount] = writableMounts(spec);
  const rule = singleTaskRule(spec);
  const obstacles = rule ? [rule] : [];
  if (spec.endpoint?.ports.some(({ publishMode }) => publishMode === PublishMode.HOST))
    obstacles.push({ why: "it publishes a port in host mode", key: "ports: mode" });
  if (serviceNetworks(spec).some(({ target }) => target === "host" || isLanNetwork(networkOf(target))))
    obstacles.push({ why: "it uses the host's network or LAN" });
  if (devices.length > 0 || cdiDevices || gpus || spec.task?.resources?.reservations?.generic.length)
    obstacles.push({ why: "it has a device" });
  if (mount) obstacles.push({ why: `it can write to ${mount.target}`, key: START_FIRST });
  if (labels[CONTAINER_NAME_LABEL]) obstacles.push({ why: "it has a container_name", key: START_FIRST });
  return obstacles;
}

/** Whether the nodes can hold one task more than the service has. A global service needs that on each of its nodes. */
function hasRoom(service: StackService, { nodes, tasks }: OverlapFacts): boolean {
  const { placement, resources } = service.spec.task!;
  const constraints = attempt(() => parseConstraints(placement?.constraints ?? []), ConstraintError) ?? [];
  const running = tasks.filter(isRunningWanted);
  const isOwn = (task: Task): boolean => task.serviceAnnotations?.name === nameOf(service);
  const furtherTasks = (node: Node): number => {
    const onNode = running.filter(({ nodeId }) => nodeId === node.id);
    const fitting = (kind: keyof Omit<Resources, "generic">): number => {
      const taken = onNode.reduce((sum, task) => sum + (task.spec?.resources?.reservations?.[kind] ?? 0), 0);
      const needed = resources?.reservations?.[kind];
      return needed
        ? Math.floor(((node.description?.resources?.[kind] ?? 0) - taken) / needed)
        : Number.POSITIVE_INFINITY;
    };
    const allowed = (placement?.maxReplicas || Number.POSITIVE_INFINITY) - onNode.filter(isOwn).length;
    return Math.max(0, Math.min(fitting("nanoCpus"), fitting("memoryBytes"), allowed));
  };
  const suitable = nodes.filter((node) => isActive(node) && !isDown(node) && nodeMatches(constraints, node));
  const own = running.filter(isOwn);
  const replicas = tasksAtOnce(service.spec);
  if (replicas === undefined)
    return suitable.every((node) => furtherTasks(node) > (own.some(({ nodeId }) => nodeId === node.id) ? 0 : 1));
  return suitable.reduce((sum, node) => sum + furtherTasks(node), 0) > Math.max(0, replicas - own.length);
}
