/**
 * Keeps a service from gathering on the first host that is back after all hosts were off. Its first replica starts at once. Beyond that, only as many
 * replicas are placed as ran on the nodes that are back, until the other nodes return or the wait is over.
 */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { compareTimes, timestampMs } from "../../api/time.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { COLD_START_WAIT_MS } from "../../model/nodes/cold-start.js";
import { isActive } from "../../model/nodes/node-state.js";
import type { StoreReader } from "../../store/tables.js";
import { hasEnded, stateOf } from "../task-rules/task-life.js";
import { predecessorId } from "../task-rules/task-succession.js";
import type { ClusterState } from "./cluster-state.js";
import { ACCEPTED, FilterSet } from "./filters.js";
import type { Decision } from "./placement.js";
import { lacksEngine } from "./plugins.js";
import type { Requirements } from "./requirements.js";

/** A node's return need not change the store, so tasks that wait are looked at again at this interval. */
const POLL_MS = 500;

/** Says when a node first had a session in this term; undefined until it has. */
export type BackSince = (nodeId: string) => number | undefined;

interface ServiceStart {
  /** The last task of each slot from before the term, but for those that the cluster itself has stopped. */
  readonly before: readonly Task[];
  /** When the first replica got a node. */
  firstMs: number | undefined;
  /** Whether the service was seen to have lost its tasks on several nodes. The loss of one host makes nothing wait. */
  isCold: boolean;
}

export class ColdStart {
  readonly #state: ClusterState;
  readonly #backSince: BackSince;
  readonly #beganMs: number;
  readonly #services = new Map<string, ServiceStart>();
  #retryAtMs: number | undefined;

  constructor(state: ClusterState, backSince: BackSince, nowMs: number) {
    this.#state = state;
    this.#backSince = backSince;
    this.#beganMs = nowMs;
  }

  /** When the tasks that wait are to be looked at again. */
  get retryAtMs(): number | undefined {
    return this.#retryAtMs;
  }

  /** Returns whether that time has come, once. */
  takeRetry(nowMs: number): boolean {
    if (this.#retryAtMs === undefined || nowMs < this.#retryAtMs) return false;
    this.#retryAtMs = undefined;
    return true;
  }

  /** Places a service's first replica on a node that is back. The store still shows the others as ready, and a task would be stuck there. */
  placeFirst(read: StoreReader, task: Task, wanted: Requirements, nowMs: number): Decision | undefined {
    if (nowMs >= this.#beganMs + COLD_START_WAIT_MS || !this.#startOf(read, task, wanted)?.before.length)
      return undefined;
    if (this.#placed(task).count > 0) return undefined;
    const open = [...this.#state.entries()].filter(({ isOpen }) => isOpen);
    const back = open.filter(({ id }) => this.#backSince(id) !== undefined);
    if (back.length === open.length) return undefined;
    const filters = new FilterSet(wanted);
    const [entry] = back
      .filter((one) => filters.verdict(one, 0, 0) === ACCEPTED)
      .sort((a, b) => a.diskRank - b.diskRank || a.tasks - b.tasks || a.rank - b.rank);
    const reservation = entry && this.#state.decide(task, entry, wanted.generic);
    if (!reservation) return undefined;
    this.placedOne(task, entry.id, nowMs);
    return { taskId: task.id, entry, node: entry.node!, generic: reservation.generic };
  }

  /** Returns how many tasks like this one may get a node now. */
  allowance(read: StoreReader, task: Task, wanted: Requirements, nowMs: number): number {
    const start = this.#startOf(read, task, wanted);
    if (!start) return Number.POSITIVE_INFINITY;
    const placed = this.#placed(task);
    start.firstMs ??= placed.sinceMs;
    if (nowMs >= (start.firstMs ?? nowMs) + COLD_START_WAIT_MS) return Number.POSITIVE_INFINITY;
    const awaited = start.before.filter((old) => this.#isAwaited(old, nowMs));
    if (awaited.length === 0) return Number.POSITIVE_INFINITY;
    const ended = start.before.filter(({ id }) => {
      const current = read.get("task", id);
      return !current || hasEnded(current);
    });
    start.isCold ||= new Set([...awaited, ...ended].map(({ nodeId }) => nodeId)).size > 1;
    if (!start.isCold) return Number.POSITIVE_INFINITY;
    return Math.max(1, start.before.length - awaited.length) - placed.count;
  }

  /** Records that a task has got a node. One that only seems ready does not start the wait. */
  placedOne({ serviceId }: Task, nodeId: string, nowMs: number): void {
    const start = this.#services.get(serviceId);
    if (start && this.#backSince(nodeId) !== undefined) start.firstMs ??= nowMs;
  }

  /** Records that tasks wait because their allowance is used up. */
  held(nowMs: number): void {
    this.#retryAtMs ??= nowMs + POLL_MS;
  }

  /** Whether the task's node is expected to take tasks soon: it has not been heard of, or has just come and still waits for its engine. */
  #isAwaited(old: Task, nowMs: number): boolean {
    const node = this.#state.entry(old.nodeId)?.node;
    if (!node || !isActive(node)) return false;
    const backMs = this.#backSince(node.id);
    return backMs === undefined || (nowMs < backMs + COLD_START_WAIT_MS && lacksEngine(old, node));
  }

  /** Counts the service's tasks on the nodes that are back and can run them, and says since when the first of those nodes is back. */
  #placed(task: Task): { readonly count: number; readonly sinceMs: number | undefined } {
    let count = 0;
    let sinceMs: number | undefined;
    for (const [row, tasks] of this.#state.service(task.serviceId)?.nodes ?? []) {
      const { id, isOpen, node } = this.#state.row(row);
      const backMs = this.#backSince(id);
      if (!isOpen || backMs === undefined || lacksEngine(task, node!)) continue;
      count += tasks;
      sinceMs = Math.min(backMs, sinceMs ?? backMs);
    }
    return { count, sinceMs };
  }

  /** Returns nothing for new services, for jobs and packed services, which are not spread, and for a successor, whose predecessor serves. */
  #startOf(read: StoreReader, task: Task, { strategy }: Requirements): ServiceStart | undefined {
    const { serviceId } = task;
    if (strategy !== "spread" || task.jobIteration || predecessorId(task) !== undefined) return undefined;
    if (timestampMs(read.get("service", serviceId)?.meta?.createdAt) >= this.#beganMs) return undefined;
    return getOrAdd(this.#services, serviceId, () => {
      const older = read
        .find("task", "service", serviceId)
        .filter(({ nodeId, meta }) => nodeId !== "" && timestampMs(meta?.createdAt) < this.#beganMs)
        .filter((old) => stateOf(old) !== TaskState.SHUTDOWN)
        .sort((a, b) => compareTimes(a.meta?.createdAt, b.meta?.createdAt));
      const before = [...new Map(older.map((old) => [old.slot, old])).values()];
      return { before, firstMs: undefined, isCold: false };
    });
  }
}
