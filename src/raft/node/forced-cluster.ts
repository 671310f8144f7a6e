/**
 * Creates a cluster with a single member from what a lone survivor has. All entries of its log are kept, including those that it does not
 * know to be committed. An entry that the lost members had acknowledged may look just like that here, and one that they had not has an
 * unknown outcome, which may as well be success. (SwarmKit drops such entries, and with them acknowledged writes.)
 */
import type { ClusterSnapshot } from "../../api/generated/docker/swarmkit/v1/raft.js";
import {
  ConfChangeTransition,
  ConfChangeType,
  type ConfState,
  type Entry,
  EntryType,
  type HardState,
} from "../../api/generated/raftpb/raft.js";
import type { MembershipChange } from "../core/machine.js";
import { type MemberId, NOBODY } from "../core/member-id.js";
import { confStateOf } from "../core/membership.js";
import { encodeChange, restoreMembership } from "../core/membership-change.js";
import { afterChange } from "../core/proposals.js";
import type { AppendBatch } from "../storage/log-storage.js";
import { wasRemoved } from "./errors.js";
import { memberChange, Roster } from "./roster.js";

export interface Survivor {
  readonly id: MemberId;
  readonly nodeId: string;
  readonly address: string;
}

/** The members of the cluster as of the latest snapshot; the index is 0 and the rest is empty without a snapshot. */
export interface SnapshotMembership {
  readonly index: number;
  readonly membership: ClusterSnapshot;
  readonly confState: ConfState;
}

/**
 * Builds the entries that make the survivor the only member.
 * @param entries all entries of the log after the snapshot
 * @returns the entries to append, which are committed at once because this member is the only voter left
 * @throws RaftError removed, when the removal of this member is committed
 */
export function forcedAppend(
  self: Survivor,
  foundation: SnapshotMembership,
  entries: readonly Entry[],
  hardState: HardState,
): AppendBatch & { readonly hardState: HardState } {
  const changes = entries.filter(({ Type }) => Type !== EntryType.EntryNormal);
  const ownRemoval = changes.find((_, i) => replayed(foundation, changes.slice(0, i + 1)).isRemoved(self.id));
  if (ownRemoval && ownRemoval.Index <= hardState.commit) throw wasRemoved();
  // The removal of this member is not known to be committed, so it is overwritten together with all entries after it.
  const kept = ownRemoval ? entries.filter(({ Index }) => Index < ownRemoval.Index) : entries;
  // Everything before the kept entries is in the snapshot.
  const last = kept.at(-1)?.Index ?? foundation.index;
  // The entries get a new term, so that no other member has a different entry at the same index in the same term.
  const term = hardState.term + 1;
  const added = changesFor(self, replayed(foundation, kept)).map((change, i): Entry => {
    const { type, data } = encodeChange(change);
    return { Term: term, Index: last + 1 + i, Type: type, Data: data };
  });
  return { entries: added, hardState: { term, vote: NOBODY, commit: last + added.length }, mustSync: true };
}

function changesFor(self: Survivor, roster: Roster): readonly MembershipChange[] {
  const changes: MembershipChange[] = [];
  if (roster.confState.votersOutgoing.length > 0) {
    const transition = ConfChangeTransition.ConfChangeTransitionAuto;
    changes.push({ kind: "v2", change: { transition, changes: [], context: Buffer.alloc(0) } });
  }
  const member = { raftId: self.id, nodeId: self.nodeId, addr: self.address, status: undefined };
  const known = roster.get(self.id);
  if (!roster.confState.voters.includes(self.id)) {
    changes.push({ kind: "v1", change: memberChange(ConfChangeType.ConfChangeAddNode, member) });
  } else if (known?.addr !== self.address) {
    changes.push({ kind: "v1", change: memberChange(ConfChangeType.ConfChangeUpdateNode, member) });
  }
  for (const other of roster.raftMembers()) {
    if (other.raftId === self.id) continue;
    changes.push({ kind: "v1", change: memberChange(ConfChangeType.ConfChangeRemoveNode, other) });
  }
  return changes;
}

function replayed({ membership, confState }: SnapshotMembership, entries: readonly Entry[]): Roster {
  const roster = new Roster();
  roster.restore(membership, confState);
  for (const entry of entries) {
    const { change } = roster.apply(entry);
    if (change) roster.setConfState(confStateOf(afterChange(restoreMembership(roster.confState), change)));
  }
  return roster;
}
