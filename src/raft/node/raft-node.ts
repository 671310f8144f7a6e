/**
 * A member of the replicated log, as its users see it. The core decides by Raft's rules; what follows from that is done by the replication,
 * the peers and the snapshots.
 */
import type { RaftMember } from "../../api/generated/docker/swarmkit/v1/raft.js";
import type { ConfChange, Entry } from "../../api/generated/raftpb/raft.js";
import type { Ticks } from "../core/config.js";
import type { MemberId } from "../core/member-id.js";
import { RaftCore } from "../core/raft-core.js";
import type { PeerStatus } from "../transport/transport.js";
import { AppliedWaiters } from "./applied-waiters.js";
import { type Booted, boot } from "./boot.js";
import { proposeChange } from "./change-proposals.js";
import { outcomeUnknown, refusal, withoutRetryAdvice } from "./errors.js";
import { LeadershipControl } from "./leadership-control.js";
import { Lifecycle } from "./lifecycle.js";
import { Listeners } from "./listeners.js";
import { LostEntriesLogger } from "./lost-entries-logger.js";
import { MembershipChanges } from "./membership-changes.js";
import { statusFrom } from "./node-status.js";
import type { RaftNodeOptions } from "./options.js";
import { Peers } from "./peers.js";
import { Proposals } from "./proposals.js";
import {
  type JoinOptions,
  type JoinResult,
  type Leadership,
  type Member,
  type Raft,
  RaftError,
  type RaftStatus,
  type SnapshotSettings,
} from "./raft.js";
import { ReadBarriers } from "./read-barriers.js";
import { Replication } from "./replication.js";
import { Roster } from "./roster.js";
import { DEFAULT_SETTINGS, mixedTickMs, type RaftSettings } from "./settings.js";
import type { SnapshotResult } from "./snapshot-maker.js";
import { StateSnapshots } from "./state-snapshots.js";
import { Ticker } from "./ticker.js";

export class RaftNode<Local> implements Raft<Local> {
  readonly id: MemberId;
  readonly #options: RaftNodeOptions<Local>;
  readonly #settings: RaftSettings;
  readonly #core: RaftCore;
  readonly #lifecycle: Lifecycle;
  readonly #roster = new Roster();
  readonly #peers: Peers;
  readonly #proposals = new Proposals<Local>();
  readonly #reads: ReadBarriers;
  readonly #waiters = new AppliedWaiters();
  readonly #leadership: LeadershipControl;
  readonly #changes: MembershipChanges;
  readonly #lostEntries: LostEntriesLogger;
  readonly #snapshots: StateSnapshots;
  readonly #replication: Replication<Local>;
  readonly #ticker: Ticker;
  readonly #memberListeners: Listeners<[]>;
  /** The length of a tick among tswarm's managers. */
  #tickMs: number;
  #stopping: Promise<void> | undefined;

  /**
   * Starts a member from its storage, then connects it to the network. When this resolves, it may not have a leader yet, nor
   * all entries that were written elsewhere.
   * @throws RaftStartError, RaftError removed, and any error from the storage, the state machine or the request to join
   */
  static async start<Local>(options: RaftNodeOptions<Local>): Promise<RaftNode<Local>> {
    const settings = { ...DEFAULT_SETTINGS, ...options.settings };
    try {
      const booted = await boot(options, settings);
      const node = new RaftNode(options, settings, booted);
      await node.#open(booted);
      return node;
    } catch (error) {
      await Promise.allSettled([options.storage.close()]);
      throw error;
    }
  }

  private constructor(
    options: RaftNodeOptions<Local>,
    settings: RaftSettings,
    { identity, initial, foundation }: Booted,
  ) {
    const { storage, clock, random, stateMachine, log } = options;
    this.id = identity.id;
    this.#options = options;
    this.#settings = settings;
    this.#tickMs = settings.tickMs;
    this.#memberListeners = new Listeners("the members", log);
    this.#roster.restore(foundation.membership, foundation.confState);
    this.#core = new RaftCore({ ...settings, id: identity.id, random: () => random.next() }, initial);
    this.#lifecycle = new Lifecycle(log, {
      end: (reason) => this.#end(reason),
      close: () => this.#close(),
    });
    this.#reads = new ReadBarriers(this.#core, random, {
      retryTicks: Math.ceil(settings.electionTicks / 2),
      timeoutTicks: settings.readTimeoutTicks,
    });
    this.#lostEntries = new LostEntriesLogger(this.#core, log);
    const failed = (error: unknown) => this.#lifecycle.failed(error);
    this.#ticker = new Ticker(clock, settings.tickMs, () => this.#tick(), failed);
    const common = { self: this.id, storage, stateMachine, clock, core: this.#core, roster: this.#roster, settings };
    this.#peers = new Peers({
      ...common,
      newestSnapshot: () => this.#snapshots.newest,
      takeSnapshot: () => this.takeSnapshot(),
      wake: () => this.#replication.wakeNow(),
      removed: () => this.#lifecycle.removed("reported by the other managers"),
      failed,
    });
    const inUse = () => this.#peers.openSnapshots;
    const missed = (error: unknown) => log(`raft: failed to create a snapshot: ${(error as Error).message}`, "warning");
    this.#snapshots = new StateSnapshots({ ...common, inUse, missed }, initial.snapshot, initial.entries);
    this.#replication = new Replication<Local>(
      {
        ...common,
        sliceMs: settings.sliceMs,
        proposals: this.#proposals,
        reads: this.#reads,
        snapshots: this.#snapshots,
        send: (messages) => this.#peers.send(messages),
        membership: (entry) => this.#applyMembership(entry),
        applied: (index) => this.#waiters.applied(index),
        restored: () => this.#membershipRestored(),
        passed: () => {
          this.#lostEntries.update();
          this.#leadership.announce(this.appliedIndex);
        },
        failed,
      },
      initial.applied,
    );
    this.#leadership = new LeadershipControl({
      ...common,
      log,
      lifecycle: this.#lifecycle,
      peers: this.#peers,
      proposals: this.#proposals,
      reads: this.#reads,
      wake: () => this.#replication.wakeNow(),
    });
    this.#changes = new MembershipChanges({
      ...common,
      random,
      probe: options.probe ?? (async () => undefined),
      hostnameOf: options.hostnameOf,
      log,
      assertLeading: () => this.#leadership.assertLeading(),
      propose: (change) => this.#proposeChange(change),
      isReachable: (id) => this.#peers.isReachable(id),
      allKnowLearners: () => this.#peers.allKnowLearners,
      dropEntries: () => this.#snapshots.dropEntries(),
      transferLeadership: () => this.transferLeadership(),
      learnedAddress: (id) => this.#peers.learnedAddress(id),
    });
  }

  get leadership(): Leadership {
    return this.#leadership.current;
  }

  get appliedIndex(): number {
    return this.#replication.appliedIndex;
  }

  get leaderlessMs(): number {
    return this.#leadership.leaderlessTicks * this.#ticker.tickMs;
  }

  get nextIndex(): number | undefined {
    return this.#leadership.isLeading ? this.#core.lastIndex + 1 : undefined;
  }

  onLeadership(listener: (leadership: Leadership) => void): () => void {
    return this.#leadership.listen(listener);
  }

  onRemoved(listener: () => void): () => void {
    return this.#lifecycle.onRemoved(listener);
  }

  onFailure(listener: (error: Error) => void): () => void {
    return this.#lifecycle.onFailure(listener);
  }

  onMembers(listener: () => void): () => void {
    return this.#memberListeners.add(listener);
  }

  propose(data: Uint8Array, local: Local): Promise<void> {
    this.#leadership.assertLeading();
    if (this.#proposals.size >= this.#settings.maxPendingProposals) throw refusal("busy");
    const result = this.#core.propose(data);
    if (!result.accepted) throw refusal(result.reason);
    this.#replication.wake();
    return this.#proposals.add(result.index, result.term, local);
  }

  async readBarrier(): Promise<void> {
    this.#lifecycle.assertRunning();
    const done = this.#reads.wait();
    this.#replication.wakeNow();
    return done;
  }

  async whenApplied(index: number, timeoutMs: number): Promise<void> {
    this.#lifecycle.assertRunning();
    if (index <= this.appliedIndex) return;
    return this.#waiters.wait(index, Math.max(1, Math.ceil(timeoutMs / this.#ticker.tickMs)));
  }

  async join(nodeId: string, address: string, options: JoinOptions = {}): Promise<JoinResult> {
    return this.#changes.join(nodeId, address, options);
  }

  async removeMember(id: MemberId, { force = false }: { readonly force?: boolean } = {}): Promise<void> {
    return this.#changes.remove(id, force);
  }

  canRemove(id: MemberId): boolean {
    return this.#changes.canRemove(id);
  }

  untilRemovable(id: MemberId): Promise<boolean> {
    return this.#changes.untilRemovable(id);
  }

  setAddress(address: string): void {
    this.#peers.setAddress(address);
  }

  members(): readonly Member[] {
    return this.#roster.members();
  }

  membersAhead(): readonly RaftMember[] {
    return this.#peers.membersAhead();
  }

  peers(): readonly PeerStatus[] {
    return this.#peers.status();
  }

  removedMembers(): readonly MemberId[] {
    return this.#roster.removed();
  }

  transferLeadership(to?: MemberId): Promise<MemberId> {
    return this.#leadership.transfer(to);
  }

  takeLeadership(): Promise<void> {
    return this.#leadership.take();
  }

  async takeSnapshot(): Promise<SnapshotResult> {
    this.#lifecycle.assertRunning();
    if (this.#replication.isRestoring)
      throw new RaftError(
        "busy",
        "this manager cannot take a Raft snapshot while it loads a snapshot from the leader; try again later",
      );
    return this.#snapshots.take();
  }

  status(): RaftStatus {
    const { electionTicks, heartbeatTicks } = this.#settings;
    return statusFrom({
      machine: this.#core.status(),
      members: this.#roster.members(),
      peers: this.#peers.status(),
      log: this.#options.storage.stats(),
      leaderlessTicks: this.#leadership.leaderlessTicks,
      isReachable: (id) => this.#peers.isReachable(id),
      tickMs: this.#ticker.tickMs,
      electionTicks,
      heartbeatTicks,
      missedTicks: this.#ticker.missed,
    });
  }

  setSnapshotSettings(settings: SnapshotSettings): void {
    // The settings are changed in place: all users share this object and read it each time.
    Object.assign(this.#settings, settings);
  }

  setTicks(ticks: Ticks): void {
    const { electionTicks, heartbeatTicks } = ticks;
    this.#core.setTicks(ticks);
    Object.assign(this.#settings, { electionTicks, heartbeatTicks });
  }

  setTickMs(tickMs: number): void {
    this.#tickMs = tickMs;
    this.#adjustTicker();
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  /** Replays the log, and only then announces this member to the others. */
  async #open({ identity, initial }: Booted): Promise<void> {
    await this.#replayed(Math.min(initial.hardState.commit, this.#core.commit));
    this.#peers.open(this.#options.address, this.#options.transport, identity);
    this.#ticker.start();
    const { voters, votersOutgoing } = this.#roster.confState;
    if (voters.length === 1 && voters[0] === this.id && votersOutgoing.length === 0) this.#core.campaign();
    this.#replication.wakeNow();
  }

  async #replayed(index: number): Promise<void> {
    if (index <= this.appliedIndex) return;
    const done = this.#waiters.wait(index, Number.POSITIVE_INFINITY);
    const failed = new Promise<never>((_, reject) => {
      this.onFailure(reject);
    });
    this.#replication.wakeNow();
    await Promise.race([done, failed]);
    this.#lifecycle.assertRunning();
  }

  #tick(): void {
    if (this.#lifecycle.hasEnded) return;
    const { electionTicks } = this.#settings;
    this.#adjustTicker();
    this.#peers.tick();
    this.#core.tick();
    this.#leadership.tick();
    this.#proposals.tick(electionTicks);
    this.#reads.tick();
    this.#waiters.tick();
    this.#snapshots.tick();
    this.#replication.tick();
    if (this.#leadership.isLeading) this.#changes.tick();
    this.#leadership.tickStallDetector(this.appliedIndex, this.#ticker.tickMs);
    this.#replication.wakeNow();
  }

  #adjustTicker(): void {
    const { electionTicks } = this.#settings;
    const tickMs = this.#peers.allKnowLearners ? this.#tickMs : mixedTickMs(this.#tickMs, electionTicks);
    if (tickMs !== this.#ticker.tickMs) this.#ticker.setTickMs(tickMs);
  }

  #applyMembership(entry: Entry): void {
    const { change, effects } = this.#roster.apply(entry);
    this.#roster.setConfState(this.#core.applyMembershipChange(change));
    // The change must be durable at once: a member that is asked to vote after a crash must know who the voters are.
    void this.#replication.sync();
    for (const { kind, member } of effects) {
      if (kind === "set") {
        this.#peers.set(member);
        continue;
      }
      this.#peers.remove(member.raftId);
      if (member.raftId === this.id) this.#lifecycle.removed("recorded in the Raft log that the managers share");
    }
    this.#memberListeners.tell();
  }

  #proposeChange(change: ConfChange): Promise<void> {
    return proposeChange(change, {
      core: this.#core,
      proposals: this.#proposals,
      sync: () => this.#replication.sync(),
      assertLeading: () => this.#leadership.assertLeading(),
      wake: () => this.#replication.wake(),
      applied: (index) => this.whenApplied(index, this.#settings.electionTicks * this.#ticker.tickMs),
    });
  }

  #membershipRestored(): void {
    this.#peers.replace(this.#roster.raftMembers());
    if (this.#roster.isRemoved(this.id)) this.#lifecycle.removed("recorded in a snapshot from the leader");
    this.#memberListeners.tell();
  }

  async #stop(): Promise<void> {
    if (this.#leadership.isLeading && this.#roster.confState.voters.length > 1) {
      try {
        await this.transferLeadership();
        // The next leader commits the pending proposals shortly.
        await this.whenApplied(this.#core.lastIndex, this.#settings.electionTicks * this.#ticker.tickMs);
      } catch (error) {
        const cause = withoutRetryAdvice(error as Error);
        this.#options.log(
          `raft: this manager stops without a completed handover to a new leader (${cause}); the other managers elect a leader by themselves, if they are a majority`,
          "warning",
        );
      }
    }
    await this.#lifecycle.stop();
  }

  /** Stops all work and rejects all pending requests. */
  #end(reason: () => RaftError): void {
    this.#replication.end();
    this.#ticker.stop();
    this.#peers.end();
    this.#proposals.end(outcomeUnknown);
    this.#reads.end(reason);
    this.#waiters.end(reason);
    this.#leadership.end(reason);
  }

  async #close(): Promise<void> {
    await Promise.allSettled([this.#replication.stop(), this.#snapshots.end(), this.#peers.stop()]);
    try {
      await this.#options.storage.close();
    } catch (error) {
      this.#options.log(
        `raft: the log could not be closed, and will be repaired at the next start: ${(error as Error).message}`,
      );
    }
  }
}
