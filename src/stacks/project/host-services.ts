/**
 * Keeps a service on one node if it depends on which host it runs on: it has the host's network, or calls the host by
 * `host-gateway`. Only the service's constraint records that node. The module is pure.
 */

import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  NodeSpec_Availability as Availability,
  type ServiceSpec,
} from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { nodeConstraint } from "../../model/constraint.js";
import { HOST_GATEWAY, namesGateway } from "../../model/network/extra-hosts.js";
import { nodeName } from "../../model/nodes/node-name.js";
import { hasSchedule } from "../../model/schedules/labels.js";
import { isJob, serviceNetworks } from "../../model/service-spec.js";
import { ownerName } from "../../model/sidecars.js";
import { isSpread } from "../../model/volumes/volume-use.js";
import { readWorkload } from "../../model/workload.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { pinnedVolumes } from "../takeover/plan.js";
import { onNode } from "../takeover/services.js";
import { bestNode, fits, type OneNodeFacts, takesTasks } from "./one-node.js";

export interface HostFacts extends OneNodeFacts {
  /** The tasks that should run. */
  readonly tasks: readonly Task[];
  /** The node on which the project ran under Compose. */
  readonly takeoverNodeId?: string | undefined;
}

export interface HostService {
  readonly service: StackService;
  /** The setting that ties it to its host. */
  readonly key: string;
  /** The node on which it is kept; undefined if nothing keeps it. */
  readonly node?: Node | undefined;
  readonly warning?: string | undefined;
}

export interface HostPlan {
  readonly stack: Stack;
  readonly services: readonly HostService[];
}

/** Finds the services that depend on their host, and that `deploy` does not spread. */
export function findHostServices({ services }: Stack): readonly HostService[] {
  return services.flatMap((service) => {
    const key = hostKey(service.spec, "host");
    return key && !isSpread(service.spec) ? { service, key } : [];
  });
}

/** @param hostNetwork the name of the host's network in a file, and its id in a deployed service */
function hostKey(spec: ServiceSpec | undefined, hostNetwork: string | undefined): string | undefined {
  if (serviceNetworks(spec).some(({ target }) => target === hostNetwork)) return "network_mode: host";
  return readWorkload(spec?.task).settings.hosts.some(namesGateway) ? HOST_GATEWAY : undefined;
}

/** @param hostNetworkId the id of the network `host` */
export function planHostServices(stack: Stack, facts: HostFacts, hostNetworkId: string | undefined): HostPlan {
  const { nodes } = facts;
  const found = findHostServices(stack);
  const liveOf = (service: StackService) => facts.services.find((one) => nameOf(one) === nameOf(service));
  const constrainedNode = (service: StackService) =>
    nodes.find(({ id }) => liveOf(service)?.spec?.task?.placement?.constraints.includes(nodeConstraint(id)));
  // A service that only now gets its setting has no host yet, wherever it runs.
  const presentNode = (service: StackService): Node | undefined => {
    const live = liveOf(service);
    if (!live || !hostKey(live.spec, hostNetworkId)) return undefined;
    const task = facts.tasks.find(({ serviceId, nodeId }) => serviceId === live.id && nodeId);
    return constrainedNode(service) ?? nodes.find(({ id }) => id === task?.nodeId);
  };
  const runsOnSeveralNodes = (service: StackService): boolean => {
    const live = liveOf(service);
    if (!live?.spec || service.hasReplicas || !isSpread(live.spec)) return false;
    return new Set(facts.tasks.flatMap(({ serviceId, nodeId }) => (serviceId === live.id && nodeId) || [])).size > 1;
  };
  const chosen = new Map<StackService, Node>();
  const services = found.map(({ service, key }): HostService => {
    const group = groupOf(service, stack.services);
    const possible = nodes.filter((node) => group.every(({ spec }) => fits(spec, node, facts)));
    const present = presentNode(service);
    // A constraint would move tasks of a service that was scaled up.
    if (group.some(runsOnSeveralNodes)) return { service, key };
    const node = bestNode(possible, (node) => [
      node.spec?.availability !== Availability.DRAIN,
      group.some((one) => presentNode(one) === node),
      takesTasks(node),
      node.id === facts.takeoverNodeId,
      // A service may call another one of the project through the host.
      found.some((one) => !hasConstraints(one.service) && presentNode(one.service) === node),
      node.id === facts.ownNodeId,
      node.role === NodeRole.MANAGER,
    ]);
    // The checks of the deployment say why no node can run it.
    if (!node) return { service, key };
    // A job would run again if it were written only to get its constraint.
    const isLeftAlone = (one: StackService) =>
      isJob(one.spec) && !hasSchedule(one.spec) && liveOf(one) && !constrainedNode(one);
    for (const one of group) if (!isLeftAlone(one)) chosen.set(one, node);
    const warning =
      present && present !== node
        ? `${service.name} uses ${key}, and moves from node ${nodeName(present)} to ${nodeName(node)}, since ${whyLeft(present, possible)}`
        : undefined;
    return { service, key, node: chosen.get(service), warning };
  });
  const placed = stack.services.map((one) => (chosen.has(one) ? onNode(one, chosen.get(one)!.id) : one));
  return { stack: { ...stack, services: placed }, services };
}

function hasConstraints({ spec }: StackService): boolean {
  return Boolean(spec.task?.placement?.constraints.length);
}

function whyLeft(node: Node, possible: readonly Node[]): string {
  const isDrained = possible.includes(node) && node.spec?.availability === Availability.DRAIN;
  return isDrained ? `${nodeName(node)} is drained` : "its constraints, devices or data require another node";
}

/**
 * Returns the services that have to run where this one does, since they share a volume or a sandbox. Without a
 * constraint, the first of them to start could pin the volume to another node.
 */
function groupOf(service: StackService, all: readonly StackService[]): readonly StackService[] {
  const tiesOf = (one: StackService) => [`sandbox ${ownerName(one.spec.task) ?? nameOf(one)}`, ...pinnedVolumes([one])];
  const group = new Set([service]);
  for (const member of group) {
    const ties = tiesOf(member);
    for (const other of all) if (tiesOf(other).some((tie) => ties.includes(tie))) group.add(other);
  }
  return [...group];
}
