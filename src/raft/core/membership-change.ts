/** Membership changes: one voter at a time (thesis, section 4.1), or any number through joint consensus (4.3). */

import {
  ConfChange,
  type ConfChangeSingle,
  ConfChangeTransition,
  ConfChangeType,
  ConfChangeV2,
  type ConfState,
  type Entry,
  EntryType,
} from "../../api/generated/raftpb/raft.js";
import type { MembershipChange } from "./machine.js";
import { type MemberId, NOBODY } from "./member-id.js";
import { isJoint, type Membership, sorted } from "./membership.js";

/** The error for a change that does not fit the current membership, or for a membership that contradicts itself. */
export class InvalidMembershipError extends Error {
  override readonly name = "InvalidMembershipError";
  constructor(detail: string) {
    super(
      `Raft's list of managers would be inconsistent, so the new list is not used (${detail}); this is a bug, please report it`,
    );
  }
}

/** Converts either wire format of a change to the newer one, ConfChangeV2. */
export function asV2(change: MembershipChange): ConfChangeV2 {
  if (change.kind === "v2") return change.change;
  const { type, nodeId, context } = change.change;
  return { transition: ConfChangeTransition.ConfChangeTransitionAuto, changes: [{ type, nodeId }], context };
}

/** Encodes a change as the type and data of an entry. */
export function encodeChange(change: MembershipChange): { readonly type: EntryType; readonly data: Buffer } {
  const [type, bytes] =
    change.kind === "v1"
      ? [EntryType.EntryConfChange, ConfChange.encode(change.change).finish()]
      : [EntryType.EntryConfChangeV2, ConfChangeV2.encode(change.change).finish()];
  return { type, data: Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length) };
}

/** The membership change in an entry, or undefined for an ordinary entry. @throws when the entry's data do not match its type */
export function decodeChange(entry: Entry): MembershipChange | undefined {
  if (entry.Type === EntryType.EntryConfChange) return { kind: "v1", change: ConfChange.decode(entry.Data) };
  if (entry.Type === EntryType.EntryConfChangeV2) return { kind: "v2", change: ConfChangeV2.decode(entry.Data) };
  return undefined;
}

/** Whether a change leaves the joint configuration, which is what an empty change does. */
function leavesJoint(change: ConfChangeV2): boolean {
  return change.transition === ConfChangeTransition.ConfChangeTransitionAuto && change.changes.length === 0;
}

/** Returns the membership after a change. @throws InvalidMembershipError */
export function applyConfChange(membership: Membership, change: ConfChangeV2): Membership {
  if (leavesJoint(change)) return leaveJoint(membership);
  const { transition, changes } = change;
  // A single change never needs joint consensus: this is etcd's rule for "auto".
  if (transition === ConfChangeTransition.ConfChangeTransitionAuto && changes.length <= 1) {
    return applySimpleChange(membership, changes);
  }
  return enterJoint(membership, transition !== ConfChangeTransition.ConfChangeTransitionJointExplicit, changes);
}

/** Changes at most one voter, so that any majority before and any majority after have a member in common. */
export function applySimpleChange(membership: Membership, changes: readonly ConfChangeSingle[]): Membership {
  if (isJoint(membership))
    throw new InvalidMembershipError("the group is in a joint configuration, which must end first");
  const next = changedBy(membership, [], changes);
  const moved = difference(membership.voters, next.voters) + difference(next.voters, membership.voters);
  if (moved > 1) throw new InvalidMembershipError(`${moved} voters change at once, which needs a joint configuration`);
  return next;
}

/** Enters a joint configuration, in which decisions need a majority of the old voters and a majority of the new ones. */
export function enterJoint(
  membership: Membership,
  autoLeave: boolean,
  changes: readonly ConfChangeSingle[],
): Membership {
  if (isJoint(membership)) throw new InvalidMembershipError("the group is already in a joint configuration");
  if (membership.voters.length === 0)
    throw new InvalidMembershipError("a group without voters cannot enter a joint configuration");
  return { ...changedBy(membership, membership.voters, changes), autoLeave };
}

/** Leaves the joint configuration: the outgoing voters become learners or are removed. */
export function leaveJoint(membership: Membership): Membership {
  if (!isJoint(membership)) throw new InvalidMembershipError("the group is not in a joint configuration");
  const { voters, learners, learnersNext } = membership;
  return checked({
    voters,
    outgoing: [],
    learners: sorted([...learners, ...learnersNext]),
    learnersNext: [],
    autoLeave: false,
  });
}

/** Converts the ConfState of a snapshot or a message to a membership. @throws InvalidMembershipError */
export function restoreMembership(state: ConfState | undefined): Membership {
  return checked({
    voters: sorted(state?.voters ?? []),
    outgoing: sorted(state?.votersOutgoing ?? []),
    learners: sorted(state?.learners ?? []),
    learnersNext: sorted(state?.learnersNext ?? []),
    autoLeave: state?.autoLeave ?? false,
  });
}

function changedBy(
  membership: Membership,
  outgoing: readonly MemberId[],
  changes: readonly ConfChangeSingle[],
): Membership {
  const voters = new Set(membership.voters);
  const learners = new Set(membership.learners);
  const learnersNext = new Set(membership.learnersNext);
  const remove = (id: MemberId): void => {
    voters.delete(id);
    learners.delete(id);
    learnersNext.delete(id);
  };
  for (const { type, nodeId } of changes) {
    // An application sets the node id of a change to 0 when it decides to ignore that change.
    if (nodeId === NOBODY) continue;
    switch (type) {
      case ConfChangeType.ConfChangeAddNode:
        remove(nodeId);
        voters.add(nodeId);
        break;
      case ConfChangeType.ConfChangeAddLearnerNode:
        remove(nodeId);
        (outgoing.includes(nodeId) ? learnersNext : learners).add(nodeId);
        break;
      case ConfChangeType.ConfChangeRemoveNode:
        remove(nodeId);
        break;
      case ConfChangeType.ConfChangeUpdateNode:
        break;
      default:
        throw new InvalidMembershipError(`unknown membership change type ${type}`);
    }
  }
  if (voters.size === 0) throw new InvalidMembershipError("no voter would be left");
  return checked({
    voters: sorted(voters),
    outgoing,
    learners: sorted(learners),
    learnersNext: sorted(learnersNext),
    autoLeave: false,
  });
}

/** Returns the membership if it satisfies the invariants of every membership, and throws otherwise. */
function checked(membership: Membership): Membership {
  const { voters, outgoing, learners, learnersNext, autoLeave } = membership;
  for (const id of learners) {
    if (voters.includes(id) || outgoing.includes(id)) {
      throw new InvalidMembershipError(`member ${id} is both a learner and a voter`);
    }
  }
  for (const id of learnersNext) {
    if (!outgoing.includes(id))
      throw new InvalidMembershipError(`member ${id} is a pending learner but not an outgoing voter`);
    if (voters.includes(id)) throw new InvalidMembershipError(`member ${id} is both a pending learner and a voter`);
  }
  if (outgoing.length === 0 && (learnersNext.length > 0 || autoLeave)) {
    throw new InvalidMembershipError("auto-leave or pending learners are set without a joint configuration");
  }
  if (voters.length === 0 && (outgoing.length > 0 || learners.length > 0)) {
    throw new InvalidMembershipError("the group has members but no voter");
  }
  return membership;
}

function difference(of: readonly MemberId[], without: readonly MemberId[]): number {
  return of.reduce((count, id) => (without.includes(id) ? count : count + 1), 0);
}
