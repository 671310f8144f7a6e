/** Estimates from a sample who fills a conntrack table. The result names no address or port of the host's own traffic. */
import type { ConntrackEntry } from "../../../native-bindings/index.js";
import { pairedIpv6 } from "../../../overlay/paired-ipv6.js";
import type { FullTable } from "../../api/generated/tswarm/v1/network_report.js";
import { bareAddress } from "../../model/network/address.js";
import { INGRESS_SANDBOX } from "../network/wanted/node-wanted.js";

/** TCP_CONNTRACK_FIN_WAIT and TCP_CONNTRACK_CLOSE_WAIT of include/uapi/linux/netfilter/nf_conntrack_tcp.h. */
const HALF_CLOSED: readonly (number | undefined)[] = [4, 5];

type Entry = Pick<ConntrackEntry, "original" | "reply" | "tcpState">;
type TableUsers = Pick<FullTable, "largestUser" | "halfClosedPercent">;

/**
 * @param gatewayAddresses the addresses on the gateway bridge by sandbox id, with prefix length
 * @param isOfHost whether the sample is of the host's table, and not of a sandbox's
 */
export function tableUsers(
  sample: readonly Entry[],
  gatewayAddresses: Readonly<Record<string, string>>,
  isOfHost: boolean,
): TableUsers {
  const sandboxAt = new Map(
    Object.entries(gatewayAddresses).flatMap(([id, prefix]) =>
      [prefix, pairedIpv6(prefix)].map((one) => [bareAddress(one), id] as const),
    ),
  );
  /** @returns a task's id, a published port, or undefined for the host */
  const userOf = ({ original, reply }: Entry): string | number | undefined => {
    const caller = sandboxAt.get(original.source);
    if (caller !== undefined && caller !== INGRESS_SANDBOX) return caller;
    // The host translates a published port to this address, and the ingress sandbox from it.
    const callee = sandboxAt.get(reply.source) ?? sandboxAt.get(original.destination);
    return callee === INGRESS_SANDBOX ? original.destinationPort : callee;
  };
  const percentOf = (some: readonly Entry[]) => Math.round((100 * some.length) / sample.length);
  const users = [...Map.groupBy(sample, userOf)].sort(([, a], [, b]) => b.length - a.length);
  if (!users[0]) return {};
  const [user, entries] = users[0];
  const halfClosed = sample.filter(
    (entry) => HALF_CLOSED.includes(entry.tcpState) && (!isOfHost || userOf(entry) !== undefined),
  );
  const halfClosedPercent = percentOf(halfClosed);
  if (user === undefined) return { halfClosedPercent };
  const who = typeof user === "string" ? { taskId: user, publishedPort: 0 } : { taskId: "", publishedPort: user };
  return { largestUser: { ...who, percent: percentOf(entries) }, halfClosedPercent };
}
