import type {
  GetNodeRequest,
  GetNodeResponse,
  ListNodesRequest,
  ListNodesResponse,
  RemoveNodeRequest,
  RemoveNodeResponse,
  UpdateNodeRequest,
  UpdateNodeResponse,
} from "../../api/generated/docker/swarmkit/v1/control.js";
import {
  NodeSpec_Availability as Availability,
  NodeSpec_Membership as Membership,
  type NodeSpec,
} from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { labelsAt } from "../../model/labels/label-faults.js";
import { failedPrecondition, invalidArgument } from "../../rpc/status-error.js";
import type { StoreReader } from "../../store/tables.js";
import { orphanTasks, revokeNode } from "../ca/remove-node.js";
import { existing } from "../calls/refusals.js";
import { checkManagerRelease } from "../cluster-level.js";
import { checkPromotion } from "../docker-guards/feature-use.js";
import { atVersion, type ControlContext, controlMethods, type Methods } from "./context.js";
import { anyOf, fitsFilters, hasLabels } from "./filter.js";
import { checkId } from "./validation/name.js";
import { checkLabels, labelRegistry } from "./validation/service-labels.js";

export function nodeMethods(context: ControlContext): Methods {
  return controlMethods(context, { getNode, listNodes }, { updateNode, removeNode });
}

function getNode({ store }: ControlContext, { nodeId }: GetNodeRequest): GetNodeResponse {
  return { node: store.view((read) => existing(read, "node", checkId("node", nodeId))) };
}

function listNodes({ store }: ControlContext, { filters }: ListNodesRequest): ListNodesResponse {
  const nodes = store.view((read) => read.all("node"));
  return {
    nodes: nodes.filter(
      (node) =>
        fitsFilters(filters, {
          id: node.id,
          name: node.description?.hostname ?? "",
          labels: node.description?.engine?.labels ?? {},
        }) &&
        hasLabels(node.spec?.annotations?.labels ?? {}, filters?.nodeLabels) &&
        anyOf(filters?.roles, (role) => node.role === role) &&
        anyOf(filters?.memberships, (membership) => node.spec?.membership === membership),
    ),
  };
}

async function updateNode(
  context: ControlContext,
  { nodeId, nodeVersion, spec }: UpdateNodeRequest,
): Promise<UpdateNodeResponse> {
  const { store, cause } = context;
  checkId("node", nodeId);
  if (!spec) throw invalidArgument("invalid argument: node spec is missing");
  await store.update((tx) => {
    const node = existing(tx, "node", nodeId);
    checkNodeSpec(spec);
    const stored = labelsAt("node", node.spec?.annotations?.labels);
    checkLabels(labelsAt("node", spec.annotations?.labels), stored, labelRegistry(context.features));
    if (spec.desiredRole === NodeRole.WORKER && node.spec?.desiredRole === NodeRole.MANAGER) {
      checkDemotion(context, nodeId, tx);
    }
    if (spec.desiredRole === NodeRole.MANAGER && node.spec?.desiredRole !== NodeRole.MANAGER) {
      checkManagerRelease(tx, node);
      checkPromotion(tx, node, context.features);
    }
    tx.update("node", { ...atVersion(node, nodeVersion), spec });
  }, cause);
  return { node: store.view((read) => read.get("node", nodeId)) };
}

function checkNodeSpec({ availability, membership, desiredRole }: NodeSpec): void {
  if (Availability[availability] === undefined || Membership[membership] === undefined) {
    throw invalidArgument("invalid argument: unknown availability or membership");
  }
  if (desiredRole !== NodeRole.WORKER && desiredRole !== NodeRole.MANAGER) {
    throw invalidArgument("invalid argument: unknown role");
  }
}

/** Refuses a demotion that would leave a cluster that nobody can change. @throws StatusError (FAILED_PRECONDITION) */
function checkDemotion({ raft }: ControlContext, nodeId: string, read: StoreReader): void {
  const others = read
    .find("node", "role", String(NodeRole.MANAGER))
    .filter((node) => node.id !== nodeId && node.spec?.desiredRole === NodeRole.MANAGER && raft.isMember(node.id));
  if (others.length === 0) throw failedPrecondition("attempting to demote the last manager of the swarm");
  if (raft.isMember(nodeId) && !raft.canRemove(nodeId)) {
    throw failedPrecondition(
      `attempting to demote node ${nodeId}: can't remove member from the raft: this would result in a loss of quorum`,
    );
  }
}

/** How long a removal waits for a demotion that has begun; a cluster with a quorum needs less than a second for it. */
const DEMOTION_TIMEOUT_MS = 10_000;
/** The check reads only memory, so it can run often enough that the user notices no delay. */
const DEMOTION_POLL_MS = 50;

/** Waits until a node that was demoted is no member of the raft cluster any more, so that `node demote` and `node rm` can follow each other at once. */
async function untilDemoted({ store, clock, raft }: ControlContext, nodeId: string): Promise<void> {
  const endMs = clock.now() + DEMOTION_TIMEOUT_MS;
  const isDemoting = () =>
    raft.isMember(nodeId) &&
    store.view((read) => read.get("node", nodeId))?.spec?.desiredRole === NodeRole.WORKER &&
    clock.now() < endMs;
  while (isDemoting()) await new Promise<void>((wake) => clock.after(DEMOTION_POLL_MS, wake));
}

async function removeNode(context: ControlContext, { nodeId, force }: RemoveNodeRequest): Promise<RemoveNodeResponse> {
  checkId("node", nodeId);
  const { store, clock, raft, cause } = context;
  await untilDemoted(context, nodeId);
  await store.update((tx) => {
    const node = existing(tx, "node", nodeId);
    if (raft.isMember(nodeId)) {
      if (node.spec?.desiredRole === NodeRole.WORKER)
        throw failedPrecondition(
          `node ${nodeId} was demoted, but is still a member of the raft cluster; ` +
            "the demotion can finish only while more than half of the managers are reachable; " +
            'to check the managers, run "tsctl node ls", then repeat the removal',
        );
      throw failedPrecondition(
        `node ${nodeId} is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal`,
      );
    }
    if (node.status?.state === NodeState.READY && !force) {
      throw failedPrecondition(`node ${nodeId} is not down and can't be removed`);
    }
    revokeNode(tx, node, clock.now());
  }, cause);
  await orphanTasks(store, nodeId);
  return {};
}
