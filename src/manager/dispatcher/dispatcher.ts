/**
 * The dispatcher is the part of a manager that serves agents, whether the manager leads or not: it holds sessions, receives heartbeats, and sends
 * nodes their tasks from its own store. Whatever must be written is sent to the leader.
 */

import { isIP } from "node:net";
import { type NodeDescription, NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { RefusedReport } from "../../api/generated/tswarm/v1/dispatcher.js";
import type { CallContext } from "../../rpc/server-call.js";
import { aborted, notFound, permissionDenied, unavailable } from "../../rpc/status-error.js";
import type { Caller } from "../../security/identity.js";
import type { StoreEvent } from "../../store/change.js";
import type { StoreReader } from "../../store/tables.js";
import { LEVELS } from "../cluster-level.js";
import type { Dependencies } from "../dependencies.js";
import type { MemberAddress } from "../manager-list.js";
import { changesRecovery, RECOVERIES } from "../recovery-holds.js";
import type { TaskAmendment } from "../task-rules/task-amendment.js";
import { AgentSession } from "./agent-session.js";
import { AssignmentWriter } from "./assignment-writer.js";
import { DebouncedFlusher } from "./debounced-flusher.js";
import type { LeaderLink } from "./leader-link.js";
import { LeaderSwitch } from "./leader-switch.js";
import { HeartbeatPeriod, NodeSessions, type SessionOrigin } from "./node-sessions.js";
import { OverdueHeartbeats } from "./overdue-heartbeats.js";
import { SessionUpdates } from "./session-updates.js";
import type { StatusReport } from "./status-collector.js";

export interface DispatcherOptions extends Dependencies<"store" | "clock" | "random" | "identity"> {
  /** The id of the node that this manager runs on. */
  readonly managerNodeId: string;
  /** Returns the address at which other nodes reach this manager at present, for example "10.0.0.1:4242". */
  readonly managerAddress: string | (() => string);
  /** Returns the members of the log. After they have changed, {@link Dispatcher.refresh} must be called. */
  readonly members?: () => readonly MemberAddress[];
  readonly amendments?: readonly TaskAmendment[];
}

/** A node's request for a session that has not been established yet. */
interface PendingRegistration {
  /** True once the leader has recorded that this manager holds the node. */
  isHeld: boolean;
  /** True when the node has since registered with another manager. */
  isOvertaken: boolean;
}

/** Sessions are kept without a leader for this many heartbeat periods. That is less than the grace period, so agents have time to try another manager. */
const LEADERLESS_PERIODS = 2;
/** The lower bound keeps a short heartbeat period from ending sessions during an ordinary election. */
const MIN_LEADERLESS_MS = 3000;
/** The upper bound keeps a long heartbeat period from tying agents to a partitioned manager. */
const MAX_LEADERLESS_MS = 10_000;

const SUPERSEDED = aborted("the node started a new session");
const SUPERSEDED_ELSEWHERE = aborted("the node is marked down, or started a session with another manager");
const LEADERLESS = unavailable("this manager lost contact with the leader: try another manager");

export class Dispatcher {
  readonly #options: DispatcherOptions;
  readonly #sessions: NodeSessions;
  readonly #overdue: OverdueHeartbeats;
  readonly #agentSessions = new Map<string, AgentSession>();
  /** The pending registrations of each node; a node that retries has more than one. */
  readonly #registering = new Map<string, Set<PendingRegistration>>();
  readonly #leader: LeaderSwitch;
  readonly #period = new HeartbeatPeriod();
  readonly #updates: SessionUpdates;
  readonly #writer = new AssignmentWriter();
  readonly #flusher: DebouncedFlusher<AgentSession>;
  #isServing = false;
  #stopReason: Error | undefined;
  #endWatch: () => void = () => {};
  /** Cancels the timeout that ends all sessions; it is set while there is no leader. */
  #cancelLeaderlessTimeout: (() => void) | undefined;

  constructor(options: DispatcherOptions) {
    const { store, clock, random, managerNodeId } = options;
    this.#options = options;
    this.#flusher = new DebouncedFlusher(store.turns, (agentSession) => agentSession.flush());
    const self = () => ({ peer: { nodeId: managerNodeId, addr: this.#address() }, weight: 1 });
    this.#updates = new SessionUpdates(self, options.members);
    this.#sessions = new NodeSessions(
      clock,
      random,
      () => this.#period.settings,
      (nodeId, graceMs) => this.#ended(nodeId, graceMs),
    );
    this.#leader = new LeaderSwitch(clock, () => this.#leaderlessTimeoutMs);
    this.#overdue = new OverdueHeartbeats(clock, (nodeId, isOverdue) => this.#leader.overdue(nodeId, isOverdue));
  }

  start(): void {
    const { store, amendments = [] } = this.#options;
    const { end } = store.viewAndWatch(
      (read) => {
        this.#period.resync(read);
        this.#updates.refresh(read);
      },
      [
        { kind: "task" },
        { kind: "node" },
        { kind: "cluster" },
        RECOVERIES.selector,
        LEVELS.selector,
        ...amendments.flatMap(({ selectors }) => selectors),
      ],
      (events) => this.#handleEvents(events),
    );
    this.#endWatch = end;
  }

  /** Stops the dispatcher at once; it accepts nothing afterwards. */
  stop(reason: Error = unavailable("the manager is stopping")): void {
    this.#stopReason = reason;
    this.#isServing = false;
    this.#endWatch();
    this.#cancelLeaderlessTimeout?.();
    this.#flusher.stop();
    this.#leader.stop(reason);
    this.#sessions.endAll(reason);
    for (const nodeId of [...this.#agentSessions.keys()]) this.#closeAgentSession(nodeId);
  }

  /** Whether nodes may connect here: while a leader accepts what they report, or did so a moment ago. */
  get isServing(): boolean {
    return this.#isServing;
  }

  /** The number of nodes that have a session here. */
  get sessions(): number {
    return this.#sessions.size;
  }

  /** Sets the link to the current leader; undefined while the leader is unreachable. Sessions are kept for a while in the meantime. */
  follow(link: LeaderLink | undefined): void {
    if (this.#stopReason) return;
    if (link) {
      this.#cancelLeaderlessTimeout?.();
      this.#cancelLeaderlessTimeout = undefined;
      this.#isServing = true;
      this.#leader.attach(link, this.#sessions.held());
      for (const nodeId of this.#overdue.nodeIds) this.#leader.overdue(nodeId, true);
      return;
    }
    this.#leader.detach();
    if (!this.#isServing || this.#cancelLeaderlessTimeout) return;
    this.#cancelLeaderlessTimeout = this.#options.clock.after(this.#leaderlessTimeoutMs, () =>
      this.withdraw(LEADERLESS),
    );
  }

  /** Ends all sessions, and accepts none until there is a link to a leader again. */
  withdraw(reason: Error): void {
    this.#cancelLeaderlessTimeout?.();
    this.#cancelLeaderlessTimeout = undefined;
    this.#isServing = false;
    this.#sessions.endAll(reason);
    for (const nodeId of [...this.#agentSessions.keys()]) this.#closeAgentSession(nodeId);
  }

  /** Sends the managers, roots and keys to all nodes if they have changed. */
  refresh(): void {
    if (!this.#options.store.view((read) => this.#updates.refresh(read))) return;
    for (const agentSession of this.#agentSessions.values()) this.#flusher.note(agentSession);
  }

  /** Ends sessions that the leader has declared over. */
  superseded(nodeIds: readonly string[]): void {
    for (const nodeId of nodeIds) {
      for (const registration of this.#registering.get(nodeId) ?? [])
        if (registration.isHeld) registration.isOvertaken = true;
      this.#sessions.endOf(nodeId, SUPERSEDED_ELSEWHERE);
    }
  }

  /**
   * Establishes the session of a node.
   * @param isOpen tells whether the node still waits for the session
   * @param instance identifies the agent's process, when the agent reports it
   * @returns undefined when the node no longer waits
   * @throws StatusError
   */
  async begin(
    context: CallContext,
    description: NodeDescription | undefined,
    isOpen: () => boolean,
    instance = "",
  ): Promise<AgentSession | undefined> {
    const { store, identity } = this.#options;
    const caller = identity.identify(context);
    const { nodeId } = caller;
    const origin = { instance, address: store.view((read) => addressOf(caller, read, this.#address())) };
    const registration = { isHeld: false, isOvertaken: false };
    const others = this.#registering.get(nodeId);
    if (others) others.add(registration);
    else this.#registering.set(nodeId, new Set([registration]));
    let isAdmitted = false;
    try {
      await this.#leader.arrive({ nodeId, description, ...origin }, () => {
        registration.isHeld = true;
        registration.isOvertaken = false;
      });
      isAdmitted = isOpen() && !this.#stopReason && !registration.isOvertaken;
    } finally {
      this.#finishRegistration(nodeId, registration, isAdmitted);
    }
    if (this.#stopReason) throw this.#stopReason;
    if (registration.isOvertaken) throw SUPERSEDED_ELSEWHERE;
    return isAdmitted ? this.#open(nodeId, origin) : undefined;
  }

  /** Finds the caller's session. @throws StatusError as {@link NodeSessions.check} */
  agentSessionOf(context: CallContext, sessionId: string): AgentSession {
    const { nodeId } = this.#options.identity.identify(context);
    this.#sessions.check(nodeId, sessionId);
    return this.#agentSessions.get(nodeId)!;
  }

  /** Takes a heartbeat. @returns the milliseconds within which the next one is expected @throws StatusError */
  beat({ session }: AgentSession): number {
    return this.#overdue.expect(session.nodeId, this.#sessions.beat(session.nodeId, session.id));
  }

  /** Takes a heartbeat of a node that is told its period only when the period changes. */
  beatRegularly({ session }: AgentSession): number {
    return this.#overdue.expect(session.nodeId, this.#sessions.beatRegularly(session.nodeId, session.id));
  }

  /** Resolves when all reports have been written, except those that are refused. @throws StatusError */
  report({ session }: AgentSession, reports: readonly StatusReport[]): Promise<readonly RefusedReport[]> {
    this.#sessions.check(session.nodeId, session.id);
    return this.#leader.report(session.nodeId, reports);
  }

  /** Reports as {@link report} does, but accepts all reports or none, as far as this manager knows. @throws StatusError PERMISSION_DENIED */
  reportAll(agentSession: AgentSession, reports: readonly StatusReport[]): Promise<readonly RefusedReport[]> {
    this.#options.store.view((read) => {
      for (const { taskId } of reports) {
        const owner = read.get("task", taskId)?.nodeId;
        if (owner && owner !== agentSession.nodeId) {
          throw permissionDenied(`task ${taskId} is not assigned to node ${agentSession.nodeId}`);
        }
      }
    });
    return this.report(agentSession, reports);
  }

  /** Ends the session of a node that has disconnected. */
  end(agentSession: AgentSession): void {
    this.#sessions.end(agentSession.session, unavailable("the session stream was closed"));
  }

  /** Sends pending messages now that the node reads again. */
  drained(agentSession: AgentSession): void {
    this.#flusher.note(agentSession);
  }

  get #leaderlessTimeoutMs(): number {
    const { periodMs } = this.#period.settings;
    return Math.min(Math.max(LEADERLESS_PERIODS * periodMs, MIN_LEADERLESS_MS), MAX_LEADERLESS_MS);
  }

  #open(nodeId: string, origin: SessionOrigin): AgentSession {
    const { store, amendments } = this.#options;
    const session = this.#sessions.open(nodeId, SUPERSEDED, origin);
    // The leader may have been told that the earlier session was overdue while this one was being registered.
    if (this.#overdue.nodeIds.has(nodeId)) this.#leader.overdue(nodeId, false);
    this.#closeAgentSession(nodeId);
    this.#overdue.expect(nodeId, this.#period.settings.periodMs);
    const agentSession = new AgentSession({ session, store, updates: this.#updates, writer: this.#writer, amendments });
    this.#agentSessions.set(nodeId, agentSession);
    return agentSession;
  }

  #closeAgentSession(nodeId: string): void {
    const agentSession = this.#agentSessions.get(nodeId);
    if (!agentSession) return;
    this.#agentSessions.delete(nodeId);
    this.#overdue.forget(nodeId);
    this.#flusher.delete(agentSession);
    agentSession.close();
  }

  /** Removes a pending registration after the leader has answered it. */
  #finishRegistration(nodeId: string, registration: PendingRegistration, isAdmitted: boolean): void {
    const all = this.#registering.get(nodeId)!;
    all.delete(registration);
    if (all.size === 0) this.#registering.delete(nodeId);
    if (isAdmitted || all.size > 0 || this.#sessions.has(nodeId)) return;
    const { periodMs, graceFactor } = this.#period.settings;
    this.#leader.left(nodeId, periodMs * graceFactor);
  }

  #ended(nodeId: string, graceMs: number): void {
    this.#closeAgentSession(nodeId);
    // While the node's next session is being established, the leader must not take the node to have left.
    if (!this.#registering.has(nodeId)) this.#leader.left(nodeId, graceMs);
  }

  #handleEvents(events: readonly StoreEvent[]): void {
    let hasChanged = false;
    for (const event of events) {
      if (event.kind === "task") {
        const { object, previous } = event;
        this.#noteTask(object.nodeId, object.id, event.action === "remove" ? undefined : object);
        if (previous && previous.nodeId !== object.nodeId) this.#noteTask(previous.nodeId, object.id, undefined);
      } else if (event.kind === "node") {
        const { id, role } = event.object;
        if (event.action === "remove") {
          this.#sessions.endOf(id, notFound(`node ${id} was removed from the cluster`));
        } else {
          const agentSession = this.#agentSessions.get(id);
          if (agentSession) this.#flusher.note(agentSession);
        }
        if (role === NodeRole.MANAGER || event.previous?.role === NodeRole.MANAGER) hasChanged = true;
      } else if (event.kind === "cluster") {
        this.#options.store.view((read) => this.#period.resync(read));
        hasChanged = true;
      } else if (event.kind === "resource" && event.object.kind === LEVELS.kind) {
        hasChanged = true;
      } else if (changesRecovery(event)) {
        for (const agentSession of this.#agentSessions.values()) this.#flusher.note(agentSession);
      }
    }
    if (hasChanged) this.refresh();
    this.#amendAgain(events);
  }

  #amendAgain(events: readonly StoreEvent[]): void {
    const { store, amendments = [] } = this.#options;
    const others = events.filter(({ kind }) => kind !== "task");
    const tasks = store.view((read) =>
      others.flatMap((event) => amendments.flatMap((one) => one.concerned(event, read))),
    );
    for (const task of new Set(tasks)) this.#noteTask(task.nodeId, task.id, task);
  }

  #noteTask(nodeId: string, id: string, task: Parameters<AgentSession["noteTask"]>[1]): void {
    const agentSession = this.#agentSessions.get(nodeId);
    if (agentSession?.noteTask(id, task)) this.#flusher.note(agentSession);
  }

  #address(): string {
    const { managerAddress } = this.#options;
    return typeof managerAddress === "string" ? managerAddress : managerAddress();
  }
}

/** Returns the address of a node that calls, without the port. A node that calls over a manager's unix socket is on the same host. */
export function addressOf({ peer, forwardedBy }: Caller, read: StoreReader, managerAddress: string): string {
  const host = hostOf(peer);
  if (isIP(host)) return host;
  return hostOf(read.get("node", forwardedBy ?? "")?.managerStatus?.addr || managerAddress);
}

function hostOf(address: string): string {
  return address
    .replace(/^(?:ipv[46]:)?\[?/, "")
    .replace(/\]?:\d+$/, "")
    .replace(/^::ffff:/, "");
}
