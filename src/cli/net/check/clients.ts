/**
 * Checks whether tasks see the client's address: the connections that the check made are looked up at the tasks where they ended.
 *
 * A translated connection keeps nothing but its ports, and a busy task has other clients with the same ones. Another address alone therefore proves
 * nothing. It is reported only if no task has the client's own, for two connections in a row.
 */
import { ProbeOutcome as Outcome, ProbeKind, type ProbeResult } from "../../../api/generated/tswarm/v1/probe.js";
import { about, say } from "../../../model/findings/finding.js";
import { outerAddress } from "../../../model/labels/node-labels.js";
import { contains, parseAddress, parseRange } from "../../../model/network/address.js";
import { serviceName } from "../../../operations/objects.js";
import { isRunning } from "../../task/running.js";
import type { CompletedProbe, ProbeFinding } from "./diagnose.js";
import type { ClusterFacts, PlannedProbe, ProbeSubject } from "./plan.js";

/** The limit on tasks that are asked first for each port; it bounds the probes, at the risk of missing the connection in a larger service. */
const MAX_TASKS = 64;

/** Sends probes, each from its own node. @returns the results in the order of the probes */
export type SendProbes = (probes: readonly Pick<PlannedProbe, "nodeId" | "probe">[]) => Promise<readonly ProbeResult[]>;

type PortProbe = CompletedProbe & { readonly subject: Extract<ProbeSubject, { readonly kind: "port" }> };

/** Compares client addresses. @returns a finding for each published port whose task saw another address than the client's */
export async function clientFindings(
  facts: ClusterFacts,
  checked: readonly CompletedProbe[],
  send: SendProbes,
): Promise<readonly ProbeFinding[]> {
  const firsts = new Map<string, PortProbe>();
  for (const one of checked.filter(isDirectConnection)) {
    const key = `${one.subject.service} ${one.subject.port} ${one.subject.isNative}`;
    if (!firsts.has(key)) firsts.set(key, one);
  }
  const connections = [...firsts.values()];
  const seen = await addressesInstead(facts, connections, MAX_TASKS, send);
  const doubts = connections.flatMap((one, at) => (seen[at]!.length > 0 ? [{ one, addresses: seen[at]! }] : []));
  const results = await send(doubts.map(({ one }) => one));
  const repeated = doubts
    .map((doubt, at) => ({ ...doubt, one: { ...doubt.one, result: results[at]! } }))
    .filter(({ one }) => isDirectConnection(one));
  const again = repeated.map(({ one }) => one);
  const seenAgain = await addressesInstead(facts, again, Number.POSITIVE_INFINITY, send);
  return repeated.flatMap(({ one: { from, to, subject, result }, addresses }, at) => {
    const both = addresses.filter((address) => seenAgain[at]!.includes(address));
    if (both.length === 0) return [];
    const found = say`the task sees ${both.join(" or ")}, not ${result.localAddress}`;
    return about(`client of port ${subject.port}`, { from, to }).error("hidden", found, remedyFor(result.localAddress));
  });
}

/** By default, Tailscale masquerades all that a host forwards from it. It takes its addresses from 100.64.0.0/10. */
function remedyFor(client: string): string {
  const address = parseAddress(client);
  const isOnTailscale = address !== undefined && contains(parseRange("100.64.0.0/10")!, address);
  return isOnTailscale ? 'with Tailscale, run "tailscale set --snat-subnet-routes=false" on each node' : "";
}

/** Whether a probe has connected to a port of another node. Relayed IPv6 clients do not count: the relay makes another connection for them. */
function isDirectConnection(one: CompletedProbe): one is PortProbe {
  const { subject, result, nodeId, toNodeId, probe } = one;
  if (subject.kind !== "port" || result.outcome !== Outcome.PROBE_ANSWERED) return false;
  return nodeId !== toNodeId && (subject.isNative === true || !probe.address.includes(":"));
}

/**
 * Looks connections up at the tasks of their services.
 * @returns for each the addresses that tasks have in place of the client's; none if a task has that one, or may have it
 */
async function addressesInstead(
  { nodes, services, tasks }: ClusterFacts,
  connections: readonly PortProbe[],
  maxTasks: number,
  send: SendProbes,
): Promise<readonly (readonly string[])[]> {
  const ids = new Map(services.map((service) => [serviceName(service), service.id]));
  const questions = connections.map(({ subject, probe, result }) => {
    const running = tasks.filter((task) => task.serviceId === ids.get(subject.service) && isRunning(task));
    const question = {
      ...probe,
      kind: ProbeKind.PROBE_CLIENT,
      port: result.localPort,
      otherAddress: result.localAddress,
      targetPort: subject.target,
    };
    return running.slice(0, maxTasks).map(({ id, nodeId }) => ({ nodeId, probe: { ...question, from: id } }));
  });
  const answers = [...(await send(questions.flat()))];
  return connections.map(({ nodeId, result: { localAddress } }, at) => {
    const own = answers.splice(0, questions[at]!.length);
    const seen = own.filter(({ outcome }) => outcome === Outcome.PROBE_ANSWERED);
    const addresses = new Set(seen.flatMap(({ sources }) => sources?.split(" ") ?? []));
    if (addresses.has(localAddress) || own.some(({ outcome }) => outcome === Outcome.PROBE_FAILED)) return [];
    // Behind NAT, the client's address is that of its router.
    if (nodes.some((node) => node.id === nodeId && addresses.has(outerAddress(node)))) return [];
    return [...addresses].sort();
  });
}
