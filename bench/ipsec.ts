/**
 * Measures IPsec networks. Traffic is compared with Docker's tunnel and with one set up by ip(8), which also passes clear text; programming 200 peers is
 * compared with `ip -batch`. All traffic stays in temporary namespaces.
 *
 * If the kernel lacks ESP, the benchmark runs on Debian's kernel in QEMU, whose clock then counts one nanosecond per instruction.
 */
import type { IpsecWanted } from "../ipsec/index.js";
import { PeerTunnels } from "../ipsec/peer-tunnels.js";
import { planIpsec } from "../ipsec/plan.js";
import { espFeature, xfrmInterfaceFeature } from "../native-bindings/features/index.js";
import { inNamespace } from "../netns/namespace.js";
import { ip, keyOf, VNI, VXLAN_PORT, Wire, type WiredHost, wantedOf } from "../test/ipsec/wire.js";
import { inMachine, isInMachine } from "./counting-machine.js";
import { type Figure, median, printFigures, spread } from "./table.js";
import { timed } from "./timing.js";
import { type Path, Traffic } from "./traffic.js";
import { association, translateAddresses, tunnelByHand, tunnelOfDocker } from "./tunnels-by-hand.js";

const PEERS = 200;
const ROUNDS = 5;
const PLAN_ROUNDS = 50;
const TAG = 5;
/** When the clock counts instructions, results are repeatable, so one round is enough. */
const TRAFFIC_ROUNDS = isInMachine ? 1 : 9;

interface Tunnel {
  readonly name: string;
  readonly connect: (wire: Wire) => void;
}

const TUNNELS: readonly Tunnel[] = [
  {
    name: "ours",
    connect: ({ hosts }) => {
      for (const host of hosts) host.apply(wantedOf(host, hosts, TAG));
    },
  },
  { name: "by hand", connect: (wire) => tunnelByHand(wire, TAG) },
  { name: "Docker's", connect: (wire) => tunnelOfDocker(wire, TAG) },
];

const missing = [espFeature, xfrmInterfaceFeature]
  .map((feature) => feature.probe())
  .filter(({ available }) => !available);
if (missing.length === 0) {
  printFigures(manyPeers());
  console.log("");
  printFigures(await traffic());
} else if (isInMachine) throw new Error(missing.map(({ reason }) => reason).join("; "));
else {
  printFigures([planAlone()]);
  console.log("\nThis kernel lacks ESP. In QEMU, with a nanosecond for each instruction:\n");
  // On a full system, udev would load the module for the processor's AES instructions.
  await inMachine("ipsec", "modprobe aesni_intel");
}

async function traffic(): Promise<readonly Figure[]> {
  const wires = TUNNELS.map(() => new Wire(2));
  const streams = new Traffic();
  const kinds: readonly { readonly what: string; readonly measure: (path: Path) => Promise<number> }[] = [
    { what: "TCP, Gbit/s", measure: (path) => streams.throughput(path) },
    { what: "datagrams of 1,350 bytes, 1,000/s", measure: (path) => streams.datagramRate(path, 1350) },
    { what: "datagrams of 64 bytes, 1,000/s", measure: (path) => streams.datagramRate(path, 64) },
  ];
  try {
    for (const [index, wire] of wires.entries()) {
      TUNNELS[index]!.connect(wire);
      await streams.serve(wire.hosts[1]!.network.name);
    }
    const paths = wires.map(({ hosts: [client, server] }) => ({
      client: client!.network.name,
      address: server!.innerAddress,
    }));
    const figures: Figure[] = [];
    for (const place of ["", ", on hosts that translate addresses"]) {
      if (place !== "") for (const wire of wires) translateAddresses(wire);
      for (const { what, measure } of kinds) figures.push(...(await compare(`${what}${place}`, paths, measure)));
    }
    if (wires.some((wire) => wire.count().clear > 0)) throw new Error("something passed in the clear");
    return figures;
  } finally {
    streams.stop();
    for (const wire of wires) wire.remove();
  }
}

/** Measures the tunnels in a different order each round, so that background load affects all equally. */
async function compare(what: string, paths: readonly Path[], measure: (path: Path) => Promise<number>) {
  const rates = paths.map((): number[] => []);
  for (let round = 0; round < TRAFFIC_ROUNDS; round++) {
    for (let turn = 0; turn < paths.length; turn++) {
      const which = (round + turn) % paths.length;
      rates[which]!.push(await measure(paths[which]!));
    }
  }
  const share = (other: number) => median(rates[0]!.map((rate, round) => (rate * 100) / rates[other]![round]!));
  return TUNNELS.map(
    ({ name }, index): Figure => ({
      what: `${what}: ${name}`,
      value: spread(rates[index]!, 3),
      ...(index > 0 && { beside: `ours has ${share(index).toFixed(1)} % of that` }),
    }),
  );
}

function manyPeers(): readonly Figure[] {
  const wire = new Wire(1, false);
  try {
    const [host] = wire.hosts as [WiredHost];
    const tunnels = new PeerTunnels();
    const inside = <T>(work: () => T) => inNamespace(host.host, work);
    const wanted = wantsPeers(host.address);
    const cold: number[] = [];
    const still: number[] = [];
    const floor: number[] = [];
    const by = (address: string, tag: number) => [
      association(address, host.address, tag),
      ...(tag === TAG ? [association(host.address, address, tag)] : []),
    ];
    const commands = wanted.peers.flatMap(({ address }) => [TAG - 1, TAG, TAG + 1].flatMap((tag) => by(address, tag)));
    for (let round = 0; round < ROUNDS; round++) {
      cold.push(timed(() => inside(() => tunnels.extend(wanted))));
      still.push(timed(() => inside(() => tunnels.extend(wanted))));
      inside(() => tunnels.clear());
      floor.push(timed(() => ip(host.host.name, ...commands)));
      ip(host.host.name, "xfrm state flush");
    }
    return [
      { what: `plan and apply for ${PEERS} peers, ${commands.length} associations, ms`, value: spread(cold) },
      planAlone(),
      { what: "  the same by ip -batch, without policies, ms", value: spread(floor) },
      { what: "  a look with nothing to do, ms", value: spread(still) },
    ];
  } finally {
    wire.remove();
  }
}

/** Measures planning, which needs no kernel. Run on both the host and the virtual machine, it shows their relative speed. */
function planAlone(): Figure {
  const wanted = wantsPeers("192.0.2.1");
  const times = Array.from({ length: PLAN_ROUNDS }, () =>
    timed(() => planIpsec({ associations: [], policies: [] }, wanted)),
  );
  return { what: `  the plan alone, ${PLAN_ROUNDS} times, ms each`, value: spread(times, 2) };
}

function wantsPeers(localAddress: string): IpsecWanted {
  const receiveKeys = [TAG - 1, TAG, TAG + 1].map(keyOf);
  return {
    localAddress,
    vxlanPort: VXLAN_PORT,
    vnis: [VNI],
    peers: Array.from({ length: PEERS }, (_, index) => ({
      address: `198.51.${100 + (index >> 7)}.${1 + (index & 127)}`,
      sendKey: keyOf(TAG),
      receiveKeys,
    })),
  };
}
