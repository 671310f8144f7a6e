import { setTimeout as sleep } from "node:timers/promises";
import { ProbeOutcome as Outcome, ProbeKind } from "../../../api/generated/tswarm/v1/probe.js";
import { isDockerNode, isTswarmAgent, TUNNEL_ADDRESS_LABEL } from "../../../model/labels/node-labels.js";
import { DEFAULT_DATA_PATH_PORT } from "../../../model/network/data-path.js";
import { isDown } from "../../../model/nodes/node-state.js";
import { counted } from "../../../model/text/format.js";
import type { Connection } from "../../../operations/connection.js";
import { nameList } from "../../../operations/name-list.js";
import { listClusters, nodeName } from "../../../operations/objects.js";
import { askForReports } from "../../../operations/snapshot/node-reports.js";
import type { CommandDefinition } from "../../command-maker.js";
import { CommandError, ExitCode } from "../../failure.js";
import type { Action, Invocation } from "../../invocation.js";
import { printJson } from "../../render/list.js";
import { printWarnings } from "../../render/warnings.js";
import { errorColumns } from "../../terminal.js";
import { checkClient } from "../client/check-client.js";
import { isClientQuestion } from "../client/plan.js";
import { listFacts, observeKernels } from "../cluster-facts.js";
import { askForViews } from "../members/views.js";
import { checkPath } from "../path/check-path.js";
import { proseLines, sentencesOf } from "../prose.js";
import { remedyLines } from "../remedies.js";
import { causesOf, renderCauses } from "./causes.js";
import { clientFindings, type SendProbes } from "./clients.js";
import { closedPortWarnings } from "./closed-ports.js";
import {
  type CompletedProbe,
  describeSubject,
  isUnsent,
  type ProbeFinding,
  probeFindings,
  probeSucceeded,
  rowOf,
} from "./diagnose.js";
import { checkGossip, gossipRow, renderGossipWarnings } from "./gossip.js";
import { lossFindings, measuredLosses } from "./losses.js";
import { type MissingEvidence, missingEvidence } from "./missing.js";
import { type ClusterFacts, planProbes } from "./plan.js";
import { withRouteFaults } from "./routes.js";
import { send } from "./send.js";

/** The size of a packet that rules out MTU problems: every IPv4 host must accept 576 bytes (RFC 791). */
const SHORT_BYTES = 576;
/** A short echo request from the host itself. */
const HOST_ECHO = { kind: ProbeKind.PROBE_ECHO, from: "", bytes: SHORT_BYTES };
/** The delay before failed datagram probes are repeated, which gives all nodes time to learn that a task is stopping. */
const RETRY_DELAY_MS = 2000;

/** Implements `tsctl net check`. */
const checkNet: Action = async (invocation) => {
  const connection = await invocation.connect();
  const facts = await listFacts(connection);
  const { nodes } = facts;
  const plan = planProbes(facts);
  const docker = nodes.filter(({ description }) => isDockerNode(description));
  printWarnings(invocation.terminal, closedPortWarnings(facts));
  if (plan.length === 0) {
    const reason =
      docker.length > 0
        ? "only tswarm's nodes send probes"
        : "the cluster has only one node, and no published port that can be probed";
    throw new CommandError(`nothing to check: ${reason}`);
  }
  const { terminal, settings } = invocation;
  if (docker.length > 0) printWarnings(terminal, [`Docker's nodes are not checked: ${nameList(docker.map(nodeName))}`]);
  if (terminal.isScreen) terminal.writeError(`sending ${plan.length} probes …\n`);
  const sendAll: SendProbes = (probes) => send(connection, probes);
  const agents = nodes.filter(({ description }) => isTswarmAgent(description));
  // Both wait for lost packets, so they run together.
  const [results, warnings] = await Promise.all([
    sendAll(plan),
    askForViews(connection, agents, true).then((views) => checkGossip(nodes, views, sendAll)),
  ]);
  const down = new Set<string | undefined>(nodes.filter(isDown).map(({ id }) => id));
  const first = plan.map((one, at) => ({ ...one, result: results[at]!, isToDownNode: down.has(one.toNodeId) }));
  const checked = await followUp(connection, facts, await retryDatagramProbes(connection, first));
  // Beside Docker's nodes the routing mesh hides the client's address on purpose.
  const clients = docker.length > 0 ? [] : await clientFindings(facts, checked, sendAll);
  const sent = checked.filter((one) => !isUnsent(one));
  const allPassed = sent.every(probeSucceeded);
  const kernels = allPassed ? { nodes: [] } : await observeKernels(connection);
  const [cluster] = allPassed ? [] : await listClusters(connection);
  const reports = await askForReports(connection, agents);
  const losses = measuredLosses(nodes, reports);
  const routed = await withRouteFaults(connection, facts, reports, sent);
  const observations = "nodes" in kernels ? kernels.nodes : [];
  const lost = probeFindings(routed, observations, cluster?.VXLANUDPPort || DEFAULT_DATA_PATH_PORT, losses);
  const lossy = lossFindings(losses);
  const findings: readonly ProbeFinding[] = [...lossy, ...lost, ...clients];
  const missing = missingEvidence(facts, checked, allPassed ? undefined : { reports, kernels });
  if (settings.format === "json") {
    const probes = checked.map(asJson);
    const rows = findings.map((one) => ({ ...rowOf(one), remedyOn: one.faultAt ?? "" }));
    printJson(invocation, { probes, findings: rows, warnings: warnings.map(gossipRow), missing });
  } else {
    print(invocation, { sent: sent.length, unsent: checked.length - sent.length }, { lossy, lost, clients }, missing);
    if (warnings.length > 0) terminal.writeError(`\n${renderGossipWarnings(warnings, errorColumns(terminal))}`);
  }
  return findings.length === 0 && sent.length === checked.length ? ExitCode.success : ExitCode.failure;
};

const HELP = `
Without arguments, probes the tunnels, published ports, virtual IPs and names
of the whole cluster.

With a service or a task and a destination, makes that one TCP connection from
the caller's network namespace, and names the first step that fails. The
destination is a name as the caller would write it, or an address. No data is
sent to the application.

With the address of an outside client and a published port, follows that client
through each node's routes, firewall and list, and on through the tunnels to the
listeners of the tasks. Nothing is sent.

Examples:
  tsctl net check
  tsctl net check web db:5432
  tsctl net check web.2 api.example.com:443 --format json
  tsctl net check 203.0.113.7 8080
  tsctl net check 2001:db8::7 host2:53/udp`;

/** Defines `tsctl net check`. */
export const NET_CHECK_COMMAND: CommandDefinition = {
  configure(command) {
    command.addHelpText("after", HELP);
  },
  run(invocation) {
    const [from] = invocation.args;
    return (from === undefined ? checkNet : isClientQuestion(invocation.args) ? checkClient : checkPath)(invocation);
  },
};

function print(
  { terminal }: Invocation,
  { sent, unsent }: Readonly<Record<"sent" | "unsent", number>>,
  { lossy, lost, clients }: Readonly<Record<"lossy" | "lost" | "clients", readonly ProbeFinding[]>>,
  missing: readonly MissingEvidence[],
): void {
  const { rows, notes } = causesOf([...lossy, ...lost, ...clients]);
  const passed = unsent === 0 ? `all ${sent} probes succeeded` : `${counted(sent, "probe")} succeeded`;
  const outcome = lost.length === 0 ? passed : `${lost.length} of ${sent} probes failed`;
  const open = unsent === 0 ? "" : `; the result of ${unsent} more is unknown`;
  const hidden = clients.length === 0 ? "" : "; some tasks do not see their clients' addresses";
  const loss = lossy.length === 0 ? "" : "; some tunnels lose packets";
  const verdict =
    sent === 0 ? "no probe has a result, so the state of the network is unknown" : `${outcome}${open}${loss}${hidden}`;
  const remedies = remedyLines(rows, terminal.outputColumns());
  const blocks = [
    renderCauses(rows, terminal.outputColumns()),
    proseLines(notes),
    remedies.length === 0 ? "" : `What to do:\n${remedies.join("\n")}\n`,
    proseLines(missing.map(({ nodes, what, reason }) => `Missing: ${what} of ${nameList(nodes)}: ${reason}`)),
  ];
  // A reader begins at the top, while a script takes the last line.
  const all = terminal.isOutputScreen ? [proseLines(sentencesOf(verdict)), ...blocks] : [...blocks, `${verdict}\n`];
  terminal.write(all.filter((block) => block !== "").join("\n"));
}

/** Repeats failed datagram probes after a moment: a task may just have been told to stop, and other nodes learn of it slightly later. */
async function retryDatagramProbes(
  connection: Connection,
  checked: readonly CompletedProbe[],
): Promise<readonly CompletedProbe[]> {
  const early = checked.filter((one) => one.subject.kind === "datagrams" && !probeSucceeded(one) && !isUnsent(one));
  if (early.length === 0) return checked;
  await sleep(RETRY_DELAY_MS);
  const results = await send(connection, early);
  return checked.map((one) => (early.includes(one) ? { ...one, result: results[early.indexOf(one)]! } : one));
}

/** Tests further where full packets do not pass a tunnel: whether short ones pass, and whether the hosts reach each other. */
async function followUp(
  connection: Connection,
  { nodes }: ClusterFacts,
  checked: readonly CompletedProbe[],
): Promise<readonly CompletedProbe[]> {
  const tunnelOf = new Map(
    nodes.map((node) => [node.id, node.description?.engine?.labels[TUNNEL_ADDRESS_LABEL] ?? ""]),
  );
  const failed = checked.filter(
    (one) => one.subject.kind === "tunnel" && !probeSucceeded(one) && one.result.outcome !== Outcome.PROBE_FAILED,
  );
  const results = await send(
    connection,
    failed.flatMap(({ nodeId, probe, toNodeId = "" }) => [
      { nodeId, probe: { ...probe, bytes: SHORT_BYTES } },
      { nodeId, probe: { ...probe, ...HOST_ECHO, address: tunnelOf.get(toNodeId) ?? "" } },
    ]),
  );
  const outcomes = results.map(({ outcome }) => outcome);
  const followed = new Map(failed.map((one, at) => [one, outcomes.slice(2 * at, 2 * at + 2)]));
  return checked.map((one) => {
    const [short, host] = followed.get(one) ?? [];
    if (host === undefined) return one;
    // Echo probes use IPv4; for hosts without an IPv4 address nothing is known.
    const hostAnswers = [Outcome.PROBE_ANSWERED, Outcome.PROBE_FAILED].includes(host);
    return { ...one, followUp: { shortPasses: short === Outcome.PROBE_ANSWERED, hostAnswers } };
  });
}

function asJson({ from, to, subject, result }: CompletedProbe) {
  const outcome = Outcome[result.outcome]
    .replace(/^PROBE_/, "")
    .toLowerCase()
    .replace("_", "-");
  return { from, to, what: describeSubject(subject), outcome, found: result.found };
}
