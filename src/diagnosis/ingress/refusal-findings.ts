/** Says what the HTTPS proxies have refused in the last hour, and where their access logs lack lines. This module is pure. */

import type { ProxyRecords, RefusalCount } from "../../api/generated/tswarm/v1/access_log.js";
import { say } from "../../model/findings/finding.js";
import { isRefusal, REFUSALS, type Refusal } from "../../model/ingress/access-log.js";
import { counted } from "../../model/text/format.js";
import { nameList } from "../../operations/name-list.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { findingOf, type SourceFinding, wordedFinding } from "../explain/explanation.js";
import { hostOf } from "../wording.js";

/** Any client can provoke the other causes, and access rules are there to refuse. */
const FAULTS: readonly Refusal[] = ["invalid-response", "login-unavailable", "route-closed", "proxy-error"];

/** Returns the refusals on the way to some services. Those that came before the choice of a service are known only by their host. */
export function routeRefusals(
  snapshot: ClusterSnapshot,
  hosts: readonly string[],
  serviceIds: readonly string[],
): readonly SourceFinding[] {
  const all = proxyRecordsOf(snapshot).flatMap(({ refusals }) => refusals);
  const isOwn = ({ host, serviceId }: RefusalCount) =>
    serviceId === "" ? hosts.includes(host) : serviceIds.includes(serviceId) && (host === "" || hosts.includes(host));
  // Each of these may be the request that the user misses.
  const unread = all.filter(({ cause, host }) => hosts.length > 0 && host === "" && cause === "unreadable-request");
  return [...refusalFindings(all.filter(isOwn), ""), ...refusalFindings(unread, " for unknown hosts")];
}

export function nodeRefusals(snapshot: ClusterSnapshot, nodeId: string): readonly SourceFinding[] {
  const { refusals = [], logProblem = "" } = proxyRecordsOf(snapshot).find((one) => one.nodeId === nodeId) ?? {};
  const ofLog = logProblem ? [findingOf("proxy", "access-log", say`access log: ${logProblem}`, true)] : [];
  return [...ofLog, ...refusalFindings(refusals, "")];
}

/** Returns the sentences for the page of the whole cluster. */
export function clusterRefusalLines(snapshot: ClusterSnapshot): readonly string[] {
  const all = proxyRecordsOf(snapshot).flatMap(({ refusals }) => refusals);
  const lacking = proxyRecordsOf(snapshot).filter(({ logProblem }) => logProblem !== "");
  const names = nameList(lacking.map(({ nodeId }) => hostOf(snapshot, nodeId)));
  return [
    ...refusalFindings(all, "").map((finding) => `The HTTPS proxy ${wordedFinding(finding).text}.`),
    ...(lacking.length > 0 ? [`The access log is incomplete on ${names}. To see why, run "tsctl why NODE".`] : []),
  ];
}

export function proxyRecordsOf(snapshot: ClusterSnapshot): readonly ProxyRecords[] {
  return snapshot.ingress?.records?.nodes ?? [];
}

function refusalFindings(refusals: readonly RefusalCount[], which: string): readonly SourceFinding[] {
  const sums = new Map<Refusal, number>();
  for (const { cause, count } of refusals) if (isRefusal(cause)) sums.set(cause, (sums.get(cause) ?? 0) + count);
  if (sums.size === 0) return [];
  const total = [...sums.values()].reduce((sum, count) => sum + count);
  const causes = [...sums].sort(([, a], [, b]) => b - a).map(([cause, count]) => `${count} ${REFUSALS[cause]}`);
  const message = say`refused ${counted(total, "request")}${which} in the last hour: ${causes.join(", ")}`;
  const isWrong = FAULTS.some((cause) => sums.has(cause));
  return [findingOf("proxy", "refusals", message, isWrong)];
}
