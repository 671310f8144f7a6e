/**
 * Keeps a project on one node if a service sees only its own node: through Docker's socket, as Traefik does, or through
 * the host's files, as node-exporter does. Only the services' constraints record that node. The module is pure.
 */
import type { Network, Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  NodeSpec_Availability as Availability,
  type ServiceSpec,
} from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType, NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { nodeConstraint } from "../../model/constraint.js";
import { ENGINE_PROBLEM_LABEL, isDockerNode } from "../../model/labels/node-labels.js";
import { nodeName } from "../../model/nodes/node-name.js";
import { acceptsTasks } from "../../model/nodes/node-state.js";
import { serviceNetworks } from "../../model/service-spec.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { cleanPath } from "../../model/volumes/volume-directories.js";
import { isSpread } from "../../model/volumes/volume-use.js";
import { mountsOf } from "../../model/workload.js";
import { allowedNodes } from "../../operations/volumes/left-data-warnings.js";
import { lackOfNodes } from "../../rollout/checks/node-obstacles.js";
import { nameOf, stackOf } from "../../rollout/plan/live-stack.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { shortList } from "../compose/warnings.js";
import { pinnedVolumes } from "../takeover/plan.js";
import { onNode } from "../takeover/services.js";

export interface OneNodeFacts {
  readonly nodes: readonly Node[];
  /** Those of all stacks. */
  readonly services: readonly Service[];
  /** The ids of the nodes that have a volume or a pinned directory, by its name. */
  readonly copies: ReadonlyMap<string, readonly string[]>;
  /** The node on which the client runs. */
  readonly ownNodeId?: string | undefined;
}

export interface OneNodePlan {
  readonly stack: Stack;
  /** Says where the project runs, and why. */
  readonly line?: string;
  readonly warning?: string;
}

/** The service that has to see the project's containers. */
export interface NodeWatcher {
  readonly name: string;
  readonly spec: ServiceSpec;
}

const SOCKET = /\/docker\.sock$|^(?:\/var)?\/run$/;
const WHOLE_HOST = /^\/(?:proc|sys)?$/;

function binds(spec: ServiceSpec, path: RegExp): boolean {
  return mountsOf(spec).some(({ type, source }) => type === MountType.BIND && path.test(cleanPath(source)));
}

export function mountsSocket(spec: ServiceSpec): boolean {
  return binds(spec, SOCKET);
}

/** Whether a service sees only its own node, so that its project has to run there. */
export function watchesNode(spec: ServiceSpec): boolean {
  return !isSpread(spec) && (binds(spec, SOCKET) || binds(spec, WHOLE_HOST));
}

/**
 * Finds the project's service with the socket, or else that of another project with which it shares a network, or else
 * the project's service that measures its host.
 */
export function findWatcher(
  stack: Stack,
  services: readonly Service[],
  networks: readonly Network[],
): NodeWatcher | undefined {
  const find = (among: readonly NodeWatcher[], path: RegExp) =>
    among.find(({ spec }) => !isSpread(spec) && binds(spec, path));
  const shared = networks.filter((one) => stack.external.networks.includes(nameOf(one))).map(({ id }) => id);
  const others = services
    .filter((one) => stackOf(one) !== stack.name && hasComposeMeaning(one.spec?.annotations?.labels))
    .filter(({ spec }) => serviceNetworks(spec).some(({ target }) => shared.includes(target)))
    .map((one) => ({ name: nameOf(one), spec: one.spec! }));
  return find([...stack.services, ...others], SOCKET) ?? find(stack.services, WHOLE_HOST);
}

/** Constrains the services that are new or have such a constraint. No other one is touched, so none of them moves. */
export function planOneNode(stack: Stack, watcher: NodeWatcher, facts: OneNodeFacts): OneNodePlan {
  const { nodes, services } = facts;
  const live = new Map(services.filter((one) => stackOf(one) === stack.name).map((one) => [nameOf(one), one.spec]));
  const constrainedNode = (service: StackService) =>
    nodes.find(({ id }) => live.get(nameOf(service))?.task?.placement?.constraints.includes(nodeConstraint(id)));
  const isConstrained = (service: StackService) =>
    live.get(nameOf(service))?.task?.placement?.constraints.some((one) => one.startsWith(nodeConstraint("")));
  const together = stack.services.filter(({ spec }) => !isSpread(spec));
  const constrainsNew = live.size === 0 || together.some(isConstrained);
  const candidates = together.filter((one) => (live.has(nameOf(one)) ? isConstrained(one) : constrainsNew));
  const node = bestNode(nodes, (node) => [
    fits(watcher.spec, node, facts),
    candidates.filter(({ spec }) => fits(spec, node, facts)).length,
    node.spec?.availability !== Availability.DRAIN,
    candidates.some((one) => constrainedNode(one) === node),
    takesTasks(node),
    node.id === facts.ownNodeId,
    // Only there does the socket also show the cluster.
    node.role === NodeRole.MANAGER,
  ]);
  if (!node) return { stack };
  const constrained = candidates.filter(({ spec }) => fits(spec, node, facts));
  const mayLeave = ({ spec }: NodeWatcher) => nodes.some((other) => other !== node && fits(spec, other, facts));
  const apart = together.filter((one) => !constrained.includes(one) && mayLeave(one)).map(({ name }) => name);
  const spread = stack.services.filter((one) => !together.includes(one)).map(({ name }) => name);
  const through = binds(watcher.spec, SOCKET) ? "Docker's socket" : "the host's files";
  const reason = `${watcher.name} sees only its own node through ${through}`;
  const except = spread.length > 0 ? `; the "deploy:" settings of ${shortList(spread)} allow other nodes` : "";
  const remedy =
    constrained.length < candidates.length
      ? `their constraints, devices or data keep them off node ${nodeName(node)}`
      : 'to bring the project onto one node, run "tsctl down" and then "tsctl up"';
  const isOwn = stack.services.some((one) => one === watcher);
  const loose = isOwn || !mayLeave(watcher) ? apart : [watcher.name, ...apart];
  return {
    stack: {
      ...stack,
      services: stack.services.map((one) => (constrained.includes(one) ? onNode(one, node.id) : one)),
    },
    ...(constrained.length > 0 &&
      loose.length === 0 && { line: `${stack.name} runs on node ${nodeName(node)}: ${reason}${except}` }),
    ...(loose.length > 0 && { warning: `${reason}, and ${shortList(loose)} may run on another node; ${remedy}` }),
  };
}

export function fits(spec: ServiceSpec, node: Node, { copies }: OneNodeFacts): boolean {
  const hasData = pinnedVolumes([{ spec }]).every((name) => copies.get(name)?.includes(node.id) ?? true);
  return hasData && allowedNodes(spec, [node]).length > 0 && lackOfNodes(spec, [node]) === undefined;
}

export function takesTasks(node: Node): boolean {
  const { description } = node;
  const runsContainers = description?.engine?.labels[ENGINE_PROBLEM_LABEL] === undefined;
  return acceptsTasks(node) && runsContainers && !isDockerNode(description);
}

/** Returns the node with the highest scores, of which an earlier one outweighs all later ones; then the first name. */
export function bestNode(
  nodes: readonly Node[],
  scoresOf: (node: Node) => readonly (number | boolean)[],
): Node | undefined {
  const scored = nodes.map((node) => ({ node, scores: scoresOf(node).map(Number) }));
  const lead = (a: readonly number[], b: readonly number[]) => a.map((score, at) => score - b[at]!).find(Boolean) ?? 0;
  return scored.sort((a, b) => lead(b.scores, a.scores) || nodeName(a.node).localeCompare(nodeName(b.node)))[0]?.node;
}
