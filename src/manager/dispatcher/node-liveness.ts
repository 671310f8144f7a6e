/**
 * The leader's record of node liveness: each node either has a session with one manager, which holds it, or is expected to reconnect. The class is pure:
 * times go in, and node status changes come out. A node without a session first becomes DISCONNECTED or UNKNOWN and gets no new tasks; then it is DOWN,
 * and its tasks are rescheduled. The partition guard limits how many nodes are declared down.
 */
import { NodeStatus_State as NodeState, type NodeStatus } from "../../api/generated/docker/swarmkit/v1/types.js";
import { DeadlineWheel } from "../../async/deadline-wheel.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { RESTART_GRACE_MS } from "../../model/nodes/restarts.js";
import { RESTARTING_TEXT, writeNodeNotes } from "../../model/status/node-notes.js";
import { DEFAULT_PERIOD_MS, type HeartbeatSettings } from "./node-sessions.js";
import { countLosses, maxLosses, nextLossCheckMs } from "./partition-guard.js";

/** A manager that holds node sessions, for the lifetime of its link to the leader. */
export interface SessionHolder {
  /** The id of the manager's node. */
  readonly managerId: string;
}

export interface LivenessSettings extends HeartbeatSettings {
  /** After a leader change, nodes or their managers have this many heartbeat periods to reach the new leader. */
  readonly takeoverFactor: number;
}

export interface InitialNodeState {
  readonly id: string;
  readonly isDown: boolean;
  /** The approximate time at which it was declared down, in milliseconds since 1970. */
  readonly downSinceMs: number;
  /** Since when its daemon may have been away for an announced restart; absent when none is announced. */
  readonly restartingSinceMs?: number | undefined;
}

/** A change of a node's status that must be written to the store. */
export interface NodeStatusChange extends Omit<NodeStatus, "addr"> {
  readonly nodeId: string;
}

interface Entry {
  holder: SessionHolder | undefined;
  /** Whether the holder waits for a heartbeat that was due. */
  isOverdue: boolean;
  /** The time at which it was declared down; undefined while it is not down. */
  downSinceMs: number | undefined;
  /** The time at which an awaited node counts as down. */
  downAtMs: number;
  /** Whether a restart of its daemon is announced. */
  isAnnounced: boolean;
  /** Until when an awaited node is not down all the same, because its daemon restarts; 0 for other nodes. */
  restartEndsMs: number;
  away: Omit<NodeStatusChange, "nodeId">;
}

/** A node that is down before its grace period has ended. */
export interface EarlyLoss {
  readonly change: NodeStatusChange;
  /** The manager that still holds its session. */
  readonly holder: SessionHolder | undefined;
}

/** The resolution of deadlines. It is small compared with a heartbeat period, and lets many nodes share one timer. */
const SLOT_MS = 100;
/** A node without a session becomes DISCONNECTED after this many heartbeat periods, so that a quick reconnect does not change its state. */
const DISCONNECTED_PERIODS = 1;
/** After a leader change, a node becomes UNKNOWN only after this many periods, because its manager must first reconnect too. */
const UNKNOWN_PERIODS = 2;

const DISCONNECTED = {
  state: NodeState.DISCONNECTED,
  message: "node is currently trying to find new manager",
} as const;
export const RESTARTING = {
  state: NodeState.DISCONNECTED,
  ...writeNodeNotes({ kind: "restarting", text: RESTARTING_TEXT, paths: [] }),
} as const;
const DOWN = { state: NodeState.DOWN, message: "heartbeat failure" } as const;
export const SILENT = {
  ...DOWN,
  report: { ...writeNodeNotes({ kind: "plain", text: DOWN.message, paths: [] }).report!, isSilent: true },
} as const;
const LEADER_CHANGED = {
  state: NodeState.UNKNOWN,
  message: "no heartbeat since the leader changed",
} as const;

export class NodeLiveness {
  readonly #settings: () => LivenessSettings;
  readonly #entries = new Map<string, Entry>();
  readonly #held = new Map<SessionHolder, Set<string>>();
  readonly #deadlines = new DeadlineWheel<string>(SLOT_MS);

  constructor(settings: () => LivenessSettings) {
    this.#settings = settings;
  }

  /** The time at which {@link sweep} must be called next. */
  get nextMs(): number | undefined {
    return this.#deadlines.nextMs;
  }

  holderOf(nodeId: string): SessionHolder | undefined {
    return this.#entries.get(nodeId)?.holder;
  }

  /** Starts a term after another manager has led: the nodes that were alive then are awaited for longer than usual. */
  begin(nodes: Iterable<InitialNodeState>, nowMs: number): void {
    const { periodMs, takeoverFactor } = this.#settings();
    for (const { id, isDown, downSinceMs, restartingSinceMs } of nodes) {
      const entry = this.#entry(id);
      entry.isAnnounced = restartingSinceMs !== undefined;
      if (isDown) {
        entry.downSinceMs = downSinceMs;
        continue;
      }
      if (restartingSinceMs !== undefined) entry.restartEndsMs = restartingSinceMs + RESTART_GRACE_MS;
      entry.away = LEADER_CHANGED;
      entry.downAtMs = nowMs + periodMs * takeoverFactor;
      this.#deadlines.set(id, nowMs + periodMs * UNKNOWN_PERIODS);
    }
  }

  /** Records that a node has begun a session. @returns the manager that held it until now, when it was another one */
  arrived(nodeId: string, holder: SessionHolder): SessionHolder | undefined {
    const entry = this.#entry(nodeId);
    const earlier = entry.holder;
    if (earlier && earlier !== holder) this.#held.get(earlier)?.delete(nodeId);
    this.#hold(nodeId, entry, holder);
    entry.downSinceMs = undefined;
    return earlier === holder ? undefined : earlier;
  }

  /**
   * Records the existing sessions of a manager that has connected.
   * @returns the sessions that are over: the node is unknown, is down (it has to begin anew), or is with another manager by now
   */
  claimed(nodeIds: readonly string[], holder: SessionHolder): readonly string[] {
    return nodeIds.filter((nodeId) => {
      const entry = this.#entries.get(nodeId);
      if (!entry || entry.downSinceMs !== undefined || (entry.holder && entry.holder !== holder)) return true;
      this.#hold(nodeId, entry, holder);
      return false;
    });
  }

  /** Records that a session has ended. @param graceMs how long the node still counts as alive */
  left(nodeId: string, holder: SessionHolder, graceMs: number, nowMs: number): void {
    const entry = this.#entries.get(nodeId);
    if (entry?.holder !== holder) return;
    this.#held.get(holder)?.delete(nodeId);
    this.#await(nodeId, entry, nowMs + graceMs, nowMs);
  }

  /** Records whether the holder of a node's session waits for a heartbeat that was due. */
  overdue(nodeId: string, holder: SessionHolder, isOverdue: boolean): void {
    const entry = this.#entries.get(nodeId);
    if (entry?.holder === holder) entry.isOverdue = isOverdue;
  }

  /** Records whether a restart of a node's daemon is announced. One that has begun keeps its time when the announcement is withdrawn. */
  announced(nodeId: string, isAnnounced: boolean, nowMs: number): void {
    const entry = this.#entries.get(nodeId);
    if (!entry || entry.isAnnounced === isAnnounced) return;
    entry.isAnnounced = isAnnounced;
    if (isAnnounced && this.#deadlines.has(nodeId)) entry.restartEndsMs ||= nowMs + RESTART_GRACE_MS;
  }

  /** Records that a host answers no probes. It gets no time for a restart, and so has the deadline of any other node. */
  hostSilent(nodeId: string, nowMs: number): void {
    const entry = this.#entries.get(nodeId);
    if (!entry?.restartEndsMs) return;
    entry.restartEndsMs = 0;
    if (this.#deadlines.has(nodeId)) this.#deadlines.set(nodeId, nowMs);
  }

  /**
   * Declares nodes down whose hosts seem dead, if their sessions are lost or overdue too, and as far as the partition guard allows. The others keep
   * their deadlines, and so do all nodes when the operator has chosen the heartbeat period.
   */
  hostsDied(nodeIds: readonly string[], nowMs: number): readonly EarlyLoss[] {
    if (this.#settings().periodMs !== DEFAULT_PERIOD_MS) return [];
    const silent = nodeIds.filter((nodeId) => {
      const entry = this.#entries.get(nodeId);
      return entry && entry.downSinceMs === undefined && (!entry.holder || entry.isOverdue);
    });
    if (silent.length === 0) return [];
    return silent.slice(0, this.#allowedLosses(nowMs)).map((nodeId) => {
      const entry = this.#entries.get(nodeId)!;
      const { holder } = entry;
      if (holder) this.#held.get(holder)?.delete(nodeId);
      this.#deadlines.delete(nodeId);
      entry.holder = undefined;
      entry.downSinceMs = nowMs;
      return { change: { nodeId, ...DOWN }, holder };
    });
  }

  /** Records that a manager is unreachable or no longer leads, so that nobody vouches for its nodes. */
  holderGone(holder: SessionHolder, nowMs: number): void {
    const { periodMs, graceFactor } = this.#settings();
    const held = this.#held.get(holder);
    this.#held.delete(holder);
    for (const nodeId of held ?? [])
      this.#await(nodeId, this.#entries.get(nodeId)!, nowMs + periodMs * graceFactor, nowMs);
  }

  /** Records a node that was just added to the store. It is not awaited until it has connected. */
  created(nodeId: string): void {
    this.#entry(nodeId);
  }

  removed(nodeId: string): void {
    const entry = this.#entries.get(nodeId);
    if (!entry) return;
    this.#entries.delete(nodeId);
    this.#deadlines.delete(nodeId);
    if (entry.holder) this.#held.get(entry.holder)?.delete(nodeId);
  }

  /**
   * Returns the status changes of the nodes whose deadline has passed.
   * @param wasSuspended true when the manager itself was suspended: those nodes get a new grace period
   */
  sweep(nowMs: number, wasSuspended: boolean): readonly NodeStatusChange[] {
    const due = this.#deadlines.take(nowMs);
    if (due.length === 0) return [];
    const changes: NodeStatusChange[] = [];
    const lost: string[] = [];
    const { periodMs, graceFactor } = this.#settings();
    for (const nodeId of due) {
      const entry = this.#entries.get(nodeId)!;
      if (wasSuspended) {
        this.#await(nodeId, entry, nowMs + periodMs * graceFactor, nowMs);
      } else if (entry.restartEndsMs > nowMs) {
        changes.push({ nodeId, ...RESTARTING });
        this.#deadlines.set(nodeId, entry.restartEndsMs);
      } else if (entry.downAtMs <= nowMs) {
        lost.push(nodeId);
      } else {
        changes.push({ nodeId, ...entry.away });
        this.#deadlines.set(nodeId, entry.downAtMs);
      }
    }
    if (lost.length > 0) changes.push(...this.#declareDown(lost, nowMs));
    return changes;
  }

  #declareDown(nodeIds: readonly string[], nowMs: number): readonly NodeStatusChange[] {
    const allowed = this.#allowedLosses(nowMs);
    const recheckMs = allowed < nodeIds.length ? nextLossCheckMs(this.#known(), nowMs) : 0;
    return nodeIds.map((nodeId, i) => {
      const entry = this.#entries.get(nodeId)!;
      if (i < allowed) {
        entry.downSinceMs = nowMs;
        return { nodeId, ...DOWN };
      }
      this.#deadlines.set(nodeId, Math.max(recheckMs, nowMs + SLOT_MS));
      const message =
        "heartbeat failure; not marked down: too many nodes stopped responding at once, so the managers may be partitioned";
      return { nodeId, state: NodeState.UNKNOWN, message };
    });
  }

  #allowedLosses(nowMs: number): number {
    const counts = countLosses(this.#known(), nowMs);
    return Math.max(0, maxLosses(counts.nodes) - counts.lost);
  }

  *#known() {
    for (const [id, { downSinceMs }] of this.#entries) {
      yield { id, isDown: downSinceMs !== undefined, downSinceMs: downSinceMs ?? 0 };
    }
  }

  #await(nodeId: string, entry: Entry, downAtMs: number, nowMs: number): void {
    entry.holder = undefined;
    entry.away = DISCONNECTED;
    entry.downAtMs = downAtMs;
    const { periodMs, graceFactor } = this.#settings();
    const lastHeardMs = downAtMs - periodMs * graceFactor;
    if (entry.isAnnounced) entry.restartEndsMs ||= lastHeardMs + RESTART_GRACE_MS;
    this.#deadlines.set(nodeId, Math.min(downAtMs, nowMs + periodMs * DISCONNECTED_PERIODS));
  }

  #hold(nodeId: string, entry: Entry, holder: SessionHolder): void {
    entry.holder = holder;
    entry.isOverdue = false;
    entry.restartEndsMs = 0;
    this.#deadlines.delete(nodeId);
    const held = getOrAdd(this.#held, holder, () => new Set());
    held.add(nodeId);
  }

  #entry(nodeId: string): Entry {
    return getOrAdd(this.#entries, nodeId, () => ({
      holder: undefined,
      isOverdue: false,
      downSinceMs: undefined,
      downAtMs: 0,
      isAnnounced: false,
      restartEndsMs: 0,
      away: DISCONNECTED,
    }));
  }
}
