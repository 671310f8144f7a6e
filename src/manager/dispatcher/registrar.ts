/**
 * The registrar is the leader's part of the dispatcher, for one term: it writes what nodes and the managers that hold them report, and declares nodes
 * DOWN that no manager holds.
 */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { PathNote } from "../../api/generated/tswarm/v1/node_report.js";
import { timestampMs } from "../../api/time.js";
import { DeadlineTimer } from "../../async/deadline-timer.js";
import { DeadlineWheel } from "../../async/deadline-wheel.js";
import { isTooOld, PREVIOUS_RELEASE, releaseOfNode } from "../../model/nodes/levels.js";
import { isDown, isHostSilent } from "../../model/nodes/node-state.js";
import { restartAnnouncement } from "../../model/nodes/restarts.js";
import { readNodeNotes, writeNodeNotes } from "../../model/status/node-notes.js";
import { PHRASE } from "../../model/status/sentences.js";
import { failedPrecondition, unavailable } from "../../rpc/status-error.js";
import { isTermOver } from "../calls/write-error.js";
import type { Dependencies } from "../dependencies.js";
import type { TaskHooks } from "../orchestrator/task-hooks.js";
import { type LeaderLink, LinkLostError } from "./leader-link.js";
import { NodeLiveness, type NodeStatusChange, type SessionHolder, SILENT } from "./node-liveness.js";
import { type NodeRegistration, NodeRegistry } from "./node-registry.js";
import {
  HeartbeatPeriod,
  type HeldNode,
  isOtherMachine,
  type SessionOrigin,
  TAKEOVER_FACTOR,
} from "./node-sessions.js";
import { RegistrationLimit } from "./registration-limit.js";
import { StatusCollector, type StatusReport } from "./status-collector.js";

export interface RegistrarOptions extends Dependencies<"store" | "clock" | "log"> {
  readonly features: TaskHooks;
  /** The id of this manager's node. */
  readonly managerNodeId: string;
  /** Whether a node's host answers no probes at present. */
  readonly isSilent?: (nodeId: string) => boolean;
}

/** The tasks of a node that has been down for this long become ORPHANED, as in SwarmKit. */
const ORPHAN_AFTER_MS = 24 * 3_600_000;
/** A resolution of a second is ample for a deadline of a day. */
const ORPHAN_SLOT_MS = 1000;
/** The delay after a failed write of node states. Rescheduling waits for the write, but a busy log needs time to drain. */
const RETRY_MS = 1000;
/** How long a cloned machine stays reported in its original's status. It exceeds the agent's retry interval of some seconds, so the status does not flap. */
const CLONE_REPORT_MS = 60_000;

export class Registrar {
  readonly #options: RegistrarOptions;
  readonly #registry: NodeRegistry;
  readonly #statuses: StatusCollector;
  readonly #limit = new RegistrationLimit();
  readonly #period = new HeartbeatPeriod();
  readonly #liveness: NodeLiveness;
  readonly #deadlineTimer: DeadlineTimer;
  /** The agents that speak for the nodes that are held, by node id. */
  readonly #origins = new Map<string, SessionOrigin>();
  /** When each node first had a session in this term. */
  readonly #backSinceMs = new Map<string, number>();
  /** Nodes whose identity a cloned machine also claims, each with the function that cancels the expiry of that report. */
  readonly #cloned = new Map<string, () => void>();
  /** What the status messages of ready nodes say of cloned machines and of broken paths, by node id. */
  readonly #cloneNotes = new Map<string, string>();
  readonly #pathNotes = new Map<string, readonly PathNote[]>();
  /** Nodes that are DOWN, and the time at which their tasks become orphaned. */
  readonly #orphans = new DeadlineWheel<string>(ORPHAN_SLOT_MS);
  readonly #orphanTimer: DeadlineTimer;
  #stopped = false;
  #endWatch: () => void = () => {};

  constructor(options: RegistrarOptions) {
    const { store, clock, managerNodeId } = options;
    this.#options = options;
    this.#registry = new NodeRegistry(store, clock, options.features);
    this.#statuses = new StatusCollector(store, clock, managerNodeId);
    this.#liveness = new NodeLiveness(() => ({ ...this.#period.settings, takeoverFactor: TAKEOVER_FACTOR }));
    this.#deadlineTimer = new DeadlineTimer(clock, (nowMs, lateMs) => this.#checkDeadlines(nowMs, lateMs));
    this.#orphanTimer = new DeadlineTimer(clock, (nowMs) => this.#orphan(nowMs));
  }

  start(): void {
    const { store, clock } = this.#options;
    const { seen, end } = store.viewAndWatch(
      (read) => {
        this.#period.resync(read);
        return read.all("node");
      },
      [{ kind: "node" }, { kind: "cluster" }],
      (events) => {
        for (const event of events) {
          if (event.kind === "cluster") store.view((read) => this.#period.resync(read));
          if (event.kind !== "node") continue;
          if (event.action === "remove") this.#removed(event.object.id);
          else this.#updateOrphanDeadline(event.object);
          if (event.action === "create") this.#liveness.created(event.object.id);
          if (event.action === "update") this.#markReady(event.object);
          this.#liveness.announced(event.object.id, restartAnnouncement(event.object) !== undefined, clock.now());
        }
        this.#arm();
      },
    );
    this.#endWatch = end;
    const before = seen.map((node) => ({
      id: node.id,
      isDown: node.status?.state === NodeState.DOWN,
      downSinceMs: timestampMs(node.meta?.updatedAt),
      restartingSinceMs: restartingSinceMs(node, clock.now()),
    }));
    this.#liveness.begin(before, clock.now());
    for (const node of seen) {
      this.#updateOrphanDeadline(node);
      const { paths } = readNodeNotes(node.status);
      if (paths.length > 0) this.#pathNotes.set(node.id, paths);
    }
    this.#arm();
    this.#attempt("orphan the tasks of removed nodes", this.#registry.orphanTasksOfGoneNodes());
  }

  /** Stops the registrar at once; it accepts nothing afterwards. */
  stop(): void {
    this.#stopped = true;
    this.#endWatch();
    for (const forget of this.#cloned.values()) forget();
    this.#deadlineTimer.stop();
    this.#orphanTimer.stop();
  }

  /**
   * Opens the link of a manager that reports for its nodes.
   * @param superseded called with the nodes whose session there is over
   */
  open(managerId: string, superseded: (nodeIds: readonly string[]) => void): RegistrarLink {
    const link = new RegistrarLink(managerId, superseded, {
      claim: (held) => this.#claim(link, held),
      arrive: (arrival, held) => this.#arrive(link, arrival, held),
      report: (nodeId, reports) => this.#report(nodeId, reports),
      left: (nodeId, graceMs) => this.#left(link, nodeId, graceMs),
      overdue: (nodeId, isOverdue) => this.#liveness.overdue(nodeId, link, isOverdue),
    });
    return link;
  }

  /** Closes the link of a manager that is unreachable. */
  close(link: RegistrarLink): void {
    link.isClosed = true;
    if (this.#stopped) return;
    this.#liveness.holderGone(link, this.#options.clock.now());
    this.#arm();
  }

  /** Declares nodes down whose hosts seem dead, as far as {@link NodeLiveness.hostsDied} agrees. @returns those nodes */
  hostsDied(nodeIds: readonly string[]): readonly string[] {
    if (this.#stopped) return [];
    const losses = this.#liveness.hostsDied(nodeIds, this.#options.clock.now());
    if (losses.length === 0) return [];
    this.#write(losses.map(({ change }) => ({ ...change, ...SILENT })));
    for (const { change, holder } of losses) (holder as RegistrarLink | undefined)?.superseded([change.nodeId]);
    this.#arm();
    return losses.map(({ change }) => change.nodeId);
  }

  /**
   * Takes note of a host that answers no probes. Its daemon gets no more time for an announced restart. If its node is
   * down, the status records the silence, because nobody probes that host afterwards.
   */
  hostSilent(nodeId: string): void {
    this.#liveness.hostSilent(nodeId, this.#options.clock.now());
    const node = this.#options.store.view((read) => read.get("node", nodeId));
    if (isDown(node) && !isHostSilent(node) && !this.#stopped) this.#write([{ nodeId, ...SILENT }]);
    this.#arm();
  }

  /** Returns when a node first had a session in this term; undefined until it has. */
  backSince(nodeId: string): number | undefined {
    return this.#backSinceMs.get(nodeId);
  }

  /** The notes on broken paths, by node id; at first those of the last leader. */
  get brokenPaths(): ReadonlyMap<string, readonly PathNote[]> {
    return this.#pathNotes;
  }

  /** Changes the notes on the broken paths of some nodes, which their status shows while they are ready. */
  setBrokenPaths(notes: ReadonlyMap<string, readonly PathNote[]>): void {
    if (this.#stopped) return;
    for (const [nodeId, paths] of notes) {
      if (paths.length === 0) this.#pathNotes.delete(nodeId);
      else this.#pathNotes.set(nodeId, paths);
    }
    this.#write([...notes.keys()].map((nodeId) => this.#ready(nodeId)));
  }

  #claim(link: RegistrarLink, held: readonly HeldNode[]): void {
    if (this.#stopped) return;
    // A leader of the previous release may have admitted a node that this one refuses when it registers again.
    const { tooOld = [], nodeIds = [] } = this.#options.store.view((read) =>
      Object.groupBy(
        held.map(({ nodeId }) => nodeId),
        (nodeId) => (isTooOld(read.get("node", nodeId)?.description) ? "tooOld" : "nodeIds"),
      ),
    );
    const stale = [...tooOld, ...this.#liveness.claimed(nodeIds, link)];
    if (stale.length > 0) link.superseded(stale);
    for (const { nodeId, origin } of held) {
      if (origin && this.#liveness.holderOf(nodeId) === link) this.#origins.set(nodeId, origin);
    }
    this.#options.store.view((read) => {
      for (const nodeId of nodeIds) this.#markReady(read.get("node", nodeId));
    });
    this.#arm();
  }

  async #arrive(link: RegistrarLink, arrival: NodeRegistration, held: () => void = () => {}): Promise<void> {
    const { nodeId } = arrival;
    if (this.#stopped) throw new LinkLostError();
    const first = this.#liveness.holderOf(nodeId) && this.#origins.get(nodeId);
    if (first && isOtherMachine(first, arrival)) throw this.#refuseClone(arrival, first);
    if (isTooOld(arrival.description)) {
      await withLinkLostError(() => this.#registry.noteTooOld(arrival));
      throw failedPrecondition(
        `the managers refuse this node, because it runs tswarm ${releaseOfNode(arrival.description)} and they work only with ${PREVIOUS_RELEASE} or later; to upgrade this node, run "tsctl upgrade USER@HOST" with the cluster's version of tsctl`,
      );
    }
    if (!this.#limit.admit(nodeId, this.#options.clock.now())) {
      throw unavailable(`node ${nodeId} exceeded rate limit count of registrations`);
    }
    this.#cloneNotes.delete(nodeId);
    const { message, report } = this.#ready(nodeId);
    await withLinkLostError(() => this.#registry.register(arrival, message, report));
    if (this.#stopped) throw new LinkLostError();
    const earlier = this.#liveness.arrived(nodeId, link) as RegistrarLink | undefined;
    this.#origins.set(nodeId, { instance: arrival.instance, address: arrival.address });
    held();
    // A deadline may have passed while the registration was written, and have been committed together with it.
    this.#markReady(this.#options.store.view((read) => read.get("node", nodeId)));
    earlier?.superseded([nodeId]);
    // The manager disconnected while this was written, so nobody vouches for the node.
    if (link.isClosed) this.#liveness.holderGone(link, this.#options.clock.now());
    this.#arm();
  }

  /** Refuses a copied machine. The status of the node itself reports the copy for as long as the copy tries to connect. */
  #refuseClone({ nodeId, address }: NodeRegistration, first: SessionOrigin): Error {
    const { clock, log } = this.#options;
    const forget = this.#cloned.get(nodeId);
    if (forget) forget();
    else
      log(
        `rejected a machine at ${address} with the same identity as node ${nodeId}, which is at ${first.address}; if the rejected machine is a clone, run "tsctl leave --force" on the clone, then join it again`,
        "warning",
      );
    this.#cloned.set(
      nodeId,
      clock.after(CLONE_REPORT_MS, () => {
        this.#cloned.delete(nodeId);
        this.#cloneNotes.delete(nodeId);
        if (!this.#stopped) this.#write([this.#ready(nodeId)]);
      }),
    );
    this.#cloneNotes.set(
      nodeId,
      `a machine at ${address} ${PHRASE.clonedNode}, which is at ${first.address}; run "tsctl leave --force" on that machine`,
    );
    this.#write([this.#ready(nodeId)]);
    return failedPrecondition(
      `node ${nodeId} is at ${first.address}, and this machine at ${address} has its identity; ` +
        'two machines cannot be the same node, so the managers refuse this machine; if this machine is a clone, run "tsctl leave --force" here, then join again',
    );
  }

  #report(nodeId: string, reports: readonly StatusReport[]) {
    if (this.#stopped) return Promise.reject(new LinkLostError());
    return withLinkLostError(() => this.#statuses.report(nodeId, reports));
  }

  #left(link: RegistrarLink, nodeId: string, graceMs: number): void {
    if (this.#stopped) return;
    this.#liveness.left(nodeId, link, graceMs, this.#options.clock.now());
    this.#arm();
  }

  /** Writes READY for a node that is held: a state that was written while its session began, or before that session was known, is out of date. */
  #markReady(node: Node | undefined): void {
    if (!node || !this.#liveness.holderOf(node.id)) return;
    if (!this.#backSinceMs.has(node.id)) this.#backSinceMs.set(node.id, this.#options.clock.now());
    const ready = this.#ready(node.id);
    if (node.status?.state !== ready.state || node.status.message !== ready.message) this.#write([ready]);
  }

  /** Returns the status that a node has while it is held. */
  #ready(nodeId: string): NodeStatusChange {
    const text = this.#cloneNotes.get(nodeId) ?? "";
    const paths = this.#pathNotes.get(nodeId) ?? [];
    return { nodeId, state: NodeState.READY, ...writeNodeNotes({ kind: text ? "clone" : "plain", text, paths }) };
  }

  #removed(nodeId: string): void {
    this.#liveness.removed(nodeId);
    this.#origins.delete(nodeId);
    this.#backSinceMs.delete(nodeId);
    this.#pathNotes.delete(nodeId);
    this.#orphans.delete(nodeId);
  }

  #checkDeadlines(nowMs: number, lateMs: number): void {
    const changes = this.#liveness.sweep(nowMs, lateMs > this.#period.settings.periodMs);
    const isSilent = ({ nodeId, state }: NodeStatusChange) =>
      state === NodeState.DOWN && this.#options.isSilent?.(nodeId);
    if (changes.length > 0)
      this.#write(changes.map((change) => (isSilent(change) ? { ...change, ...SILENT } : change)));
    this.#arm();
  }

  /** Writes states, and retries until they are written or the term is over. */
  #write(changes: readonly NodeStatusChange[]): void {
    const isStillValid = ({ nodeId, state, message }: NodeStatusChange) => {
      const isHeld = this.#liveness.holderOf(nodeId) !== undefined;
      return state === NodeState.READY ? isHeld && message === this.#ready(nodeId).message : !isHeld;
    };
    for (const { nodeId, state } of changes) if (state === NodeState.DOWN) this.#pathNotes.delete(nodeId);
    this.#registry.mark(changes, isStillValid).catch((error: unknown) => {
      if (this.#stopped || isTermOver(error)) return;
      this.#options.log(`dispatcher: cannot store the status of ${changes.length} nodes: ${error}`, "warning");
      this.#options.clock.after(RETRY_MS, () => {
        if (!this.#stopped) this.#write(changes);
      });
    });
  }

  /** Keeps the deadline at which a node that stays DOWN loses its tasks. */
  #updateOrphanDeadline({ id, status, meta }: Node): void {
    if (status?.state !== NodeState.DOWN) this.#orphans.delete(id);
    else if (!this.#orphans.has(id)) this.#orphans.set(id, timestampMs(meta?.updatedAt) + ORPHAN_AFTER_MS);
  }

  #orphan(nowMs: number): void {
    for (const nodeId of this.#orphans.take(nowMs)) {
      this.#attempt(`orphan the tasks of node ${nodeId}`, this.#registry.orphanTasks(nodeId));
    }
    this.#arm();
  }

  #arm(): void {
    if (this.#stopped) return;
    this.#deadlineTimer.set(this.#liveness.nextMs);
    this.#orphanTimer.set(this.#orphans.nextMs);
  }

  #attempt(what: string, done: Promise<void>): void {
    done.catch((error: unknown) => {
      if (!isTermOver(error)) this.#options.log(`dispatcher: cannot ${what}: ${error}`, "warning");
    });
  }
}

/** The leader's end of the link to a manager that holds node sessions. */
export class RegistrarLink implements SessionHolder, LeaderLink {
  isClosed = false;
  readonly managerId: string;
  readonly superseded: (nodeIds: readonly string[]) => void;
  readonly claim: LeaderLink["claim"];
  readonly arrive: LeaderLink["arrive"];
  readonly report: LeaderLink["report"];
  readonly left: LeaderLink["left"];
  readonly overdue: NonNullable<LeaderLink["overdue"]>;

  constructor(managerId: string, superseded: (nodeIds: readonly string[]) => void, link: LeaderLink) {
    this.managerId = managerId;
    this.superseded = superseded;
    this.claim = link.claim;
    this.arrive = link.arrive;
    this.report = link.report;
    this.left = link.left;
    this.overdue = link.overdue ?? (() => {});
  }
}

/** A restart that the last leader has seen begin does not get its whole time again. */
function restartingSinceMs(node: Node, nowMs: number): number | undefined {
  if (restartAnnouncement(node) === undefined) return undefined;
  return readNodeNotes(node.status).kind === "restarting" ? timestampMs(node.meta?.updatedAt) : nowMs;
}

async function withLinkLostError<T>(action: () => Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    throw isTermOver(error) ? new LinkLostError() : error;
  }
}
