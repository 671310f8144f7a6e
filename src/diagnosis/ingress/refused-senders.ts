/** Finds the load balancers that disagree with the HTTPS proxy about the PROXY protocol. This module is pure. */
import { RefusedSender_Fault as Fault, type RefusedSender } from "../../api/generated/tswarm/v1/access_log.js";
import { isListed } from "../../model/network/address.js";
import { isPublicAddress } from "../../model/network/public-address.js";
import { nameList } from "../../operations/name-list.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { Problem } from "../problem.js";
import { CLUSTER, serviceSubject, tsctl } from "../wording.js";
import { proxyRecordsOf } from "./refusal-findings.js";
import { type HttpRoute, servicesOf } from "./routes.js";

type Advice = Pick<Problem, "cause" | "command">;

const SET_SENDERS = "ingress enable --proxy-protocol-from";

export function refusedSenders(snapshot: ClusterSnapshot, routes: readonly HttpRoute[]): readonly Problem[] {
  if (routes.length === 0) return [];
  const listed = snapshot.ingress?.settings?.proxyProtocol?.senders ?? [];
  const all = proxyRecordsOf(snapshot).flatMap((records) => records.refusedSenders?.senders ?? []);
  return [false, true].flatMap((isMissing): Problem | [] => {
    // The settings may be newer than the reports.
    const found = all.filter(
      ({ address, fault }) => isMissing === (fault === Fault.MISSING_HEADER) && isMissing === isListed(address, listed),
    );
    if (found.length === 0) return [];
    const isOutage = found.some((one) => one.isOutage);
    const senders = found.filter((one) => one.isOutage === isOutage);
    return {
      kind: "proxy-protocol",
      key: `ingress/proxy-protocol/${isMissing ? "missing" : "unexpected"}`,
      severity: isOutage ? "error" : "warning",
      subject: CLUSTER,
      affected: isOutage ? servicesOf(routes).map(serviceSubject) : [],
      summary: `the HTTPS proxy refuses connections from ${nameList(addressesOf(senders))}`,
      ...(isMissing ? missingHeader : unexpectedHeader)(senders, listed),
      isPast: !isOutage,
    };
  });
}

function addressesOf(senders: readonly RefusedSender[]): readonly string[] {
  return [...new Set(senders.map(({ address }) => address))].sort();
}

function unexpectedHeader(senders: readonly RefusedSender[], listed: readonly string[]): Advice {
  const start = senders.some(({ fault }) => fault === Fault.UNEXPECTED_HEADER)
    ? "the connections begin with a header of the PROXY protocol"
    : "on port 443 the connections begin with something other than TLS, probably a header of the PROXY protocol";
  const [first, ...others] = addressesOf(senders);
  // Anybody can send the header, and a pasted command must not make the cluster believe a stranger.
  const added = others.length > 0 || isPublicAddress(first!) ? "ADDRESS" : first!;
  return {
    cause: `${start}, but their sender is not listed in --proxy-protocol-from; list the sender only if it is your load balancer, because it can then claim any client address`,
    command: tsctl(SET_SENDERS, [...listed, added].join(",")),
  };
}

function missingHeader(senders: readonly RefusedSender[], listed: readonly string[]): Advice {
  const addresses = addressesOf(senders);
  const rest = listed.filter((entry) => !addresses.includes(entry.replace(/(?<=\.\d+)\/32$|\/128$/, "")));
  // A prefix may also cover load balancers that do send the header.
  const isInPrefix = addresses.some((address) => isListed(address, rest));
  const found =
    addresses.length > 1
      ? "are listed in --proxy-protocol-from, but send"
      : "is listed in --proxy-protocol-from, but sends";
  const removal = isInPrefix
    ? `change --proxy-protocol-from so that no prefix in it covers ${nameList(addresses)}`
    : `run the suggested command, which ${rest.length > 0 ? `removes ${nameList(addresses)} from` : "clears"} --proxy-protocol-from`;
  return {
    cause:
      `${nameList(addresses)} ${found} no valid PROXY protocol header; ` +
      "enable the PROXY protocol in your load balancer, for ports 80 and 443 and for its health check; " +
      `to do without the PROXY protocol instead, ${removal}`,
    command: isInPrefix ? tsctl("ingress inspect") : tsctl(SET_SENDERS, rest.join(",")),
  };
}
