/** Finds what the nodes know about packets that get no answer. The module is pure. */
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { FullTable, NetworkReport } from "../../../api/generated/tswarm/v1/network_report.js";
import { Probe, ProbeResult } from "../../../api/generated/tswarm/v1/probe.js";
import { hostOf, shownTaskName } from "../../../diagnosis/wording.js";
import { type Finding, type Phrase, say } from "../../../model/findings/finding.js";
import { readWorkload } from "../../../model/workload.js";
import { nameList } from "../../../operations/name-list.js";
import { networkName } from "../../../operations/objects.js";
import { placedAdvice, probeFindings } from "../check/diagnose.js";
import { measuredLosses } from "../check/losses.js";
import type { ProbeSubject } from "../check/plan.js";
import type { Evidence } from "./evidence.js";
import { type Hop, run } from "./hops.js";
import { callerName, callerNetworks } from "./plan.js";

export function reportOf({ snapshot }: Pick<Evidence, "snapshot">, nodeId: string): NetworkReport | undefined {
  const reply = snapshot.reports.get(nodeId);
  return reply && "report" in reply ? reply.report.network : undefined;
}

/** Looks for a full conntrack table in the caller, in a backend, or on the host of either. */
export function fullTable(evidence: Evidence, hop: Hop, backend?: Task): Finding | undefined {
  const { snapshot, task: caller, isConntrackFull } = evidence;
  for (const task of [caller, backend]) {
    if (!task) continue;
    const table = reportOf(evidence, task.nodeId)?.conntrack;
    const isReported = isFull(table);
    const isOfTask = (task === caller && isConntrackFull) || (isReported && table.taskId === task.id);
    // A connection within a node does not pass the host's table.
    const isOfHost = isReported && table.taskId === "" && caller?.nodeId !== backend?.nodeId;
    if (!isOfTask && !isOfHost) continue;
    const host = hostOf(snapshot, task.nodeId);
    return fullTableStep(hop, host, table, isOfTask ? say`${shownTaskName(snapshot, task)} on ${host}` : host);
  }
  return undefined;
}

export function isFull(table: FullTable | undefined): table is FullTable {
  return table !== undefined && !table.isPast && table.used >= 0.99 * table.limit;
}

export function fullTableStep(hop: Hop, host: string, table: FullTable | undefined, whose: Phrase): Finding {
  const raise = say`sysctl -w net.netfilter.nf_conntrack_max=${table ? 2 * table.limit : "LIMIT"}`;
  const found = say`the conntrack table of ${whose} is full, so the kernel drops new connections`;
  return hop.error("conntrack-full", found, say`on ${host}, raise its limit: ${raise}`);
}

/** @param lack what internal networks do not have */
export function internalOnly(evidence: Evidence, hop: Hop, lack: string): Finding | undefined {
  const networks = callerNetworks(evidence).filter(({ spec }) => !spec?.ingress);
  if (networks.length === 0 || !networks.every(({ spec }) => spec?.internal)) return undefined;
  const caller = callerName(evidence);
  const found = say`${caller} is only on internal networks (${nameList(networks.map(networkName))}), which have ${lack}`;
  const command = run("service update --network-add NETWORK", caller);
  return hop.error("internal-only", found, say`add a network that is not internal: ${command}`);
}

/** Whether a task can have a packet filter of its own. */
export function administersNetwork({ spec }: Task): boolean {
  return readWorkload(spec).settings.capabilityAdd.some((name) => /^(?:CAP_)?(?:NET_ADMIN|ALL)$/i.test(name));
}

const TUNNEL_PATHS = ["tunnels", "IPsec", "WireGuard"];

/** Explains a silence as `tsctl net check` does for its own probes: by a firewall's rule, by lost packets or by drift. */
export function silenceCause(
  { snapshot, observations, dataPathPort }: Pick<Evidence, "snapshot" | "observations" | "dataPathPort">,
  subject: ProbeSubject,
  nodeId: string,
  toNodeId: string,
) {
  const paths = subject.kind === "tunnel" ? TUNNEL_PATHS : [];
  const onWay = observations.map(({ result, ...node }) => ({
    ...node,
    result: result && {
      ...result,
      items: result.items.filter((one) => one.kind !== "firewall" || paths.includes(one.key)),
    },
  }));
  const ends = { nodeId, toNodeId, from: hostOf(snapshot, nodeId), to: hostOf(snapshot, toNodeId) };
  const silent = { ...ends, subject, probe: Probe.create(), result: ProbeResult.create() };
  const losses = nodeId === toNodeId ? [] : measuredLosses([...snapshot.nodes.values()], snapshot.reports);
  const found = probeFindings([silent], onWay, dataPathPort, losses)[0]!;
  return { ...found, advice: placedAdvice(found) };
}
