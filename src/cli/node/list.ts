import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { diskProblem, networkProblems } from "../../diagnosis/nodes/node-remarks.js";
import { silenceText, silentSinceMs } from "../../diagnosis/nodes/silent-nodes.js";
import { engineVersionOf } from "../../model/labels/node-labels.js";
import { handshakeFailureOf, pathNotesOf, readNodeNotes } from "../../model/status/node-notes.js";
import { NODE_FILTERS } from "../../operations/filters.js";
import {
  byName,
  listClusters,
  listNetworks,
  listNodes,
  nodeName,
  readManagerStatus,
} from "../../operations/objects.js";
import { askIfLeaderless, nodeAsSeen } from "../../operations/snapshot/leaderless.js";
import type { CommandDefinition } from "../command-maker.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { addFilterFlag, addListFlags, printList, printRemarks, shortId } from "../render/list.js";
import { availability, capital, formatEnum, managerStatus, nodeState } from "../render/words.js";
import { readFilters } from "../values/filter.js";
import { type CertificateState, nodeCertificates } from "./certificate.js";
import { agentOf, engineOf, unfitEngine } from "./containers.js";

const RECOVERING =
  "the manager's disk lost Raft entries that it had acknowledged; the manager does not vote until the leader has sent those entries again, which happens automatically";

/** The states of certificates in docker's words. */
const TLS_STATUSES: Readonly<Record<CertificateState, string>> = {
  "": "Unknown",
  ready: "Ready",
  rotating: "Needs Rotation",
  expired: "Needs Rotation",
};

/** Implements `tsctl node ls`. */
export const listNodesCommand: Action = async (invocation) => {
  const fits = readFilters(new FlagReader(invocation.flags).texts("--filter"), NODE_FILTERS);
  const connection = await invocation.connect();
  const [found, local, [cluster], networks] = await Promise.all([
    listNodes(connection),
    readManagerStatus(connection),
    listClusters(connection),
    listNetworks(connection),
  ]);
  const problems = networkProblems(networks);
  const certificate = nodeCertificates(cluster, invocation.terminal.now());
  const isSelf = ({ id }: Node) => id === local?.nodeId;
  const leaderless = await askIfLeaderless(connection);
  const seen = leaderless ? found.map((node) => nodeAsSeen(node, leaderless)) : found;
  const nodes = seen.filter(fits).sort((a, b) => byName(nodeName(a), nodeName(b)) || byName(a.id, b.id));
  // Without a leader, the states are those that this manager's node sees now.
  const silent = new Set(leaderless ? [] : nodes.filter((node) => silentSinceMs(node) !== undefined));
  // A narrow screen keeps these two columns when they have something to tell.
  const hasCertificateFault = nodes.some((node) => ["rotating", "expired"].includes(certificate(node).state));
  const versions = new Set(nodes.map((node) => node.description?.engine?.engineVersion));
  await printList(invocation, {
    rows: nodes,
    id: ({ id }) => id,
    columns: [
      {
        title: "ID",
        priority: "medium",
        // Ids are shown in full, since --node-id and constraints need them so.
        value: (node) => (isSelf(node) ? `${node.id} *` : node.id),
        narrow: (node) => (isSelf(node) ? `${shortId(invocation, node.id)} *` : shortId(invocation, node.id)),
      },
      { title: "HOSTNAME", value: nodeName },
      { title: "STATUS", value: (node) => capital(nodeState(node)) },
      { title: "AVAILABILITY", value: (node) => capital(availability(node)) },
      { title: "MANAGER STATUS", value: (node) => capital(managerStatus(node, local)) },
      { title: "ADDRESS", priority: "high", value: nodeAddress },
      {
        title: "CERT EXPIRES",
        priority: hasCertificateFault ? undefined : "low",
        value: (node) => certificate(node).text,
      },
      ...(found.some((node) => agentOf(node) === "docker") ? [{ title: "AGENT", value: agentOf }] : []),
      {
        title: "VERSION",
        priority: versions.size > 1 ? undefined : "low",
        value: (node) => node.description?.engine?.engineVersion ?? "",
      },
      // The reason why a node runs no containers is too long for a table, so it follows below.
      {
        title: "CONTAINERS",
        priority: "low",
        value: (node) => (engineOf(node).engineProblem === "" && engineOf(node).engine) || "no",
      },
    ],
    fields: {
      ID: ({ id }) => id,
      Self: isSelf,
      Agent: agentOf,
      EngineVersion: (node) => engineVersionOf(node.description),
      TLSStatus: (node) => TLS_STATUSES[certificate(node).state],
    },
    json: (node) => ({
      id: node.id,
      self: isSelf(node),
      hostname: nodeName(node),
      status: nodeState(node),
      message: node.status?.message ?? "",
      availability: availability(node),
      role: formatEnum(NodeRole, node.role),
      managerStatus: managerStatus(node, local),
      address: nodeAddress(node),
      version: node.description?.engine?.engineVersion ?? "",
      ...engineOf(node),
      certificateExpires: isoTime(certificate(node).expiresMs),
      certificateState: certificate(node).state,
      labels: node.spec?.annotations?.labels ?? {},
      networkProblems: problems(node),
      agent: agentOf(node),
      ...(silent.has(node) && { silentSince: isoTime(silentSinceMs(node)) }),
    }),
  });
  const recovering = new Set(local?.peers.flatMap((peer) => (peer.recovering ? [peer.nodeId] : [])));
  const problemsOf = (node: Node) => [
    ...(silent.has(node) ? [handshakeFailureOf(node) ?? silenceText(node, invocation.terminal.now())] : []),
    ...otherNotes(node),
    ...(recovering.has(node.id) ? [RECOVERING] : []),
    ...unfitEngine(node),
    ...(diskProblem(node) ? [diskProblem(node)!] : []),
    ...problems(node),
  ];
  const remarks = nodes.flatMap((node) => [
    ...pathNotesOf(node),
    ...problemsOf(node).map((problem) => `${nodeName(node)}: ${problem}`),
  ]);
  printRemarks(invocation, remarks, "tsctl node ls");
};

/** Defines `tsctl node ls` and its flags. */
export const NODE_LS_COMMAND: CommandDefinition = {
  configure(command) {
    addFilterFlag(addListFlags(command), "id, name, role, membership, label (engine label) or node.label");
  },
  run: listNodesCommand,
};

/** Returns a ready node's status message, if any, without the notes on paths. That of another node is its reason, which the table shows already. */
function otherNotes(node: Node): readonly string[] {
  return node.status?.state === NodeState.READY ? [readNodeNotes(node.status).text].filter(Boolean) : [];
}

function isoTime(timeMs: number | undefined): string {
  return timeMs === undefined ? "" : new Date(timeMs).toISOString();
}

function nodeAddress(node: Node): string {
  return node.status?.addr ?? "";
}
