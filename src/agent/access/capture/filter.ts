/**
 * Writes the kernel's filter for the ports and peers of a capture. An ICMP error is judged by the packet that it
 * quotes, so that a firewall's refusal is captured with the connection. The module is pure.
 */
import { bpf, ETHER_TYPE, type Program } from "../../../../native-bindings/classic-bpf.js";
import { ETH_P_IP, ETH_P_IPV6 } from "../../../../native-bindings/packet-socket.js";

/** TCP, UDP and SCTP, whose headers begin with the two ports. */
const PROTOCOLS_WITH_PORTS = [6, 17, 132];

/** The comparisons of more ports would be beyond the reach of a jump. */
export const MAX_FILTER_PORTS = 120;

interface Family {
  readonly addressBytes: number;
  /** Offsets in the IP header. The destination follows the source. */
  readonly sourceAt: number;
  readonly protocolAt: number;
  /** Leads to the label "header", with the index at the IP header that counts. */
  readonly findHeader: Program;
  /** Moves the index from the IP header to the ports, or leads to the label "other port". */
  readonly findPorts: Program;
}

const IPV4: Family = {
  addressBytes: 4,
  sourceAt: 12,
  protocolAt: 9,
  findHeader: [
    bpf.load(1, 9),
    bpf.ifEqual(1, undefined, "header"),
    bpf.load(1, 0),
    bpf.ifEqual(0x45, undefined, "header"),
    bpf.load(2, 6),
    bpf.ifAnyBit(0x1fff, "header"),
    // Destination unreachable, and time exceeded.
    bpf.load(1, 20),
    bpf.ifEqual(3, "error"),
    bpf.ifEqual(11, "error", "header"),
    "error",
    bpf.setIndex(28),
  ],
  findPorts: [
    // Only the first fragment has ports.
    bpf.loadIndexed(2, 6),
    bpf.ifAnyBit(0x1fff, "other port"),
    bpf.loadIndexed(1, 0),
    bpf.and(0x0f),
    bpf.shiftLeft(2),
    ...bpf.addToIndex,
  ],
};

const IPV6: Family = {
  addressBytes: 16,
  sourceAt: 8,
  protocolAt: 6,
  findHeader: [
    bpf.load(1, 6),
    bpf.ifEqual(58, undefined, "header"),
    // The types of errors are below 128.
    bpf.load(1, 40),
    bpf.ifGreater(127, "header"),
    bpf.setIndex(48),
  ],
  findPorts: [bpf.loadConstant(40), ...bpf.addToIndex],
};

/** @param peers addresses of 4 or 16 bytes. Their number must be within CAPTURE_LIMITS. */
export function captureFilter(ports: readonly number[], peers: readonly Buffer[]): Program {
  if (ports.length + peers.length === 0) return [bpf.accept];
  const ofFamily = (family: Family): Program =>
    ownLabels(`${family.addressBytes}`, [
      bpf.setIndex(0),
      ...family.findHeader,
      "header",
      ...(peers.length > 0 ? requirePeer(family, peers) : []),
      ...(ports.length > 0 ? requirePort(family, ports) : []),
      bpf.accept,
    ]);
  return [
    bpf.load(4, ETHER_TYPE),
    bpf.ifEqual(ETH_P_IP, "IPv4"),
    bpf.ifEqual(ETH_P_IPV6, undefined, "not IP"),
    bpf.jump("IPv6"),
    "not IP",
    bpf.drop,
    "IPv4",
    ...ofFamily(IPV4),
    "IPv6",
    ...ofFamily(IPV6),
  ];
}

/** Addresses that differ only in their last four bytes share the comparison of the others. */
function requirePeer({ addressBytes, sourceAt }: Family, peers: readonly Buffer[]): Program {
  const last = addressBytes - 4;
  const own = peers.filter(({ length }) => length === addressBytes);
  const groups = [...Map.groupBy(own, (peer) => peer.toString("hex", 0, last))];
  const tests = [sourceAt, sourceAt + addressBytes].flatMap((at) =>
    groups.flatMap(([prefix, group]): Program => {
      const [found, next] = [`${prefix} at ${at}`, `no ${prefix} at ${at}`];
      const words = Array.from({ length: last / 4 }, (_, word) => 4 * word);
      return [
        ...words.flatMap((word) => [
          bpf.loadIndexed(4, at + word),
          bpf.ifEqual(group[0]!.readUInt32BE(word), undefined, next),
        ]),
        bpf.loadIndexed(4, at + last),
        ...group.map((peer) => bpf.ifEqual(peer.readUInt32BE(last), found)),
        bpf.jump(next),
        found,
        bpf.jump("peer"),
        next,
      ];
    }),
  );
  return [...tests, bpf.drop, "peer"];
}

function requirePort({ protocolAt, findPorts }: Family, ports: readonly number[]): Program {
  return [
    bpf.loadIndexed(1, protocolAt),
    ...PROTOCOLS_WITH_PORTS.map((protocol) => bpf.ifEqual(protocol, "has ports")),
    bpf.drop,
    "has ports",
    ...findPorts,
    ...[0, 2].flatMap((at) => [bpf.loadIndexed(2, at), ...ports.map((port) => bpf.ifEqual(port, "port"))]),
    "other port",
    bpf.drop,
    "port",
  ];
}

function ownLabels(scope: string, program: Program): Program {
  const own = (label: string | undefined): string | undefined => label && `${scope} ${label}`;
  return program.map((line) =>
    typeof line === "string" ? `${scope} ${line}` : { ...line, yes: own(line.yes), no: own(line.no) },
  );
}
