import type { Duration } from "../../api/generated/google/protobuf/duration.js";
import { LocalManagerService } from "../../api/generated/tswarm/v1/manager.js";
import {
  ManagerState,
  ManagerStatusResponse,
  type RaftPeer,
  RaftRole,
  ReplicationState,
  TakeSnapshotResponse,
} from "../../api/generated-json/tswarm/v1/manager.js";
import { unlessFailed } from "../../operations/failure.js";
import { findNode } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import type { Action } from "../invocation.js";
import { type NameOf, namesOf } from "../names.js";
import { printJson } from "../render/list.js";
import { canonicalJson } from "../render/protobuf-json.js";
import { renderSections, type Section } from "../render/sections.js";
import { type Column, renderTable } from "../render/table.js";
import { hexadecimal } from "../render/words.js";
import { formatSize } from "../values/amount.js";
import { formatDuration, formatMeasured } from "../values/duration.js";

/** Implements `tsctl debug raft`. */
export const debugRaft: Action = async (invocation) => {
  const connection = await invocation.connect();
  const status = await connection.call(LocalManagerService.status, {});
  if (invocation.settings.format === "json") {
    printJson(invocation, canonicalJson(ManagerStatusResponse.toJSON(status), {}));
    return;
  }
  const nodeIds = status.peers.map(({ nodeId }) => nodeId);
  // A manager that is locked or has no leader may not know the nodes; their ids are shown then.
  const nameOf = (await unlessFailed(namesOf(invocation, connection, "node", nodeIds))) ?? ((id: string) => id);
  invocation.terminal.write(describe(status, nameOf));
  const columns = invocation.terminal.outputColumns();
  if (status.peers.length > 0)
    invocation.terminal.write(`\n${renderTable(peerColumns(nameOf, status), sorted(status.peers), { columns })}`);
};

/** Defines `tsctl debug raft`. */
export const DEBUG_RAFT_COMMAND: CommandDefinition = { run: debugRaft };

/** Implements `tsctl debug snapshot`. */
export const takeSnapshot: Action = async (invocation) => {
  const connection = await invocation.connect();
  const answer = await connection.call(LocalManagerService.takeSnapshot, {});
  if (invocation.settings.format === "json") {
    printJson(invocation, canonicalJson(TakeSnapshotResponse.toJSON(answer), {}));
  } else {
    const took = answer.took ? formatMeasured(answer.took) : "no time";
    invocation.terminal.write(`Snapshot at index ${answer.index}: ${formatSize(answer.bytes)}, in ${took}.\n`);
  }
};

/** Defines `tsctl debug snapshot`. */
export const DEBUG_SNAPSHOT_COMMAND: CommandDefinition = { run: takeSnapshot };

/** Implements `tsctl debug transfer [NODE]`. */
export const transferLeadership: Action = async (invocation) => {
  const connection = await invocation.connect();
  const [argument] = invocation.args;
  const nodeId = argument === undefined ? "" : (await findNode(connection, argument)).id;
  const { leaderNodeId } = await connection.call(LocalManagerService.transferLeadership, { nodeId });
  if (invocation.settings.format === "json") {
    printJson(invocation, { leaderNodeId });
    return;
  }
  const nameOf = await namesOf(invocation, connection, "node", [leaderNodeId]);
  invocation.terminal.write(`${nameOf(leaderNodeId)} is now the leader.\n`);
};

/** Defines `tsctl debug transfer`. */
export const DEBUG_TRANSFER_COMMAND: CommandDefinition = { run: transferLeadership };

function describe(status: ManagerStatusResponse, nameOf: NameOf): string {
  const { log } = status;
  const leader = status.peers.find((peer) => peer.leader);
  const sections: Section[] = [
    ["Node", status.nodeId],
    ["State", word(ManagerState[status.state], "MANAGER_")],
    ["Raft id", hexadecimal(status.raftId)],
    ["Role", status.raftId === "0" ? "" : word(RaftRole[status.role], "RAFT_")],
    ["Leader", leader ? nameOf(leader.nodeId) : status.raftId === "0" ? "" : "none"],
    ["Quorum", status.lostQuorum ? "lost: a majority of the managers cannot be reached" : ""],
    ["Term", String(status.term)],
    ["Commit", String(status.commit)],
    ["Applied", String(status.applied)],
    ["Tick", `${text(status.tick)}, heartbeat ${status.heartbeatTicks}, election ${status.electionTicks}`],
    ["Autolock", status.autolock ? "on" : "off"],
    [
      "Log",
      log
        ? [
            ["Entries", `${log.firstIndex} to ${log.lastIndex}`],
            ["Size", `${formatSize(log.bytes)} in ${log.segments} segment${log.segments === 1 ? "" : "s"}`],
            [
              "Snapshot",
              log.snapshotIndex > 0 ? `at index ${log.snapshotIndex}, ${formatSize(log.snapshotBytes)}` : "none",
            ],
            ["Sync", `p50 ${measured(log.syncP50)}, p99 ${measured(log.syncP99)}`],
            ["Key", `${log.keyId}, ${log.keys} in use`],
          ]
        : [],
    ],
  ];
  return renderSections(sections);
}

function peerColumns(nameOf: NameOf, status: ManagerStatusResponse): readonly Column<RaftPeer>[] {
  return [
    {
      title: "RAFT ID",
      priority: "medium",
      value: (peer) => (peer.self ? `${hexadecimal(peer.raftId)} *` : hexadecimal(peer.raftId)),
    },
    { title: "NODE", value: (peer) => nameOf(peer.nodeId) },
    { title: "ADDRESS", priority: "high", value: (peer) => peer.address },
    { title: "ROLE", value: (peer) => (peer.leader ? "leader" : peer.voter ? "follower" : "learner") },
    { title: "REACHABLE", value: (peer) => (peer.reachable ? "yes" : isDirectPeer(peer, status) ? "no" : "") },
    { title: "STATE", value: replication },
    { title: "MATCH", priority: "medium", value: (peer) => (peer.match > 0 ? String(peer.match) : ""), align: "right" },
    { title: "LAG", value: (peer) => (peer.match > 0 ? String(peer.lag) : ""), align: "right" },
    { title: "QUEUE", priority: "low", value: queue },
    { title: "DROPPED", priority: "low", value: (peer) => String(peer.droppedMessages), align: "right" },
    { title: "BY", priority: "low", value: (peer) => peer.transport },
  ];
}

/** Tells whether this manager hears from a peer: followers exchange messages with the leader, and not with each other. */
function isDirectPeer(peer: RaftPeer, { role }: ManagerStatusResponse): boolean {
  return role === RaftRole.RAFT_LEADER || peer.leader || peer.self;
}

/** Describes a peer's replication, which only a leader knows. */
function replication(peer: RaftPeer): string {
  if (peer.replication === ReplicationState.REPLICATION_UNKNOWN) return peer.recovering ? "recovering" : "";
  return peer.recovering ? "recovering" : word(ReplicationState[peer.replication], "REPLICATION_");
}

function queue({ queuedMessages, queuedBytes }: RaftPeer): string {
  return queuedMessages === 0 ? "0" : `${queuedMessages} (${formatSize(queuedBytes)})`;
}

function sorted(peers: readonly RaftPeer[]): readonly RaftPeer[] {
  return [...peers].sort((a, b) => a.raftId.length - b.raftId.length || (a.raftId < b.raftId ? -1 : 1));
}

function word(name: string | undefined, prefix: string): string {
  return (name ?? "unknown").replace(prefix, "").toLowerCase().replaceAll("_", " ");
}

/** Formats a duration to a hundredth of a millisecond. */
function text(duration: Duration | undefined): string {
  return duration ? formatDuration({ ...duration, nanos: Math.round(duration.nanos / 1e4) * 1e4 }) : "0s";
}

function measured(duration: Duration | undefined): string {
  return duration ? formatMeasured(duration) : "unknown";
}
