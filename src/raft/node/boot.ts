/** Starts a member from what is on the disk, which is nothing for a new member. */
import { type ClusterSnapshot, JoinResponse, type RaftMember } from "../../api/generated/docker/swarmkit/v1/raft.js";
import {
  ConfChangeType,
  type ConfState,
  type Entry,
  type HardState,
  type SnapshotMetadata,
} from "../../api/generated/raftpb/raft.js";
import type { InitialState } from "../core/config.js";
import { type MemberId, NOBODY } from "../core/member-id.js";
import { encodeChange } from "../core/membership-change.js";
import type { LogStorage, StoredState } from "../storage/log-storage.js";
import { forcedAppend, type SnapshotMembership } from "./forced-cluster.js";
import type { RaftNodeOptions } from "./options.js";
import { decodeMembershipChange, memberChange, newMemberId } from "./roster.js";
import type { RaftSettings } from "./settings.js";
import { restoreStoredSnapshot } from "./stored-snapshot.js";

/** The error for a storage that does not contain what this member is to start from. */
export class RaftStartError extends Error {
  override readonly name = "RaftStartError";
}

/** The identity of a member, as its storage keeps it: the response to its request to join, or its own data if it was the first member. */
export interface Identity {
  readonly id: MemberId;
  /** The members and the removed ids at the time when this member joined. They tell it which peers to contact before it has the log. */
  readonly members: readonly RaftMember[];
  readonly removed: readonly MemberId[];
}

export interface Booted {
  readonly identity: Identity;
  readonly initial: InitialState;
  /** The membership as of the snapshot, which the state machine has restored already. */
  readonly foundation: SnapshotMembership;
}

interface Log {
  readonly hardState: HardState;
  readonly entries: readonly Entry[];
}

const NO_MEMBERS: ClusterSnapshot = { members: [], removed: [] };
const NO_CONF_STATE: ConfState = { voters: [], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };

/**
 * Loads a member's state from its storage, or creates a new member.
 * @throws RaftStartError, RaftError removed, and any error from the storage, the state machine or the request to join
 */
export async function boot<Local>(options: RaftNodeOptions<Local>, settings: RaftSettings): Promise<Booted> {
  const { storage, start, stateMachine, clock, log } = options;
  const stored = await storage.load();
  for (const note of stored.notes) log(`raft: ${note}`);
  if (!stored.identity) return startNewMember(options, stored);
  const identity = decodeIdentity(stored.identity);
  checkNode(identity, options.nodeId);
  const { snapshot } = stored;
  let members = NO_MEMBERS;
  if (snapshot.index > 0) {
    const restore = (parts: AsyncIterable<Uint8Array>) => stateMachine.restore(parts, snapshot.index);
    members = await restoreStoredSnapshot(storage.readSnapshot(snapshot.index), restore, clock, settings.sliceMs);
  }
  const foundation = {
    index: snapshot.index,
    membership: members,
    confState: snapshot.confState ?? NO_CONF_STATE,
  };
  const found = await reconcileWithSnapshot(storage, stored);
  const { hardState, entries } =
    start.kind === "force-new-cluster" ? await forceNewCluster(options, identity, foundation, found) : found;
  return { identity, foundation, initial: { hardState, entries, snapshot, applied: snapshot.index } };
}

/** Starts a new member: it writes the first entry of a new cluster, or asks an existing cluster to add it. */
async function startNewMember<Local>(options: RaftNodeOptions<Local>, { entries }: StoredState): Promise<Booted> {
  const { storage, start } = options;
  const snapshot: SnapshotMetadata = { index: 0, term: 0, confState: NO_CONF_STATE };
  const foundation = { index: 0, membership: NO_MEMBERS, confState: NO_CONF_STATE };
  if (start.kind === "bootstrap") {
    const { identity, log } = await bootstrap(options, entries);
    return { identity, foundation, initial: { ...log, snapshot, applied: 0 } };
  }
  if (start.kind !== "join") {
    throw new RaftStartError(
      "no Raft log found, so this manager cannot start; either the node was never a manager of a cluster, or its Raft directory was emptied; if other managers are running, demote this node and join it again; otherwise, restore the state directory from a backup",
    );
  }
  const identity = await start.request();
  checkNode(identity, options.nodeId);
  await storage.setIdentity(encodeIdentity(identity));
  return {
    identity,
    foundation,
    initial: { hardState: { term: 0, vote: NOBODY, commit: 0 }, entries: [], snapshot, applied: 0 },
  };
}

async function bootstrap<Local>(
  { storage, nodeId, address, random }: RaftNodeOptions<Local>,
  found: readonly Entry[],
): Promise<{ readonly identity: Identity; readonly log: Log }> {
  // A crash may have happened after the entry was written and before the identity was.
  const begun = found[0] && decodeMembershipChange(found[0]);
  const id = begun?.kind === "v1" ? begun.change.nodeId : newMemberId(random, () => false);
  const member = { raftId: id, nodeId, addr: address, status: undefined };
  const { type, data } = encodeChange({
    kind: "v1",
    change: memberChange(ConfChangeType.ConfChangeAddNode, member),
  });
  const entries: readonly Entry[] = [{ Term: 1, Index: 1, Type: type, Data: data }];
  const hardState = { term: 1, vote: NOBODY, commit: 1 };
  await storage.append({ entries, hardState, mustSync: true });
  const identity = { id, members: [member], removed: [] };
  await storage.setIdentity(encodeIdentity(identity));
  return { identity, log: { hardState, entries } };
}

/** Reconciles the log with the snapshot. After a crash, a leader's snapshot may be on the disk while the log does not include it yet. */
async function reconcileWithSnapshot(storage: LogStorage, { snapshot, entries, hardState }: StoredState): Promise<Log> {
  if (snapshot.index === 0) return { hardState, entries };
  const state: HardState = {
    term: Math.max(hardState.term, snapshot.term),
    vote: hardState.term >= snapshot.term ? hardState.vote : NOBODY,
    commit: Math.max(hardState.commit, snapshot.index),
  };
  const first = entries[0]?.Index;
  const reaches = first === snapshot.index + 1 || entries[snapshot.index - (first ?? 0)]?.Term === snapshot.term;
  if (first !== undefined && reaches) return { hardState: state, entries };
  await storage.installSnapshot(snapshot, state);
  return { hardState: state, entries: [] };
}

async function forceNewCluster<Local>(
  { storage, nodeId, address, log }: RaftNodeOptions<Local>,
  { id }: Identity,
  foundation: SnapshotMembership,
  found: Log,
): Promise<Log> {
  const after = found.entries.filter(({ Index }) => Index > foundation.index);
  const batch = forcedAppend({ id, nodeId, address }, foundation, after, found.hardState);
  await storage.append(batch);
  const from = batch.entries[0]?.Index ?? Number.POSITIVE_INFINITY;
  const changes =
    batch.entries.length > 0 ? `; the change of members is recorded in the Raft log from entry ${from} on` : "";
  log(`raft: forced a new cluster with this manager as its only member${changes}`);
  return {
    hardState: batch.hardState,
    entries: [...found.entries.filter(({ Index }) => Index < from), ...batch.entries],
  };
}

export function encodeIdentity({ id, members, removed }: Identity): Uint8Array {
  return JoinResponse.encode({ raftId: id, members, removedMembers: removed }).finish();
}

function decodeIdentity(bytes: Uint8Array): Identity {
  const { raftId, members, removedMembers } = JoinResponse.decode(bytes);
  return { id: raftId, members, removed: removedMembers };
}

/** Checks that the log belongs to this node. @throws RaftStartError */
function checkNode({ id, members }: Identity, nodeId: string): void {
  const own = members.find(({ raftId }) => raftId === id);
  if (own && own.nodeId !== nodeId) {
    throw new RaftStartError(
      `this manager cannot start, because its Raft log belongs to node ${own.nodeId}, but this is node ${nodeId}; check whether the state directory has files that were copied from another node`,
    );
  }
}
