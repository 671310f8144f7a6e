/** Finds the name servers that fail. Hosts usually share theirs, so all of those are one problem. This module is pure. */
import { isIP } from "node:net";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type FailingNameServer,
  FailingNameServer_Failure as Failure,
} from "../../api/generated/tswarm/v1/network_report.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { CHOSEN_BY_ENGINE } from "../../model/network/engine-dns.js";
import { readWorkload } from "../../model/workload.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { listOwner } from "../connections/lists.js";
import { peerFinder } from "../connections/peers.js";
import { serverRefusal } from "../connections/unresolved.js";
import { reportsOf } from "../health-reports.js";
import { commandLine, updateService } from "../next-step.js";
import type { Problem } from "../problem.js";
import { CLUSTER, nodeSubject, onHost, serviceSubject, tsctl } from "../wording.js";

type Reported = FailingNameServer & { readonly node: Node };

const FAILURES: Readonly<Record<Failure, string>> = {
  [Failure.TIMEOUT]: "does not answer",
  [Failure.UNREACHABLE]: "cannot be reached",
  [Failure.REFUSED]: "refuses queries",
  [Failure.SERVFAIL]: "answers with SERVFAIL",
};
const SYSTEMD_RESOLVED = "127.0.0.53";

export function nameServerProblems(snapshot: ClusterSnapshot, nowMs: number): readonly Problem[] {
  const byOwner = new Map<string, Reported[]>();
  for (const [node, { network }] of reportsOf(snapshot)) {
    for (const server of network?.nameServers ?? []) {
      const { ownerId, address, hasFallback, failure } = server;
      const owner = snapshot.services.get(ownerId);
      const isOfHost = ownerId === "" || ownerId === CHOSEN_BY_ENGINE;
      const isUsed = owner ? readWorkload(owner.spec?.task).settings.dns.nameservers.includes(address) : isOfHost;
      // Tasks do not notice a server that fails at once, if the next one answers.
      const isNoticed = !hasFallback || failure === Failure.TIMEOUT;
      if (isUsed && isNoticed && isIP(address)) getOrAdd(byOwner, owner?.id ?? "", () => []).push({ ...server, node });
    }
  }
  return [...byOwner.values()].map((servers) => problemOf(snapshot, servers, nowMs));
}

/**
 * Returns a command that shows whether a service's own name server works.
 * @returns undefined for an address that only the task could ask, such as one on its loopback
 */
export function serverCheck(snapshot: ClusterSnapshot, node: Node, address: string): string | undefined {
  const { kind, service } = peerFinder(snapshot)(address, node.id);
  if (service) return tsctl("why", serviceName(service));
  return isIP(address) && ["outside", "node"].includes(kind) ? onHost(node, `dig @${address}`) : undefined;
}

/** Returns the command that shows a host's choice of a server. */
function settingsCommand({ address, ownerId }: Reported): string {
  if (address === SYSTEMD_RESOLVED) return "resolvectl status";
  return ownerId === CHOSEN_BY_ENGINE ? "cat /etc/docker/daemon.json" : "cat /etc/resolv.conf";
}

function problemOf(snapshot: ClusterSnapshot, all: readonly Reported[], nowMs: number): Problem {
  const { services } = snapshot;
  const isOutage = all.some(({ hasFallback }) => !hasFallback);
  const servers = all.filter(({ hasFallback }) => hasFallback !== isOutage);
  const { node, address, failure, ownerId, ageMs } = servers[0]!;
  const owner = services.get(ownerId);
  const nodes = [...new Set(servers.map((one) => one.node))].map(nodeSubject);
  const hurt = [...new Set(servers.flatMap(({ serviceIds }) => serviceIds))].flatMap((id) => services.get(id) ?? []);
  const sum = (count: "failed" | "queries") =>
    servers.reduce((total, one) => total + (one.address === address ? one[count] : 0), 0);
  const others = [...new Set(servers.map((one) => one.address))].slice(1);
  const also = others.length > 0 ? `, and so have those to ${nameList(others)}` : "";
  const effect = isOutage ? "cannot resolve" : "are slow to resolve";
  const refusal = serverRefusal(snapshot, owner, address);
  const configured = listOwner(snapshot, owner) ?? owner;
  const removal = configured && updateService(serviceName(configured), "--dns-rm", address);
  // A service has its own name server for a reason, so the last one that it has is not simply removed.
  const check = removal && isOutage && !refusal ? serverCheck(snapshot, node, address) : undefined;
  const inFile = configured && stackOf(configured) !== undefined ? " (also change dns in the Compose file)" : "";
  const advice = check
    ? `; check first that this server runs and can be reached; if it is gone for good: ${commandLine(removal!)}${inFile}`
    : "";
  // The list is at fault then, not the server. That page shows the names that were not found.
  const inspection = refusal && tsctl("net inspect", serviceName(owner!));
  const problem: Problem = {
    kind: "name-server",
    key: owner ? `service/${ownerId}/name-server` : "cluster/name-server",
    severity: isOutage ? "error" : "warning",
    subject: owner ? serviceSubject(owner) : nodes.length === 1 ? nodes[0]! : CLUSTER,
    affected: owner ? [] : [...(nodes.length > 1 ? nodes : []), ...hurt.map(serviceSubject)],
    explains: isOutage ? hurt.map(({ id }) => id) : [],
    summary: `tasks on ${nameList(nodes.map(({ name }) => name))} ${effect} external names`,
    cause: `name server ${address} ${FAILURES[failure] ?? "fails"}: ${sum("failed")} of ${sum("queries")} queries have failed${also}${refusal ? `; ${refusal.found}; ${refusal.remedy}` : advice}`,
    command: inspection ?? check ?? removal ?? onHost(node, settingsCommand(servers[0]!)),
    sinceMs: nowMs - ageMs,
  };
  if (owner) return problem;
  return {
    ...problem,
    parts: nodes.map((subject) => ({ ...problem, subject, key: `node/${subject.id}/name-server` })),
  };
}
