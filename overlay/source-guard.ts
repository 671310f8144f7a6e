/**
 * Drops the frames that a sandbox sends in another's name. A container has CAP_NET_RAW by default, and what it writes to a packet socket passes no rule
 * of its own namespace. It could otherwise take the MAC address of an ingress sandbox, or attract a neighbour's packets by ARP.
 *
 * ```
 * table netdev tswarm-sources {
 *   chain PORT { type filter hook ingress device PORT priority 0; policy drop
 *                ether saddr MAC ip saddr ADDRESS accept
 *                ether saddr MAC arp saddr ether MAC arp saddr ip ADDRESS accept
 *                ether saddr MAC ip6 saddr ADDRESS6 { TCP | UDP | hop limit below 255 | solicitation | advertisement of ADDRESS6 } accept }
 * }
 * ```
 */
import { ipToBytes, macToBytes } from "../native-bindings/address-text.js";
import { NftBatch } from "../native-bindings/nftables/batch.js";
import { decodeComment, encodeComment } from "../native-bindings/nftables/comment.js";
import { type Expression, slot } from "../native-bindings/nftables/expression.js";
import type { Chain, TableId } from "../native-bindings/nftables/objects.js";
import { NftSocket, NftTransactionError } from "../native-bindings/nftables/socket.js";
import { inNamespace, namespaceExists, openNamespace } from "../netns/index.js";
import { networkNamespace, portName, sandboxNamespace } from "./names.js";
import type { NodeWanted, OverlayInterface } from "./wanted.js";

const TABLE: TableId = { family: "netdev", table: "tswarm-sources" };
const IPV4 = Buffer.of(0x08, 0x00);
const IPV6 = Buffer.of(0x86, 0xdd);
const ARP = Buffer.of(0x08, 0x06);
/** Where the source is in an Ethernet header, followed by the type; in an IPv4 header; and in ARP, as a MAC and then an IP address. */
const OFFSETS = { ethernet: 6, ipv4: 12, arp: 8 } as const;
/** Where the fields of an IPv6 header are, and those of a neighbour discovery message that follows it at once (RFC 4861). */
const OFFSETS6 = { nextHeader: 6, hopLimit: 7, source: 8, type: 40, target: 48 } as const;
const NEXT_HEADERS = { tcp: 6, udp: 17, icmp: 58 } as const;
const NEIGHBOUR = { solicitation: 135, advertisement: 136 } as const;
/** A receiver ignores neighbour discovery with any other hop limit, whichever extension headers hide it. */
const DISCOVERY_HOP_LIMIT = 255;
const ACCEPT: Expression = { kind: "verdict", verdict: { kind: "accept" } };
/** What a kernel answers whose nf_tables lacks the family netdev. */
const UNSUPPORTED: readonly string[] = ["EOPNOTSUPP", "EAFNOSUPPORT"];

/** The guards of a node's bridge ports. They need nf_tables. */
export class SourceGuards {
  readonly #nodeId: string;
  /** The networks that had guarded ports in the last pass. Newer kernels keep the chain of a port that has gone. */
  #networkIds: readonly string[] = [];
  #isSupported = true;

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  /**
   * Guards the interfaces that ask for it, which have to exist, and no others.
   * @returns how many chains were written or removed
   * @throws NftTransactionError, NetlinkError, NetlinkTransportError, SystemCallError
   */
  apply({ sandboxes }: NodeWanted): number {
    const guarded = sandboxes.flatMap(({ id, interfaces }) =>
      interfaces
        .filter(({ isGuarded }) => isGuarded)
        .map((one) => [portName(sandboxNamespace(this.#nodeId, id), one.name), one] as const),
    );
    const networkIds = [...new Set(guarded.map(([, { networkId }]) => networkId))];
    let changed = 0;
    for (const id of this.#isSupported ? new Set([...networkIds, ...this.#networkIds]) : []) {
      const name = networkNamespace(this.#nodeId, id);
      if (!namespaceExists(name)) continue;
      using namespace = openNamespace(name);
      try {
        changed += inNamespace(namespace, () => guardPorts(new Map(guarded.filter(([, one]) => one.networkId === id))));
      } catch (error) {
        if (!(error instanceof NftTransactionError && UNSUPPORTED.includes(error.code))) throw error;
        this.#isSupported = false;
      }
    }
    this.#networkIds = networkIds;
    return changed;
  }
}

/** Brings the table in the thread's namespace to these ports, each with the interface at its other end. */
function guardPorts(ports: ReadonlyMap<string, OverlayInterface>): number {
  using socket = NftSocket.open();
  const chains = socket.chains(TABLE.family).filter(({ table }) => table === TABLE.table);
  const rules = chains.length > 0 ? socket.rules(TABLE) : [];
  const isRight = ({ name, base }: Chain) => {
    const wanted = ports.get(name);
    const comments = rules.filter(({ chain }) => chain === name).map(({ userdata }) => decodeComment(userdata));
    const isHooked = base?.device === name && base.policy === "drop";
    return wanted && isHooked && comments.join() === [...rulesOf(wanted).keys()].join();
  };
  const kept = new Set(chains.filter(isRight).map(({ name }) => name));
  const stale = chains.filter(({ name }) => !kept.has(name));
  const missing = [...ports].filter(([name]) => !kept.has(name));
  if (stale.length + missing.length === 0) return 0;
  const batch = new NftBatch().addTable(TABLE);
  for (const chain of stale) batch.flushChain(chain).deleteChain(chain);
  for (const [name, wanted] of missing) {
    batch.addChain({
      ...TABLE,
      name,
      base: { type: "filter", hook: "ingress", device: name, priority: 0, policy: "drop" },
    });
    for (const [comment, expressions] of rulesOf(wanted)) {
      batch.addRule({ ...TABLE, chain: name, expressions, userdata: encodeComment(comment) });
    }
  }
  socket.commit(batch);
  return stale.length + missing.length;
}

/** Returns the rules of a port by their comments. */
function rulesOf({ mac, addressPrefix, addressPrefix6 }: OverlayInterface): ReadonlyMap<string, readonly Expression[]> {
  const address = addressPrefix.slice(0, addressPrefix.indexOf("/"));
  const ownMac = macToBytes(mac);
  const ownAddress = ipToBytes(address);
  const rule = (type: Buffer, offset: number, ...source: readonly Buffer[]): readonly Expression[] => [
    ...bytesAt("link", OFFSETS.ethernet, Buffer.concat([ownMac, type])),
    ...bytesAt("network", offset, Buffer.concat(source)),
    ACCEPT,
  ];
  return new Map([
    [`IPv4 from ${address}`, rule(IPV4, OFFSETS.ipv4, ownAddress)],
    [`ARP from ${address}`, rule(ARP, OFFSETS.arp, ownMac, ownAddress)],
    ...(addressPrefix6 === undefined ? [] : ipv6RulesOf(ownMac, addressPrefix6.slice(0, addressPrefix6.indexOf("/")))),
  ]);
}

function ipv6RulesOf(mac: Buffer, address: string): readonly (readonly [string, readonly Expression[]])[] {
  const own = ipToBytes(address);
  const byteAt = (offset: number, value: number) => bytesAt("network", offset, Buffer.of(value));
  const icmp = (type: number) => [...byteAt(OFFSETS6.nextHeader, NEXT_HEADERS.icmp), ...byteAt(OFFSETS6.type, type)];
  const source = [
    ...bytesAt("link", OFFSETS.ethernet, Buffer.concat([mac, IPV6])),
    ...bytesAt("network", OFFSETS6.source, own),
  ];
  return Object.entries({
    IPv6: bytesAt("network", OFFSETS6.hopLimit, Buffer.of(DISCOVERY_HOP_LIMIT), "neq"),
    TCP: byteAt(OFFSETS6.nextHeader, NEXT_HEADERS.tcp),
    UDP: byteAt(OFFSETS6.nextHeader, NEXT_HEADERS.udp),
    solicitation: icmp(NEIGHBOUR.solicitation),
    advertisement: [...icmp(NEIGHBOUR.advertisement), ...bytesAt("network", OFFSETS6.target, own)],
  }).map(([name, matches]) => [`${name} from ${address}`, [...source, ...matches, ACCEPT]]);
}

function bytesAt(
  base: "link" | "network",
  offset: number,
  value: Buffer,
  operator: "eq" | "neq" = "eq",
): readonly Expression[] {
  return [
    { kind: "payload", base, offset, length: value.length, destination: slot(0) },
    { kind: "cmp", source: slot(0), operator, value },
  ];
}
