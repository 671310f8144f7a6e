import type { ConfState, Message, SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import { checkTicks, type InitialState, type RaftConfig, type Ticks } from "./config.js";
import { startElection } from "./election.js";
import type { FollowerStatus, MachineStatus, MembershipChange, ProposalResult, RaftMachine } from "./machine.js";
import { type MemberId, NOBODY } from "./member-id.js";
import { confStateOf, isVoter, type Membership } from "./membership.js";
import { afterChange, leaveJointWhenDue, propose, proposeChange } from "./proposals.js";
import { RaftState } from "./raft-state.js";
import { requestReadIndex } from "./read-index.js";
import type { Ready, ReadyProgress, Role } from "./ready.js";
import { ReadyAssembly } from "./ready-assembly.js";
import { maybeCommit } from "./replication.js";
import { becomeFollower, randomizeElectionTimeout } from "./roles.js";
import { step } from "./stepping.js";
import { tick } from "./ticking.js";
import { abandonTransfer, askForTransfer, beginTransfer } from "./transfer.js";

/** The implementation of {@link RaftMachine}, which combines the state of one member with the functions that change it. */
export class RaftCore implements RaftMachine {
  readonly #raft: RaftState;
  readonly #assembly: ReadyAssembly;

  /**
   * Creates a follower from stored state.
   * @throws RangeError, InvalidMembershipError when the configuration, or the state from the storage, contradicts itself
   */
  constructor(config: RaftConfig, initial: InitialState) {
    this.#raft = new RaftState(config, initial);
    becomeFollower(this.#raft, this.#raft.term, NOBODY);
    this.#assembly = new ReadyAssembly(this.#raft);
  }

  tick(): void {
    tick(this.#raft);
  }

  step(message: Message): void {
    step(this.#raft, message);
  }

  propose(data: Uint8Array): ProposalResult {
    return propose(this.#raft, data);
  }

  proposeMembershipChange(change: MembershipChange): ProposalResult {
    return proposeChange(this.#raft, change);
  }

  applyMembershipChange(change: MembershipChange | undefined): ConfState {
    const raft = this.#raft;
    if (change !== undefined) switchToMembership(raft, afterChange(raft.membership, change));
    return confStateOf(raft.membership);
  }

  readIndex(context: Uint8Array): boolean {
    return requestReadIndex(this.#raft, context);
  }

  transferLeadership(to: MemberId): boolean {
    return beginTransfer(this.#raft, to);
  }

  askForLeadership(): boolean {
    return askForTransfer(this.#raft);
  }

  campaign(): void {
    startElection(this.#raft, this.#raft.config.preVote ? "pre-election" : "election");
  }

  setTicks({ electionTicks, heartbeatTicks }: Ticks): void {
    const raft = this.#raft;
    if (electionTicks === raft.config.electionTicks && heartbeatTicks === raft.config.heartbeatTicks) return;
    checkTicks({ electionTicks, heartbeatTicks });
    raft.config = { ...raft.config, electionTicks, heartbeatTicks };
    randomizeElectionTimeout(raft);
  }

  forgetLeader(): void {
    const raft = this.#raft;
    // A leader that serves reads by its lease relies on its followers not to vote for others.
    if (raft.role === "follower" && raft.config.readOnly !== "lease") raft.leader = NOBODY;
  }

  reportUnreachable(id: MemberId): void {
    const progress = this.#raft.tracker.get(id);
    // The messages in flight are most likely lost, so one message at a time is sent until a response comes.
    if (progress?.state === "replicate" && id !== this.#raft.id) progress.becomeProbe();
  }

  reportSnapshot(id: MemberId, delivered: boolean): void {
    const progress = this.#raft.tracker.get(id);
    if (progress?.state !== "snapshot") return;
    if (!delivered) progress.pendingSnapshot = 0;
    progress.becomeProbe();
    // The response to the snapshot, or to a heartbeat, comes soon. There is no need to probe before.
    progress.flowPaused = true;
  }

  compact(snapshot: SnapshotMetadata, keepFrom: number): void {
    this.#raft.log.compact(snapshot, keepFrom);
  }

  get hasPendingCommit(): boolean {
    return this.#raft.pendingCommit === "later";
  }

  tellCommit(): void {
    if (this.#raft.pendingCommit !== "later") return;
    this.#raft.pendingCommit = "now";
    this.#raft.isReplicationDue = true;
  }

  hasReady(): boolean {
    return this.#assembly.hasReady();
  }

  ready(): Ready | undefined {
    return this.#assembly.next();
  }

  advance({ persisted, applied }: ReadyProgress): void {
    if (persisted !== undefined) this.#assembly.persisted(persisted);
    if (applied !== undefined) {
      this.#raft.log.appliedTo(applied);
      leaveJointWhenDue(this.#raft);
    }
  }

  status(): MachineStatus {
    return statusOf(this.#raft);
  }

  get role(): Role {
    return this.#raft.role;
  }

  get term(): number {
    return this.#raft.term;
  }

  get leader(): MemberId {
    return this.#raft.leader;
  }

  get lastIndex(): number {
    return this.#raft.log.last;
  }

  get commit(): number {
    return this.#raft.log.committed;
  }

  get lostUpTo(): number {
    return this.#raft.lost?.index ?? 0;
  }

  get logBytes(): number {
    return this.#raft.log.bytes;
  }
}

/** Returns the status of a member and, on a leader, the progress of its followers. */
export function statusOf(raft: RaftState): MachineStatus {
  const { log } = raft;
  return {
    id: raft.id,
    hardState: raft.hardState,
    lostUpTo: raft.lost?.index ?? 0,
    role: raft.role,
    leader: raft.leader,
    applied: log.applied,
    firstIndex: log.first,
    lastIndex: log.last,
    lastTerm: log.lastTerm,
    membership: confStateOf(raft.membership),
    transferee: raft.transferee,
    followers: raft.tracker.all.map(
      (one): FollowerStatus => ({
        id: one.id,
        match: one.match,
        next: one.id === raft.id ? log.last + 1 : one.next,
        state: one.state,
        isLearner: one.isLearner,
        recentlyActive: one.recentlyActive,
        isRecovering: one.match < one.acknowledged,
        paused: one.paused,
        inflight: one.inflights.count,
        pendingSnapshot: one.pendingSnapshot,
      }),
    ),
  };
}

function switchToMembership(raft: RaftState, membership: Membership): void {
  raft.membership = membership;
  if (raft.role === "follower") return;
  if (!isVoter(membership, raft.id)) {
    // This leader led until its own removal was committed (section 6). The others know of the removal from the messages it has sent.
    becomeFollower(raft, raft.term, NOBODY);
    return;
  }
  if (raft.role !== "leader") return;
  // A new member is probed at the log's end first: its rejection tells where its log ends.
  raft.tracker.follow(membership, Math.max(raft.log.last, 1), true);
  // A smaller quorum may hold further entries already, which are committed then.
  maybeCommit(raft);
  raft.isReplicationDue = true;
  if (raft.transferee !== NOBODY && !isVoter(membership, raft.transferee)) abandonTransfer(raft);
}
