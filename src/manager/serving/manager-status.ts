/** Describes one manager to an operator: its Raft status, and how many objects its store has. The module is pure. */

import { NodeStatus_State as NodeState, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  ManagerState,
  type ManagerStatusResponse,
  type ObjectCount,
  type RaftPeer,
  RaftRole,
  ReplicationState,
} from "../../api/generated/tswarm/v1/manager.js";
import { durationOf } from "../../api/time.js";
import type { FollowerStatus } from "../../raft/core/machine.js";
import { NOBODY } from "../../raft/core/member-id.js";
import type { Role } from "../../raft/core/ready.js";
import type { RaftStatus } from "../../raft/node/raft.js";
import type { Store } from "../../store/store.js";
import type { Phase } from "./phase.js";

const STATES: Readonly<Record<Phase, ManagerState>> = {
  starting: ManagerState.MANAGER_STARTING,
  locked: ManagerState.MANAGER_LOCKED,
  running: ManagerState.MANAGER_RUNNING,
  removed: ManagerState.MANAGER_REMOVED,
  stopping: ManagerState.MANAGER_RUNNING,
};

const ROLES: Readonly<Record<Role, RaftRole>> = {
  follower: RaftRole.RAFT_FOLLOWER,
  "pre-candidate": RaftRole.RAFT_PRE_CANDIDATE,
  candidate: RaftRole.RAFT_CANDIDATE,
  leader: RaftRole.RAFT_LEADER,
};

const REPLICATION: Readonly<Record<FollowerStatus["state"], ReplicationState>> = {
  probe: ReplicationState.REPLICATION_PROBE,
  replicate: ReplicationState.REPLICATION_REPLICATE,
  snapshot: ReplicationState.REPLICATION_SNAPSHOT,
};

/**
 * Builds the status response of this manager.
 * @param status undefined while the log is not open
 */
export function managerStatus(
  nodeId: string,
  phase: Phase,
  autolock: boolean,
  status: RaftStatus | undefined,
): ManagerStatusResponse {
  const about = { state: STATES[phase], nodeId, autolock };
  if (!status) return { ...NOTHING, ...about };
  const { machine, members, log } = status;
  const self = members.find(({ isSelf }) => isSelf);
  return {
    ...about,
    raftId: machine.id,
    role: self && !self.isVoter ? RaftRole.RAFT_LEARNER : ROLES[machine.role],
    leaderRaftId: machine.leader,
    term: Number(machine.hardState.term),
    commit: Number(machine.hardState.commit),
    applied: machine.applied,
    peers: members.map((member) => peerOf(member, status)),
    log: {
      firstIndex: machine.firstIndex,
      lastIndex: machine.lastIndex,
      snapshotIndex: log.snapshotIndex,
      snapshotBytes: log.snapshotBytes,
      segments: log.segments,
      bytes: log.bytes,
      syncP50: durationOf(log.syncP50Ms),
      syncP99: durationOf(log.syncP99Ms),
      keyId: log.keyId,
      keys: log.keys,
    },
    tick: durationOf(status.tickMs),
    electionTicks: status.electionTicks,
    heartbeatTicks: status.heartbeatTicks,
    lostQuorum: status.hasLostQuorum,
  };
}

function peerOf(member: RaftStatus["members"][number], { machine, peers }: RaftStatus): RaftPeer {
  const follower = machine.followers.find(({ id }) => id === member.raftId);
  const sending = peers.find(({ id }) => id === member.raftId);
  const match = follower?.match ?? 0;
  return {
    raftId: member.raftId,
    nodeId: member.nodeId,
    address: member.address,
    voter: member.isVoter,
    leader: member.isLeader,
    self: member.isSelf,
    reachable: member.isSelf || member.isReachable,
    replication: follower && !member.isSelf ? REPLICATION[follower.state] : ReplicationState.REPLICATION_UNKNOWN,
    match,
    lag: follower ? Math.max(0, machine.lastIndex - match) : 0,
    queuedBytes: sending?.queuedBytes ?? 0,
    queuedMessages: sending?.queuedMessages ?? 0,
    droppedMessages: sending?.droppedMessages ?? 0,
    recovering: (follower?.isRecovering ?? false) || (member.isSelf && machine.lostUpTo > 0),
    transport: sending && sending.protocol !== "none" ? sending.protocol : "",
  };
}

const NOTHING: ManagerStatusResponse = {
  state: ManagerState.MANAGER_STATE_UNSPECIFIED,
  nodeId: "",
  raftId: NOBODY,
  role: RaftRole.RAFT_FOLLOWER,
  leaderRaftId: NOBODY,
  term: 0,
  commit: 0,
  applied: 0,
  peers: [],
  log: undefined,
  tick: undefined,
  electionTicks: 0,
  heartbeatTicks: 0,
  lostQuorum: false,
  autolock: false,
};

/** The kinds of objects that have no state to be counted by. */
const PLAIN_KINDS = ["service", "network", "secret", "config"] as const;

/** Counts the objects of the store by kind, and nodes and tasks also by state. */
export function countObjects(store: Store): ObjectCount[] {
  return store.view((read) => [
    ...byState("node", NodeState, read.all("node")),
    ...byState("task", TaskState, read.all("task")),
    ...PLAIN_KINDS.map((kind) => ({ kind, state: "", count: read.all(kind).length })),
  ]);
}

/** Counts objects by state. A state without objects is reported as 0, so that its metric drops to zero instead of disappearing. */
function byState(
  kind: "node" | "task",
  states: Readonly<Record<string, string | number>>,
  objects: readonly { readonly status: { readonly state: number } | undefined }[],
): readonly ObjectCount[] {
  const counts = new Map<number, number>();
  for (const { status } of objects) counts.set(status?.state ?? 0, (counts.get(status?.state ?? 0) ?? 0) + 1);
  return Object.entries(states).flatMap(([state, value]) =>
    typeof value === "number" && value >= 0 ? [{ kind, state, count: counts.get(value) ?? 0 }] : [],
  );
}
