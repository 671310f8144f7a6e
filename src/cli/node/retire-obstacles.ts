/** Finds what keeps a service of a dead node off all other nodes. The module is pure. */
import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { acceptsTasks } from "../../model/nodes/node-state.js";
import { withoutTie } from "../../model/nodes/node-ties.js";
import { withConstraints } from "../../model/stacks/user-stop.js";
import { allowedNodes } from "../../operations/volumes/left-data-warnings.js";
import { lackOfNodes } from "../../rollout/checks/node-obstacles.js";
import type { NodeFacts } from "./retire-data.js";

/**
 * - "inactive": a node could run the service, but is drained or paused.
 * - "constraints": those of the user's that the most suitable node does not satisfy.
 * - "other": no node is ready, or none has the devices or privileges.
 */
export type Obstacle =
  | { readonly kind: "inactive"; readonly node: Node }
  | { readonly kind: "constraints"; readonly constraints: readonly string[] }
  | { readonly kind: "other" };

/** Whether a node suits a service once its tie to the dead node is lifted. */
export function canRun({ spec }: Service, other: Node, { node }: NodeFacts): boolean {
  const freed = withoutTie(spec!, node.id);
  return allowedNodes(freed, [other]).length > 0 && lackOfNodes(freed, [other]) === undefined;
}

/** @returns undefined if a node can take the service */
export function obstacleOf(service: Service, facts: NodeFacts): Obstacle | undefined {
  const suited = facts.nodes.filter((node) => node.status?.state === NodeState.READY && canRun(service, node, facts));
  if (suited.some(acceptsTasks)) return undefined;
  if (suited[0]) return { kind: "inactive", node: suited[0] };
  const spec = withoutTie(service.spec!, facts.node.id);
  const unsatisfiedBy = (node: Node): readonly string[] =>
    (spec.task?.placement?.constraints ?? []).filter(
      (one) => allowedNodes(withConstraints(spec, [one]), [node]).length === 0,
    );
  const [constraints] = facts.nodes
    .filter((node) => acceptsTasks(node) && lackOfNodes(spec, [node]) === undefined)
    .map(unsatisfiedBy)
    .sort((a, b) => a.length - b.length);
  return constraints ? { kind: "constraints", constraints } : { kind: "other" };
}
