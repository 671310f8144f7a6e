/**
 * Finds the node that has the container of a project's replica, and decides whether the replica waits for it. After a reboot, a node reports the end of
 * its tasks before it can take new ones, because its engine has yet to start and to run a test container.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { nodeMatches } from "../../model/constraint.js";
import { canEncrypt } from "../../model/encryption/node-encryption.js";
import { isActive, isDown } from "../../model/nodes/node-state.js";
import type { StoreReader } from "../../store/tables.js";
import type { TaskHooks } from "../orchestrator/task-hooks.js";
import { isProjectReplica } from "../task-rules/own-container.js";
import type { ClusterState } from "./cluster-state.js";
import type { NodeEntry } from "./node-entry.js";
import { rulesOf } from "./pending-group.js";
import { carriesIpv6, hasPlugins, type NodeNeeds } from "./plugins.js";
import { failureRank } from "./recent-failures.js";
import type { Requirements } from "./requirements.js";

/** How long a replica waits for its former node. The hold "container" names this time. */
export const FORMER_NODE_WAIT_MS = 60_000;

interface FormerNodeView {
  readonly state: ClusterState;
  readonly features: NodeNeeds & Pick<TaskHooks, "containers">;
}

/** @returns undefined when the task has no container to return to, or would probably fail there */
export function formerEntry(read: StoreReader, { state, features }: FormerNodeView, task: Task): NodeEntry | undefined {
  const former = isProjectReplica(task) ? features.containers?.formerNode(read, task) : undefined;
  const entry = former && state.entry(former.nodeId);
  if (!entry || entry.isDiskFull) return undefined;
  return former.failsToStart && failureRank(entry, rulesOf(task).version) > 0 ? undefined : entry;
}

/**
 * Whether the node lacks what a host gets back by itself after a reboot: its session, its engine with the plugins, or a
 * part of its network. Nobody waits for a node that is down, or that an operator has ruled out.
 */
export function isComingBack({ node, isOpen }: NodeEntry, wanted: Requirements): boolean {
  if (!node || isDown(node) || !isActive(node)) return false;
  if (!wanted.constraints || !nodeMatches(wanted.constraints, node)) return false;
  const hasNetwork = (!wanted.needsIpv6 || carriesIpv6(node)) && canEncrypt(node, wanted.encryptions);
  return !(isOpen && hasNetwork && hasPlugins(wanted.plugins, node));
}
