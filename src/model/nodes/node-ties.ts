/**
 * A tie is a `node.id` constraint that tswarm has given a service: `tsctl up` for a takeover, a path that is not pinned
 * or a service that depends on its host, and a migration for its volumes. The module is pure.
 */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { nodeConstraint } from "../constraint.js";
import { hasComposeMeaning } from "../stacks/compose-meaning.js";
import { withConstraints } from "../stacks/user-stop.js";
import { quote } from "../text/shell-quote.js";
import { heldNode, withHold } from "../volumes/migration-hold.js";

/** The constraints that stop a global service have this word in place of an id. */
const NO_NODE = /^stopped(?:-|$)/;

/** Returns the id of the node to which a service is tied. In a project's file, such a constraint looks the same. */
export function tiedNode(spec: ServiceSpec | undefined): string | undefined {
  if (!hasComposeMeaning(spec?.annotations?.labels)) return heldNode(spec);
  const prefix = nodeConstraint("");
  return spec?.task?.placement?.constraints
    .flatMap((one) => (one.startsWith(prefix) ? one.slice(prefix.length) : []))
    .find((id) => !NO_NODE.test(id));
}

/** Returns the specification without its tie to a node. @param toNodeId gets the tie instead */
export function withoutTie(spec: ServiceSpec, nodeId: string, toNodeId?: string): ServiceSpec {
  if (tiedNode(spec) !== nodeId) return spec;
  const plain = heldNode(spec) === nodeId ? withHold(spec, undefined) : spec;
  const others = plain.task!.placement!.constraints.filter((one) => one !== nodeConstraint(nodeId));
  return withConstraints(plain, toNodeId ? [...others, nodeConstraint(toNodeId)] : others);
}

/** Writes the command that recovers all that a dead node had. @param node its name or id */
export function retireCommand(node: string): string {
  return `tsctl node retire --restore ${quote(node)}`;
}
