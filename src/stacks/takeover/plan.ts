/** Plans how a stack takes the place of a project's containers. The module is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import type {
  FindProjectResponse,
  ProjectContainer,
  TakenContainer,
  TakeoverRecord,
} from "../../api/generated/tswarm/v1/compose_projects.js";
import type { VolumePin } from "../../api/generated/tswarm/v1/volume_pins.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { nodeName } from "../../model/nodes/node-name.js";
import { keepsHostname } from "../../model/stacks/kept-hostname.js";
import { mountAt, projectMounts } from "../../model/stacks/project-files.js";
import { ANONYMOUS_NAME } from "../../model/volumes/unpinned-data.js";
import { cleanPath } from "../../model/volumes/volume-directories.js";
import { slotUser, tasksAtOnce, volumeBinding, volumeUses } from "../../model/volumes/volume-use.js";
import { containerOf } from "../../model/workload.js";
import type { NodeLocation } from "../../operations/nodes/ask-each-node.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { inStartOrder, startRounds } from "../../rollout/plan/plan.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { onNode, withAnonymousVolumes, withImageOf } from "./services.js";

/** What one node has of the project. */
export interface FoundProject extends FindProjectResponse, NodeLocation {}

export interface TakeoverFacts {
  readonly found: readonly FoundProject[];
  readonly record: TakeoverRecord | undefined;
  /** Whether the stack has services. */
  readonly isDeployed: boolean;
  /** The names of images that would stand for one that was pushed to the cluster. */
  readonly pushed: readonly string[];
}

export interface TakeoverPlan extends NodeLocation {
  /** With the containers' images and anonymous volumes, and the takeover's obstacles. */
  readonly stack: Stack;
  /** The project's folder on the node. */
  readonly directory: string;
  readonly containers: readonly ProjectContainer[];
  readonly surroundings?: FindProjectResponse["surroundings"];
  readonly record: TakeoverRecord;
  /** Whether an earlier command has begun it. */
  readonly isBegun: boolean;
  readonly warnings: readonly string[];
}

/** @returns undefined when there is nothing to take over */
export function planTakeover(stack: Stack, facts: TakeoverFacts): TakeoverPlan | undefined {
  const begun = facts.record?.isDone ? undefined : facts.record;
  const [project, ...others] = candidates(facts);
  if (!project) return undefined;
  const { nodeId, node, neighbours, surroundings } = project;
  const containers = project.containers
    .filter((one) => !one.isOneOff)
    .sort((a, b) => Number(b.isRunning) - Number(a.isRunning) || a.name.localeCompare(b.name));
  const of = ({ name }: StackService) => containers.filter(({ service }) => service === name);
  const hostnames = stack.services.flatMap((service) =>
    of(service).map(({ hostname }) => ({ service: nameOf(service), hostname })),
  );
  const record: TakeoverRecord = {
    nodeId,
    isDone: false,
    // A begun takeover has stopped the containers, so their earlier state comes from its record.
    containers: takenContainers(containers, stack).map(
      (one) => begun?.containers.find(({ id }) => id === one.id) ?? one,
    ),
    anonymousVolumes: containers.flatMap((one) => anonymous(one).map((mount) => ({ service: one.service, mount }))),
    hostnames,
  };
  const obstacles = [
    ...others.map(
      (other) =>
        `nodes ${node} and ${other.node} both have containers of ${stack.name}; on the node whose containers you do not need, run "docker compose -p ${stack.name} down"`,
    ),
    ...(facts.isDeployed && !begun
      ? [
          `the stack ${stack.name} is deployed already; to replace it with Compose's containers on node ${node}, first run "tsctl down"`,
        ]
      : []),
    ...project.containers.flatMap((one) => strayObstacle(one, stack) ?? []),
    ...stack.services.flatMap((service) => serviceObstacle(service, of(service)) ?? []),
  ];
  const services = stack.services.map((service) => {
    const [first] = of(service);
    return onNode(withAnonymousVolumes(first ? withImageOf(service, first, facts.pushed) : service, record), nodeId);
  });
  return {
    nodeId,
    node,
    stack: { ...stack, services, obstacles: [...(stack.obstacles ?? []), ...obstacles] },
    directory: containers[0]!.directory,
    containers,
    surroundings,
    record,
    isBegun: begun !== undefined,
    warnings: [
      ...stack.services.flatMap((service) => differences(service, of(service))),
      ...neighbours.map(
        (name) =>
          `container ${name} is on one of the project's networks, and can no longer connect to the services after the takeover`,
      ),
    ],
  };
}

/** Stopped containers count only where none runs, and not when they have been taken over. */
function candidates({ found, record }: TakeoverFacts): readonly FoundProject[] {
  const having = (counts: (container: ProjectContainer) => boolean) =>
    found.filter(({ containers }) => containers.some((one) => !one.isOneOff && counts(one)));
  if (record && !record.isDone) return having(() => true).filter(({ nodeId }) => nodeId === record.nodeId);
  const running = having(({ isRunning }) => isRunning);
  if (running.length > 0) return running;
  const stopped = having(({ id }) => !record?.containers.some((one) => one.id === id));
  return stopped.filter(({ nodeId }) => !record || nodeId === record.nodeId);
}

function takenContainers(containers: readonly ProjectContainer[], { services }: Stack): readonly TakenContainer[] {
  const rounds = startRounds(inStartOrder(services));
  const awaited = services.flatMap(({ dependsOn }) => dependsOn).filter(({ condition }) => condition === "healthy");
  return containers.map(({ id, restart, isRunning, service }) => ({
    id,
    restart,
    wasRunning: isRunning,
    round: rounds.get(service) ?? 0,
    isAwaited: awaited.some((one) => one.service === service),
  }));
}

function anonymous({ mounts }: ProjectContainer): ProjectContainer["mounts"] {
  return mounts.filter(({ source }) => ANONYMOUS_NAME.test(source)).sort((a, b) => a.target.localeCompare(b.target));
}

function strayObstacle({ name, service, isRunning, isOneOff }: ProjectContainer, stack: Stack): string | undefined {
  if (!isRunning) return undefined;
  if (isOneOff)
    return `container ${name} of "docker compose run" is running; wait until the container ends, or stop it`;
  if (stack.services.some((one) => one.name === service)) return undefined;
  return `container ${name} is running, but the Compose files have no service ${service}; add the --profile or --file that defines the service, or stop the container`;
}

function serviceObstacle({ name }: StackService, containers: readonly ProjectContainer[]): string | undefined {
  const differ = (key: (container: ProjectContainer) => string) => new Set(containers.map(key)).size > 1;
  const recreate = `first run "docker compose up -d ${name}"`;
  if (containers.some(({ imageId }) => imageId === ""))
    return `service ${name}: its container's image was deleted; ${recreate}`;
  if (differ(({ imageId }) => imageId)) return `service ${name}: its containers run different images; ${recreate}`;
  if (!differ((one) => JSON.stringify(anonymous(one)))) return undefined;
  return `service ${name}: each of its containers has its own anonymous volumes, but only one container's volumes can be taken over; first run "docker compose scale ${name}=1"`;
}

/** A checkout on another machine often lacks the server's .env. */
function differences({ name, spec }: StackService, containers: readonly ProjectContainer[]): readonly string[] {
  const [first] = containers;
  if (!first) return [];
  // A value with braces is escaped in the specification.
  const changed = containerOf(spec.task)?.env.filter((one) => /=(?!.*\{\{)/s.test(one) && !first.env.includes(one));
  const variables = changed?.map((one) => one.split("=")[0]).join(", ");
  return [
    ...(variables
      ? [`service ${name} gets different values than its running container for these variables: ${variables}`]
      : []),
    ...((tasksAtOnce(spec) ?? 1) < containers.length
      ? [`service ${name} gets fewer tasks than its ${containers.length} containers; set deploy.replicas`]
      : []),
  ];
}

/** Lists the volumes and directories that tie the services to a node. */
export function pinnedVolumes(services: readonly Pick<StackService, "spec">[]): readonly string[] {
  const uses = services.flatMap(({ spec }) =>
    volumeUses(slotUser("", spec, 1)).filter((use) => volumeBinding(use, spec) !== "free"),
  );
  return [...new Set(uses.map(({ name }) => name))];
}

/** Names the containers' host names that a leader with Docker would not pass on. @param stack with its final mounts */
export function lostHostnames({ record }: TakeoverPlan, stack: Stack, nodes: readonly Node[]): readonly string[] {
  const docker = nodes.find(({ role, description }) => role === NodeRole.MANAGER && isDockerNode(description));
  if (!docker) return [];
  return stack.services.flatMap((service) => {
    const takenContainers = record.hostnames.find((one) => one.service === nameOf(service));
    if (!takenContainers || !keepsHostname(service.spec.task, service.spec.annotations)) return [];
    return `service ${service.name}: manager ${nodeName(docker)} runs Docker, which cannot keep the container's host name; the application may store its data under that name; move that manager to tswarm with "tsctl migrate", or set "hostname: ${takenContainers.hostname}"`;
  });
}

/** Names the data of the containers that the tasks would not find. @param stack with its final mounts */
export function strandedData(plan: TakeoverPlan, stack: Stack, pins: readonly VolumePin[]): readonly string[] {
  const unmounted = stack.services.flatMap(({ name, spec }) => {
    const written = plan.containers.find(({ service }) => service === name)?.mounts.filter((one) => one.isWritable);
    return (written ?? []).flatMap(({ source, target }) => {
      const container = containerOf(spec.task);
      const mount = mountAt(container?.mounts ?? [], target);
      const part = projectMounts(container).find((one) => cleanPath(one.target) === cleanPath(target))?.subpath ?? "";
      if (mount && cleanPath(`${mount.source}/${part}`) === cleanPath(source)) return [];
      return `service ${name}: its container has ${source} at ${target}, and its tasks would have ${mount?.source || "nothing"}; mount the same source in the Compose file; otherwise, to apply the changed file to the container first, run "docker compose up -d"`;
    });
  });
  const names = pinnedVolumes(stack.services);
  const elsewhere = pins.filter(({ name, nodeId }) => names.includes(name) && nodeId !== "" && nodeId !== plan.nodeId);
  return unmounted.concat(
    elsewhere.map(
      ({ name, nodeName }) =>
        `volume ${name} is pinned to node ${nodeName}; to use the containers' copy, run "tsctl volume pin ${name} --node ${plan.node}"`,
    ),
  );
}
