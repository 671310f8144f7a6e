/**
 * Measures what the IPVS driver's marking adds to a packet, with few and with many services in the sender's sandbox. It needs no
 * IPVS: datagrams for the last service's address leave through a link whose other end drops them.
 */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { closePending } from "../ipvs/deferred-close.js";
import { rulesRebuilt } from "../ipvs/fwmark/family-rules.js";
import { IPSET_SETS } from "../ipvs/fwmark/ipset-sets.js";
import { type Marking, NO_SETS, setsRebuilt } from "../ipvs/fwmark/mark-sets.js";
import { NFTABLES_SETS } from "../ipvs/fwmark/nftables-sets.js";
import { NO_RULES } from "../ipvs/fwmark/restore-plan.js";
import { KernelSockets } from "../ipvs/kernel-sockets.js";
import type { VirtualService } from "../ipvs/load-balancer.js";
import { createNamespace, inNamespace, openUdpSocket, removeNamespace } from "../netns/index.js";
import { findIptables, restoreTables } from "../netns/packet-filter/iptables-command.js";
import { type Figure, printFigures, spread } from "./table.js";

const ROUNDS = 7;
const PACKETS = 10_000;
const NAMESPACE = `tswx-${process.pid}-marking`;
const SOURCE = "10.88.255.1";

for (const signal of ["SIGINT", "SIGTERM"] as const) {
  process.once(signal, () => {
    removeNamespace(NAMESPACE);
    process.exit(130);
  });
}

const figures: Figure[] = [];
for (const marking of ["rules", "ipset", "nftables"] as const) {
  for (const count of [10, 1000]) {
    figures.push({
      what: `${marking}, ${count} services: CPU µs per datagram`,
      value: spread(await measure(marking, count)),
    });
  }
}
printFigures(figures);

async function measure(marking: Marking, count: number): Promise<number[]> {
  const services = Array.from({ length: count }, (_, index) => serviceOf(index));
  const { address } = services.at(-1)!.virtual!;
  using namespace = createNamespace(NAMESPACE);
  try {
    inNamespace(namespace, () => {
      wire(address);
      writeMarking(marking, services);
    });
    const socket = await openUdpSocket(namespace, { address: SOURCE, port: 0 });
    const connected = once(socket, "connect");
    socket.connect(9, address);
    await connected;
    const costs: number[] = [];
    const datagram = Buffer.alloc(64);
    for (let round = 0; round < ROUNDS; round++) {
      const before = process.cpuUsage();
      for (let sent = 0; sent < PACKETS; sent++) socket.send(datagram);
      const { user, system } = process.cpuUsage(before);
      costs.push((user + system) / PACKETS);
    }
    socket.close();
    return costs;
  } finally {
    closePending();
    removeNamespace(NAMESPACE);
  }
}

function serviceOf(index: number): VirtualService {
  return {
    id: `service${index}/bench`,
    mark: 256 + index,
    virtual: { address: `10.88.${index >> 8}.${index & 255}`, sourceAddress: SOURCE },
    published: [],
    destinations: [{ address: "10.90.0.1", weight: 1 }],
  };
}

function wire(address: string): void {
  const input = [
    "link add eth0 up type veth peer name sink",
    "link set sink up",
    `address add ${SOURCE}/16 dev eth0`,
    `neighbour add ${address} lladdr 02:00:00:00:00:01 dev eth0`,
  ].join("\n");
  execFileSync("ip", ["-batch", "-"], { input });
}

function writeMarking(marking: Marking, services: readonly VirtualService[]): void {
  using kernel = new KernelSockets();
  const store = { nftables: NFTABLES_SETS, ipset: IPSET_SETS, rules: undefined }[marking];
  for (const change of setsRebuilt({ ip: NO_SETS, ip6: NO_SETS }, services)) store?.write(kernel, change);
  const iptables = findIptables("legacy");
  if (typeof iptables === "string") throw new Error(iptables);
  for (const { family, input } of rulesRebuilt({ ip: NO_RULES, ip6: NO_RULES }, services, marking)) {
    if (input !== "") restoreTables(iptables, family, input);
  }
}
