/**
 * The current and former members. They are replicated with the log (each membership change carries a RaftMember) and are part of every
 * snapshot. This state depends on nothing but the log, so all members agree on it, including SwarmKit's.
 */
import { type ClusterSnapshot, RaftMember } from "../../api/generated/docker/swarmkit/v1/raft.js";
import { type ConfChange, ConfChangeType, type ConfState, type Entry } from "../../api/generated/raftpb/raft.js";
import type { MembershipChange } from "../core/machine.js";
import { compareMembers, type MemberId, NOBODY } from "../core/member-id.js";
import { decodeChange } from "../core/membership-change.js";
import type { Random } from "./clock.js";
import type { Member } from "./raft.js";

export type RosterChange =
  { readonly kind: "set"; readonly member: RaftMember } | { readonly kind: "removed"; readonly member: RaftMember };

const EMPTY: ConfState = { voters: [], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };

export class Roster {
  #members = new Map<MemberId, RaftMember>();
  #removed = new Set<MemberId>();
  #confState: ConfState = EMPTY;
  #list: readonly Member[] | undefined;

  get confState(): ConfState {
    return this.#confState;
  }

  /** Replaces the members by those of a snapshot. */
  restore(snapshot: ClusterSnapshot, confState: ConfState): void {
    this.#members = new Map(snapshot.members.map((member) => [member.raftId, withoutStatus(member)]));
    this.#removed = new Set(snapshot.removed);
    this.setConfState(confState);
  }

  setConfState(confState: ConfState): void {
    this.#confState = confState;
    this.#list = undefined;
  }

  snapshot(): ClusterSnapshot {
    return { members: this.raftMembers(), removed: this.removed() };
  }

  get(id: MemberId): RaftMember | undefined {
    return this.#members.get(id);
  }

  byNode(nodeId: string): RaftMember | undefined {
    return this.raftMembers().find((member) => member.nodeId === nodeId);
  }

  isRemoved(id: MemberId): boolean {
    return this.#removed.has(id);
  }

  isVoter(id: MemberId): boolean {
    return this.#confState.voters.includes(id) || this.#confState.votersOutgoing.includes(id);
  }

  raftMembers(): RaftMember[] {
    return [...this.#members.values()].sort((a, b) => compareMembers(a.raftId, b.raftId));
  }

  removed(): MemberId[] {
    return [...this.#removed].sort(compareMembers);
  }

  members(): readonly Member[] {
    this.#list ??= this.raftMembers().map(({ raftId, nodeId, addr }) => ({
      raftId,
      nodeId,
      address: addr,
      isVoter: this.isVoter(raftId),
    }));
    return this.#list;
  }

  /**
   * Applies a committed change, unless it is invalid after those before it. The rules are SwarmKit's: no id is added twice or returns
   * after its removal, and only members can be removed or changed.
   * @returns the change to apply to the core (undefined for none), and its effects on the peers
   */
  apply(entry: Entry): { readonly change: MembershipChange | undefined; readonly effects: readonly RosterChange[] } {
    const change = decodeMembershipChange(entry);
    if (!change) return { change: undefined, effects: [] };
    const parts = change.kind === "v1" ? [change.change] : change.change.changes;
    const context = decodeContext(change.change.context);
    if (!parts.every((part) => this.#isValid(part.type, part.nodeId))) return { change: undefined, effects: [] };
    this.#list = undefined;
    const effects = parts.flatMap((part) => this.#applyChange(part.type, part.nodeId, context));
    return { change, effects };
  }

  #isValid(type: ConfChangeType, id: MemberId): boolean {
    if (id === NOBODY || this.#removed.has(id)) return false;
    const member = this.#members.get(id);
    // A learner is promoted to a voter by adding it again.
    if (type === ConfChangeType.ConfChangeAddNode) return !member || !this.isVoter(id);
    if (type === ConfChangeType.ConfChangeAddLearnerNode) return !member;
    return member !== undefined;
  }

  #applyChange(type: ConfChangeType, id: MemberId, context: RaftMember | undefined): readonly RosterChange[] {
    const known = this.#members.get(id);
    if (type === ConfChangeType.ConfChangeRemoveNode) {
      this.#members.delete(id);
      this.#removed.add(id);
      return known ? [{ kind: "removed", member: known }] : [];
    }
    const fromContext = context?.raftId === id ? context : undefined;
    const member = fromContext ?? known ?? { raftId: id, nodeId: "", addr: "", status: undefined };
    this.#members.set(id, withoutStatus(member));
    return [{ kind: "set", member }];
  }
}

/**
 * Decodes the membership change in an entry. It is undefined for an ordinary entry, and for one whose data do not match
 * its type: all members ignore such an entry.
 */
export function decodeMembershipChange(entry: Entry): MembershipChange | undefined {
  try {
    return decodeChange(entry);
  } catch {
    return undefined;
  }
}

/** Creates a random 63-bit id that no current or former member has. */
export function newMemberId(random: Random, isTaken: (id: MemberId) => boolean): MemberId {
  for (;;) {
    const bytes = Buffer.from(random.bytes(8));
    const id = (bytes.readBigUInt64BE() >> 1n).toString();
    if (id !== NOBODY && !isTaken(id)) return id;
  }
}

/** Creates a membership change in SwarmKit's format. */
export function memberChange(type: ConfChangeType, member: RaftMember): ConfChange {
  return { type, nodeId: member.raftId, context: Buffer.from(RaftMember.encode(member).finish()), id: "0" };
}

function decodeContext(context: Uint8Array): RaftMember | undefined {
  if (context.length === 0) return undefined;
  try {
    return RaftMember.decode(context);
  } catch {
    return undefined;
  }
}

/** Removes the status, which each member observes for itself and which is not replicated. */
function withoutStatus(member: RaftMember): RaftMember {
  return { ...member, status: undefined };
}
