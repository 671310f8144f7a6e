/**
 * Drops the frames that a sandbox sends in another's name. A container has CAP_NET_RAW by default, and what it writes to a packet socket passes no rule
 * of its own namespace. It could otherwise take the MAC address of an ingress sandbox, or attract a neighbour's packets by ARP.
 * On the gateway bridge, it could get around the host's rules for its address.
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
import { macFromAddress } from "./mac-address.js";
import { gatewayPortName, networkNamespace, portName, sandboxNamespace } from "./names.js";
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

const LINK_LOCAL = Buffer.of(0xfe, 0x80);

/** The interface at the other end of a guarded port. */
interface Source extends Pick<OverlayInterface, "mac" | "addressPrefix" | "addressPrefix6"> {
  /** Whether it has a link-local address, from which the kernel asks whether a neighbour is still there. */
  readonly hasLinkLocal?: boolean;
}

/** The guards of a node's bridge ports. They need nf_tables. */
export class SourceGuards {
  readonly #nodeId: string;
  /** The networks that had guarded ports in the last pass. Newer kernels keep the chain of a port that has gone. */
  #networkIds: readonly string[] = [];
  /** The guarded ports of the gateway bridge; undefined until those of an earlier run are gone. */
  #gateways: ReadonlyMap<string, Source> | undefined;
  #isSupported = true;

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  /**
   * Guards the interfaces that ask for it, which have to exist, and no others. The thread must be in the host's namespace.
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
    let changed = this.#guardGateways(sandboxes);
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

  /** Restores the guards on the gateway bridge, which a flush of the host's rules removes. @returns as {@link apply} */
  repairGateways(): number {
    return this.#gateways?.size ? guardPorts(this.#gateways) : 0;
  }

  #guardGateways(sandboxes: NodeWanted["sandboxes"]): number {
    const ports = new Map<string, Source>();
    for (const { id, gateway } of sandboxes) {
      if (!gateway?.isGuarded) continue;
      const mac = macFromAddress(gateway.addressPrefix.split("/")[0]!);
      ports.set(gatewayPortName(this.#nodeId, sandboxNamespace(this.#nodeId, id)), {
        ...gateway,
        mac,
        hasLinkLocal: true,
      });
    }
    const changed = ports.size > 0 || this.#gateways?.size !== 0 ? guardPorts(ports) : 0;
    this.#gateways = ports;
    return changed;
  }
}

/** Brings the table in the thread's namespace to these ports, each with the interface at its other end. */
function guardPorts(ports: ReadonlyMap<string, Source>): number {
  using socket = NftSocket.open();
  if (ports.size === 0) {
    const exists = socket.tables(TABLE.family).some(({ table }) => table === TABLE.table);
    if (exists) socket.commit(new NftBatch().deleteTable(TABLE));
    return 0;
  }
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
function rulesOf({
  mac,
  addressPrefix,
  addressPrefix6,
  hasLinkLocal,
}: Source): ReadonlyMap<string, readonly Expression[]> {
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
    ...(addressPrefix6 !== undefined && hasLinkLocal
      ? [["solicitation from fe80::", probeRuleOf(ownMac)] as const]
      : []),
  ]);
}

function probeRuleOf(mac: Buffer): readonly Expression[] {
  return [
    ...bytesAt("link", OFFSETS.ethernet, Buffer.concat([mac, IPV6])),
    ...bytesAt("network", OFFSETS6.source, LINK_LOCAL),
    ...icmp(NEIGHBOUR.solicitation),
    ACCEPT,
  ];
}

function ipv6RulesOf(mac: Buffer, address: string): readonly (readonly [string, readonly Expression[]])[] {
  const own = ipToBytes(address);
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

function icmp(type: number): readonly Expression[] {
  return [...byteAt(OFFSETS6.nextHeader, NEXT_HEADERS.icmp), ...byteAt(OFFSETS6.type, type)];
}

function byteAt(offset: number, value: number): readonly Expression[] {
  return bytesAt("network", offset, Buffer.of(value));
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
