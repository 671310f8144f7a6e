/**
 * The iptables rules that lead packets to IPVS services, as lines of `iptables-save`.
 *
 * ```
 * *mangle
 * -A OUTPUT -j TSWARM-LB-CALL
 * -A TSWARM-LB-CALL -d 10.0.1.2/32 ! -p udp -j MARK --set-xmark 0x100/0xffffffff
 * -A TSWARM-LB-CALL -d 10.0.1.2/32 -p udp -j MARK --set-xmark 0x5f5e200/0xffffffff
 * -A PREROUTING ! -i eth+ -j TSWARM-LB-PASS
 * -A TSWARM-LB-PASS -i ov+ -j RETURN
 * -A TSWARM-LB-PASS -j TSWARM-LB-CALL
 * -A PREROUTING -m addrtype --dst-type LOCAL -j TSWARM-LB-ARRIVE
 * -A TSWARM-LB-ARRIVE -p tcp -m tcp --dport 8080 -j MARK --set-xmark 0x100/0xffffffff
 * *filter
 * -A INPUT -m conntrack --ctstate INVALID,NEW -j TSWARM-LB-REFUSE
 * -A TSWARM-LB-REFUSE -d 10.0.1.2/32 -j TSWARM-LB-NOW
 * -A TSWARM-LB-REFUSE -p tcp -m tcp --dport 8080 -j TSWARM-LB-NOW         a published port without backends
 * -A TSWARM-LB-NOW -p icmp -j RETURN
 * -A TSWARM-LB-NOW ! -i eth+ -m mark ! --mark 0x0 -m addrtype ! --src-type LOCAL -j RETURN
 * -A TSWARM-LB-NOW -p tcp -j REJECT --reject-with tcp-reset
 * -A TSWARM-LB-NOW -j REJECT --reject-with icmp-port-unreachable
 * ```
 *
 * The rules of `ip6tables-save` are the same for IPv6.
 *
 * A virtual address is a local route of the namespace: a packet that IPVS did not take comes back over `lo` and is refused in the
 * INPUT chain, before it reaches the task's own listener on 0.0.0.0. IPVS takes the packets of clients behind the namespace only after
 * that chain, so those pass it if they have a mark.
 *
 * IPVS recognizes its connections without the mark. So a service whose destinations are all draining loses its mark, keeps its
 * connections and refuses new ones. For the same reason a connection through a port that is no longer published continues until
 * it ends or its destination is removed: only the removal of a destination takes a connection from IPVS.
 *
 * IPVS itself refuses a datagram that is longer than the path MTU (EMSGSIZE), instead of fragmenting it. With IPv4 the sender
 * learns the MTU from this, and its next datagram passes; with IPv6 none does (ensure_mtu_is_adequate in
 * net/netfilter/ipvs/ip_vs_xmit.c).
 *
 * The number of rules that a packet passes grows with the number of services, as in Docker Swarm; only the first packets of
 * connections pass the refusing rules. So rules for each service are written only where the kernel has no sets: see mark-sets.ts.
 */
import type { Family } from "../family.js";
import {
  keyInFamily,
  NEIGHBOUR_LINKS,
  type PublishedPort,
  portKey,
  portOfKey,
  SHARED_NEIGHBOUR_LINKS,
} from "../frontends.js";
import type { MarkedFrontends } from "./udp-services.js";

export type TableName = "mangle" | "filter";

export interface OwnChain {
  readonly table: TableName;
  readonly name: string;
  /** The built-in chain that jumps to this one, with the words of the condition. */
  readonly jump?: { readonly from: string; readonly words: string };
}

/** The chain that marks locally generated packets for virtual addresses. */
export const OUTPUT_MARK_CHAIN: OwnChain = {
  table: "mangle",
  name: "TSWARM-LB-CALL",
  jump: { from: "OUTPUT", words: "" },
};
/** The chain that has the same done to the packets of clients behind the namespace. */
export const FORWARDED_MARK_CHAIN: OwnChain = {
  table: "mangle",
  name: "TSWARM-LB-PASS",
  jump: { from: "PREROUTING", words: `! -i ${NEIGHBOUR_LINKS}+` },
};
export const FORWARDED_RULES: readonly string[] = [
  `-i ${SHARED_NEIGHBOUR_LINKS}+ -j RETURN`,
  `-j ${OUTPUT_MARK_CHAIN.name}`,
];
/** The chain that marks incoming packets for published ports. */
export const PREROUTING_MARK_CHAIN: OwnChain = {
  table: "mangle",
  name: "TSWARM-LB-ARRIVE",
  jump: { from: "PREROUTING", words: "-m addrtype --dst-type LOCAL" },
};
/** The chain that rejects a packet, with a TCP reset or ICMP port unreachable. */
export const REJECT_CHAIN: OwnChain = { table: "filter", name: "TSWARM-LB-NOW" };
/** The chain that selects the packets to reject: those for a frontend that IPVS did not balance. */
export const INPUT_FILTER_CHAIN: OwnChain = {
  table: "filter",
  name: "TSWARM-LB-REFUSE",
  jump: { from: "INPUT", words: "-m conntrack --ctstate INVALID,NEW" },
};

const CHAINS = [OUTPUT_MARK_CHAIN, FORWARDED_MARK_CHAIN, PREROUTING_MARK_CHAIN, REJECT_CHAIN, INPUT_FILTER_CHAIN];

/** Our chains, in the order in which they are created. */
export const OWN_CHAINS: Readonly<Record<Family, readonly OwnChain[]>> = { ip: CHAINS, ip6: CHAINS };

/** Rules of the chain that refuses packets; they never change. */
export const REJECT_RULES: Readonly<Record<Family, readonly string[]>> = {
  ip: rejectRules("icmp", "icmp"),
  ip6: rejectRules("ipv6-icmp", "icmp6"),
};

function rejectRules(icmp: string, answer: string): readonly string[] {
  return [
    `-p ${icmp} -j RETURN`,
    `! -i ${NEIGHBOUR_LINKS}+ -m mark ! --mark 0x0 -m addrtype ! --src-type LOCAL -j RETURN`,
    "-p tcp -j REJECT --reject-with tcp-reset",
    `-j REJECT --reject-with ${answer}-port-unreachable`,
  ];
}

/**
 * Builds the rules of each chain, in the words that `iptables-save` prints after `-A CHAIN`.
 * @param frontends the virtual addresses and ports of this one address family
 */
export function chainRules(frontends: MarkedFrontends, family: Family): ReadonlyMap<OwnChain, readonly string[]> {
  const host = family === "ip6" ? 128 : 32;
  const callRules = ([address, mark]: readonly [string, number]) => {
    const match = `-d ${address}/${host}`;
    const udpMark = frontends.udpServices?.get(address);
    if (udpMark === undefined) return [`${match} ${markTarget(mark)}`];
    return [`${match} ! -p udp ${markTarget(mark)}`, `${match} -p udp ${markTarget(udpMark)}`];
  };
  return new Map([
    [OUTPUT_MARK_CHAIN, [...frontends.virtualServices].flatMap(callRules)],
    [FORWARDED_MARK_CHAIN, FORWARDED_RULES],
    [
      PREROUTING_MARK_CHAIN,
      [...frontends.publishedServices].map(([port, mark]) => `${portMatch(portOfKey(port))} ${markTarget(mark)}`),
    ],
    [REJECT_CHAIN, REJECT_RULES[family]],
    [
      INPUT_FILTER_CHAIN,
      [
        ...[...frontends.virtualAddresses].map((address) => `-d ${address}/${host} -j ${REJECT_CHAIN.name}`),
        ...[...frontends.refusedPorts].map((port) => `${portMatch(portOfKey(port))} -j ${REJECT_CHAIN.name}`),
      ],
    ],
  ]);
}

/**
 * The inverse of {@link chainRules}. Rules of another form are left out, so the wanted ones count as missing and their chain as
 * damaged.
 */
export function frontendsOfRules(
  rules: ReadonlyMap<OwnChain, readonly string[]>,
  family: Family = "ip",
): MarkedFrontends {
  const virtualServices = new Map<string, number>();
  const udpServices = new Map<string, number>();
  const publishedServices = new Map<string, number>();
  const virtualAddresses = new Set<string>();
  const refusedPorts = new Set<string>();
  for (const rule of rules.get(OUTPUT_MARK_CHAIN) ?? []) {
    const [, address, protocol, mark] =
      /^-d ([\d.]+(?=\/32)|[\da-f:]+(?=\/128))\/\d+ (-p udp |! -p udp |)-j MARK --set-xmark 0x([0-9a-f]+)\/0xffffffff$/.exec(
        rule,
      ) ?? [];
    if (address && mark)
      (protocol === "-p udp " ? udpServices : virtualServices).set(address, Number.parseInt(mark, 16));
  }
  for (const rule of rules.get(PREROUTING_MARK_CHAIN) ?? []) {
    const port = matchedPort(rule);
    const mark = / -j MARK --set-xmark 0x([0-9a-f]+)\/0xffffffff$/.exec(rule)?.[1];
    if (port && mark) publishedServices.set(keyInFamily(port, family), Number.parseInt(mark, 16));
  }
  for (const rule of rules.get(INPUT_FILTER_CHAIN) ?? []) {
    const address = /^-d ([\d.]+(?=\/32)|[\da-f:]+(?=\/128))\/\d+ -j /.exec(rule)?.[1];
    const port = matchedPort(rule);
    if (address) virtualAddresses.add(address);
    else if (port) refusedPorts.add(keyInFamily(port, family));
  }
  return {
    virtualServices,
    publishedServices,
    virtualAddresses,
    refusedPorts,
    ...(udpServices.size > 0 ? { udpServices } : {}),
  };
}

function markTarget(mark: number): string {
  return `-j MARK --set-xmark 0x${mark.toString(16)}/0xffffffff`;
}

function portMatch({ protocol, port }: PublishedPort): string {
  return `-p ${protocol} -m ${protocol} --dport ${port}`;
}

function matchedPort(rule: string): string | undefined {
  const [, protocol, port] = /^-p (tcp|udp|sctp) -m \1 --dport (\d+) /.exec(rule) ?? [];
  return protocol && port
    ? portKey({ protocol: protocol as PublishedPort["protocol"], port: Number(port) })
    : undefined;
}
