/** Finds Docker's nodes among the members of a view. dockerd gossips under a random name, which is new at each of its starts. Pure. */
import type { Node } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { GossipMember } from "../../../api/generated/tswarm/v1/members.js";
import { isDockerNode } from "../../../model/labels/node-labels.js";
import { isDockerMember } from "../../../model/network/gossip-member.js";
import { hasAnswered, type NodeView } from "./views.js";

/** Names Docker's members by their nodes, and leaves out the members that a node was before it moved or restarted. */
export function withDockerMembers(node: NodeView, nodes: readonly Node[]): NodeView {
  if (!hasAnswered(node)) return node;
  const docker = nodes.filter(({ description }) => isDockerNode(description));
  const dockerIds = new Set(docker.map(({ id }) => id));
  const idAt = new Map(docker.flatMap((one) => addressesOf(one).map((address) => [address, one.id] as const)));
  const current = new Map<string, GossipMember>();
  for (const member of node.view.members) {
    const isTheirs = isDockerMember(member.name);
    const name = (isTheirs && idAt.get(member.address)) || member.name;
    const isFormer = isTheirs ? name === member.name && !isPresent(member) : dockerIds.has(name);
    if (!isFormer && (isPresent(member) || !current.has(name))) current.set(name, { ...member, name });
  }
  return { ...node, view: { ...node.view, members: [...current.values()] } };
}

function isPresent({ state }: GossipMember): boolean {
  return state === "alive" || state === "suspect";
}

function addressesOf({ status, managerStatus }: Node): readonly string[] {
  return [status?.addr ?? [], managerStatus?.addr.replace(/^\[|\]?:\d+$/g, "") ?? []].flat();
}
