/** The node registry writes the state of nodes to the store as they connect, fall silent, and stay unreachable. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type NodeDescription,
  NodeRole,
  NodeStatus_State as NodeState,
  NodeStatus,
  TaskState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { NodeStatusReport } from "../../api/generated/tswarm/v1/node_report.js";
import type { Clock } from "../../async/clock.js";
import { EXCLUSIVE_LABEL } from "../../model/labels/task-label.js";
import { isBelowLevel, releaseOfNode } from "../../model/nodes/levels.js";
import { isHostSilent, isOutdated } from "../../model/nodes/node-state.js";
import { hasRestarted, withAnnouncement } from "../../model/nodes/restarts.js";
import { permissionDenied } from "../../rpc/status-error.js";
import type { Store } from "../../store/store.js";
import type { Transaction } from "../../store/transaction.js";
import { levelOf } from "../cluster-level.js";
import { newNode } from "../new-node.js";
import type { TaskHooks } from "../orchestrator/task-hooks.js";
import { hasEnded, stateOf, statusAt } from "../task-rules/task-life.js";
import type { NodeStatusChange } from "./node-liveness.js";
import type { SessionOrigin } from "./node-sessions.js";
import { WriteBatches } from "./write-batches.js";

export interface NodeRegistration extends SessionOrigin {
  readonly nodeId: string;
  readonly description: NodeDescription | undefined;
}

interface Registration extends NodeRegistration {
  readonly message: string;
  readonly report: NodeStatusReport | undefined;
  isRefused: boolean;
}

/** Registrations wait only briefly for others, and not at all once they fill a commit. The queue is large because all nodes may reconnect at once. */
const BATCH = { gatherMs: 2, enough: 200, most: 100_000 } as const;

export class NodeRegistry {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #features: TaskHooks;
  readonly #registrations: WriteBatches<Registration>;

  constructor(store: Store, clock: Clock, features: TaskHooks) {
    this.#features = features;
    this.#store = store;
    this.#clock = clock;
    this.#registrations = new WriteBatches(store, BATCH, register);
  }

  /**
   * Registers a node that has connected, and makes it READY. This is written in any case, so that a manager that has applied it has also applied all
   * that other managers told the node.
   * @param message that of the node's status, like the report
   * @throws StatusError PERMISSION_DENIED for a node that was removed, RESOURCE_EXHAUSTED when too many connect at once
   */
  async register(arrival: NodeRegistration, message = "", report?: NodeStatusReport): Promise<void> {
    const registration = { ...arrival, message, report, isRefused: false };
    await this.#registrations.add([registration]);
    if (registration.isRefused) throw permissionDenied(`node ${arrival.nodeId} was removed from the cluster`);
  }

  /** Writes the states of nodes. @param isStillValid called at the time of the write, because the node may have connected meanwhile */
  async mark(changes: readonly NodeStatusChange[], isStillValid: (change: NodeStatusChange) => boolean): Promise<void> {
    await this.#store.batch(changes, (tx, change) => {
      const node = tx.get("node", change.nodeId);
      if (!node || !isStillValid(change)) return;
      const { state, message, report } = change;
      const isSame = node.status?.state === state && node.status.message === message;
      if (isSame && (!report?.isSilent || isHostSilent(node))) return;
      const status = { state, message, report, addr: node.status?.addr ?? "" };
      tx.update("node", withOutdatedMark(tx, { ...node, status }));
    });
  }

  /** Records the version of a node that is refused for its age, so that clients can name the node. */
  async noteTooOld({ nodeId, description, address }: NodeRegistration): Promise<void> {
    await this.#store.update((tx) => {
      const node = tx.get("node", nodeId);
      if (!node || (isOutdated(node) && releaseOfNode(node.description) === releaseOfNode(description))) return;
      const status = NodeStatus.fromPartial({ ...node.status, addr: address });
      tx.update("node", markedOutdated({ ...node, description, status }));
    });
  }

  /** Marks the tasks of a node as orphaned that has been DOWN for so long that nobody counts on them any more; this frees their resources. */
  async orphanTasks(nodeId: string): Promise<void> {
    const tasks = this.#store.view((read) => read.find("task", "node", nodeId).map(({ id }) => id));
    await this.#store.batch(tasks, (tx, id) => {
      if (tx.get("node", nodeId)?.status?.state !== NodeState.DOWN) return;
      // Time does not prove that a task has ended, so an exclusive one holds back its replacement until its node is back or removed.
      const task = tx.get("task", id);
      const service = task && tx.get("service", task.serviceId);
      if (service ? this.#features.isExclusive(tx, service, task.slot) : task?.annotations?.labels[EXCLUSIVE_LABEL])
        return;
      this.#orphan(tx, id, "its node has been down for too long");
    });
  }

  /** Marks the tasks of removed nodes as orphaned, because the manager that removed a node may have stopped before it did so. */
  async orphanTasksOfGoneNodes(): Promise<void> {
    const tasks = this.#store.view((read) =>
      read.all("task").filter((task) => task.nodeId !== "" && !hasEnded(task) && !read.get("node", task.nodeId)),
    );
    await this.#store.batch(tasks, (tx, { id, nodeId }) => {
      if (!tx.get("node", nodeId)) this.#orphan(tx, id, "its node was removed from the cluster");
    });
  }

  #orphan(tx: Transaction, taskId: string, message: string): void {
    const task = tx.get("task", taskId);
    if (!task || hasEnded(task) || stateOf(task) < TaskState.ASSIGNED) return;
    const change = { state: TaskState.ORPHANED, message };
    tx.update("task", { ...task, status: statusAt(task.status, change, this.#clock.now()) });
  }
}

function register(tx: Transaction, registration: Registration): void {
  const { nodeId, description, address, message, report } = registration;
  const [cluster] = tx.all("cluster");
  registration.isRefused = cluster !== undefined && Object.hasOwn(cluster.blacklistedCertificates, nodeId);
  if (registration.isRefused) return;
  const known = tx.get("node", nodeId);
  const node = withOutdatedMark(tx, {
    ...(known ?? newNode(nodeId, NodeRole.WORKER, cluster)),
    ...(hasRestarted(known, registration.instance) && { spec: withAnnouncement(known?.spec, undefined) }),
    description,
    status: { state: NodeState.READY, message, report, addr: address },
  });
  if (known) tx.update("node", node);
  else tx.create("node", node);
}

/** The level does not rise while an outdated node is ready, so the mark of a ready node cannot become stale. */
function withOutdatedMark(tx: Transaction, node: Node): Node {
  const isReady = node.status?.state === NodeState.READY;
  return isReady && isBelowLevel(node.description, levelOf(tx)) ? markedOutdated(node) : node;
}

function markedOutdated(node: Node): Node {
  const report = NodeStatusReport.fromPartial({ ...node.status?.report, isOutdated: true });
  return { ...node, status: NodeStatus.fromPartial({ ...node.status, report }) };
}
