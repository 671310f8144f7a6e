/**
 * Decides what a move does next, from what the host and the cluster are like now. It does not depend on what was done before, so the same rules continue
 * a move after a crash, and reverse one that has another goal by now. Pure.
 */
import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability, type NodeSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeRole,
  NodeStatus_State as NodeState,
  RaftMemberStatus_Reachability as Reachability,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { isAttachment, isDrained, isOver, isWanted } from "../../manager/task-rules/task-life.js";
import { nodeName } from "../../operations/objects.js";
import { type Side, sideOf } from "../survey.js";
import type { MigrationRecord } from "./move-folder.js";
import { type MigrationStep, SIDE_NAMES } from "./steps.js";

/** The host's side, as that program sees itself. */
export interface HostFacts {
  readonly side: Side;
  /** Whether it runs a manager, or still has the certificate of one. */
  readonly manages: boolean;
  /** Whether it has a session, and knows the other nodes' tasks. */
  readonly isConnected: boolean;
  /** The number of task containers that run. */
  readonly containers: number;
}

export interface ClusterFacts {
  readonly node: Node;
  readonly standIn: Node | undefined;
  /** The ids of those of the two that have joined the managers, but have not applied the log yet. */
  readonly replaying: ReadonlySet<string>;
  /** The node's tasks. */
  readonly tasks: readonly Task[];
}

export type Action =
  | { readonly kind: "update-node"; readonly node: Node; readonly change: Partial<NodeSpec> }
  | { readonly kind: "stop-containers" }
  | { readonly kind: "leave" }
  | { readonly kind: "enter" };

export interface NextStep {
  readonly step: MigrationStep;
  /** What to do; absent while the step only waits. */
  readonly action?: Action;
  /** What has to happen before the move goes on, after the words "waiting for". */
  readonly waitsFor: string;
}

/** The step of a host that is on neither side. It needs no manager. */
export function enter({ goal }: MigrationRecord): NextStep {
  return { step: "enter", action: { kind: "enter" }, waitsFor: `${SIDE_NAMES[goal]} to take the node's identity` };
}

/** @returns undefined when the node is on its new side, with its role */
export function nextStep(record: MigrationRecord, host: HostFacts, cluster: ClusterFacts): NextStep | undefined {
  if (host.side === record.goal) {
    return arrive(record, host, cluster) ?? activate(record, cluster) ?? restoreRoles(record, host, cluster);
  }
  const leave: NextStep = { step: "leave", action: { kind: "leave" }, waitsFor: `${SIDE_NAMES[host.side]} to leave` };
  return (record.isOnlyHost ? undefined : becomeWorker(host, cluster)) ?? drain(host, cluster) ?? leave;
}

export function isReachableManager({ managerStatus, spec, role }: Node): boolean {
  const isManager = role === NodeRole.MANAGER && spec?.desiredRole === NodeRole.MANAGER;
  return isManager && managerStatus?.reachability === Reachability.REACHABLE;
}

function becomeWorker(host: HostFacts, { node, standIn, replaying }: ClusterFacts): NextStep | undefined {
  if (node.spec?.desiredRole !== NodeRole.MANAGER) return settleAsWorker("demote", node, host.manages);
  if (!node.managerStatus) {
    // Docker's leader cannot demote a node that is no member of Raft. dockerd completes a promotion, also one that tswarmd could not.
    return host.side === "tswarm" ? undefined : { step: "demote", waitsFor: "an earlier promotion to complete" };
  }
  return (
    (standIn && promote("promote-stand-in", standIn, false, replaying)) ?? setRole("demote", node, NodeRole.WORKER)
  );
}

function drain({ containers }: HostFacts, { node, tasks }: ClusterFacts): NextStep | undefined {
  const step = "drain";
  if (!isDrained(node)) {
    const action = { kind: "update-node", node, change: { availability: Availability.DRAIN } } as const;
    return { step, action, waitsFor: "the managers to drain the node" };
  }
  const stopping = `${containers} ${containers === 1 ? "container" : "containers"} to stop`;
  // The agent of a node that is down stops nothing and reports nothing.
  if (node.status?.state === NodeState.DOWN) {
    return containers > 0 ? { step, action: { kind: "stop-containers" }, waitsFor: stopping } : undefined;
  }
  if (containers > 0) return { step, waitsFor: stopping };
  const left = tasks.filter((task) => !isAttachment(task) && !isOver(task));
  if (left.length === 0) return undefined;
  return { step, waitsFor: left.some(isWanted) ? "the managers to move the tasks" : "the node to report its tasks" };
}

function arrive({ goal }: MigrationRecord, host: HostFacts, { node }: ClusterFacts): NextStep | undefined {
  if (sideOf(node) !== goal || node.status?.state !== NodeState.READY) {
    return { step: "enter", waitsFor: "the node to be ready" };
  }
  return host.isConnected
    ? undefined
    : { step: "enter", waitsFor: "the node to learn the addresses of the tasks on other nodes" };
}

function activate(record: MigrationRecord, { node }: ClusterFacts): NextStep | undefined {
  // A paused node is active until its tasks are back.
  const hadTasks = Object.keys(record.running).length > 0;
  const availability =
    record.availability === Availability.PAUSE && hadTasks ? Availability.ACTIVE : record.availability;
  if (node.spec?.availability === availability) return undefined;
  const action = { kind: "update-node", node, change: { availability } } as const;
  return { step: "activate", action, waitsFor: "the managers to change the node" };
}

function restoreRoles(record: MigrationRecord, host: HostFacts, cluster: ClusterFacts): NextStep | undefined {
  const { node, standIn, replaying } = cluster;
  if (record.isOnlyHost || !record.wasManager) return undefined;
  const own = promote("promote", node, host.manages, replaying);
  if (own || !standIn) return own;
  if (standIn.spec?.desiredRole !== NodeRole.MANAGER) return settleAsWorker("demote-stand-in", standIn, false);
  if (!standIn.managerStatus) return { step: "demote-stand-in", waitsFor: "its promotion to complete" };
  return setRole("demote-stand-in", standIn, NodeRole.WORKER);
}

function promote(
  step: MigrationStep,
  node: Node,
  manages: boolean,
  replaying: ReadonlySet<string>,
): NextStep | undefined {
  if (node.spec?.desiredRole !== NodeRole.MANAGER) {
    return settleAsWorker(step, node, manages) ?? setRole(step, node, NodeRole.MANAGER);
  }
  if (!isReachableManager(node)) return { step, waitsFor: `${nodeName(node)} to join the managers` };
  // Docker counts a manager as reachable at once. Until it has applied the log it cannot lead, so no other manager may be demoted.
  return replaying.has(node.id) ? { step, waitsFor: `${nodeName(node)} to apply the Raft log` } : undefined;
}

/** Waits for a demotion that has begun: a node that is promoted meanwhile would keep the log of a member that was removed. */
function settleAsWorker(step: MigrationStep, node: Node, manages: boolean): NextStep | undefined {
  if (node.role === NodeRole.MANAGER) return { step, waitsFor: `the managers to let ${nodeName(node)} go` };
  return manages ? { step, waitsFor: "this node's manager to stop" } : undefined;
}

function setRole(step: MigrationStep, node: Node, desiredRole: NodeRole): NextStep {
  const action = { kind: "update-node", node, change: { desiredRole } } as const;
  return { step, action, waitsFor: `the managers to change the role of ${nodeName(node)}` };
}
