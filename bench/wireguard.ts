/** Measures WireGuard networks: traffic compared with the same tunnel set up by wg(8), and the device of a node with many peers. */
import { execFileSync } from "node:child_process";
import { wireguardFeature } from "../native-bindings/features/index.js";
import { removeNamespace } from "../netns/namespace.js";
import { macFromAddress } from "../overlay/mac-address.js";
import { run, runIn } from "../test/overlay/host-bed.js";
import { MeshBed, OVERLAY_MTU } from "../test/wireguard/mesh-bed.js";
import {
  newKeyPair,
  observeTunnel,
  planTunnel,
  reconcileTunnel,
  type TunnelWanted,
  tunnelNamespace,
} from "../wireguard/index.js";
import { type Figure, printFigures, spread } from "./table.js";
import { type Path, pairs, Traffic } from "./traffic.js";

const PAIRS = 9;
const PEERS = 200;
const ROUNDS = 7;
const HAND_PORT = 4700;

const { available, reason } = wireguardFeature.probe();
if (available) await measure();
else console.log(`not here: ${reason}`);

async function measure(): Promise<void> {
  const mesh = new MeshBed({ hosts: 2, networks: 1, internal: true });
  const traffic = new Traffic();
  const made: string[] = [];
  try {
    mesh.reconcileAll();
    const [client, server] = mesh.cluster.sandboxes as readonly [string, string];
    const ours: Path = { client, address: mesh.cluster.address(0, 1) };
    await traffic.serve(server);
    const byHand = makeByHand(mesh, made);
    await traffic.serve(byHand.server);
    const wire: Path = { client: mesh.hosts[0]!.namespace, address: mesh.hosts[1]!.address };
    await traffic.serve(mesh.hosts[1]!.namespace);
    const gigabits = await pairs(
      PAIRS,
      () => traffic.throughput(ours),
      () => traffic.throughput(byHand),
    );
    const figures: Figure[] = [
      {
        what: "baseline: TCP over the wire between the hosts, Gbit/s",
        value: (await traffic.throughput(wire)).toFixed(3),
      },
      { what: "TCP through our overlay, Gbit/s", value: spread(gigabits.first, 3) },
      { what: "TCP through a tunnel made by hand, Gbit/s", value: spread(gigabits.second, 3) },
      { what: "  ours of that, pair by pair, %", value: spread(gigabits.percent), beside: "target ≥ 98" },
    ];
    traffic.stop();
    printFigures([...figures, ...manyPeers(mesh)]);
  } finally {
    traffic.stop();
    for (const name of made) removeNamespace(name);
    mesh.bed.remove();
  }
}

/** Sets up the baseline with standard tools: on each host WireGuard, VXLAN over it, a bridge and a sandbox. */
function makeByHand({ hosts }: MeshBed, made: string[]): Path & { readonly server: string } {
  const keys = hosts.map(() => {
    const privateKey = execFileSync("wg", ["genkey"], { encoding: "utf8" }).trim();
    return { privateKey, publicKey: execFileSync("wg", ["pubkey"], { encoding: "utf8", input: privateKey }).trim() };
  });
  const sandboxes = hosts.map((host, index) => {
    const [tunnel, network, sandbox] = ["wg", "net", "sbx"].map((kind) => `${host.namespace}-${kind}`) as [
      string,
      string,
      string,
    ];
    for (const name of [tunnel, network, sandbox]) {
      run("ip", "netns", "add", name);
      made.push(name);
      run("ip", "-n", name, "link", "set", "lo", "up");
    }
    const other = hosts[1 - index]!;
    const own = `10.99.0.${10 + index}`;
    const peer = `10.99.0.${11 - index}`;
    runIn(host.namespace, "ip", "link", "add", "wg0", "netns", tunnel, "mtu", "1440", "type", "wireguard");
    const toPeer = `peer ${keys[1 - index]!.publicKey} allowed-ips ${other.address}/32 endpoint ${other.address}:${HAND_PORT}`;
    const settings = `listen-port ${HAND_PORT} private-key /proc/self/fd/0 ${toPeer}`;
    runIn(tunnel, "sh", "-c", `echo ${keys[index]!.privateKey} | wg set wg0 ${settings}`);
    run("ip", "-n", tunnel, "address", "add", `${host.address}/32`, "dev", "wg0");
    run("ip", "-n", tunnel, "link", "set", "wg0", "up");
    run("ip", "-n", tunnel, "route", "add", "default", "dev", "wg0");

    const mtu = String(OVERLAY_MTU);
    const device = ["type", "vxlan", "id", "9999", "dstport", "4789", "local", host.address, "nolearning", "proxy"];
    run("ip", "-n", tunnel, "link", "add", "vxlan0", "netns", network, "mtu", mtu, ...device);
    const ip = (...args: readonly string[]) => run("ip", "-n", network, ...args);
    ip("link", "add", "br0", "type", "bridge");
    ip("link", "add", "veth0", "mtu", mtu, "type", "veth", "peer", "name", "eth0", "netns", sandbox, "mtu", mtu);
    for (const port of ["vxlan0", "veth0"]) ip("link", "set", port, "master", "br0", "up");
    ip("link", "set", "br0", "mtu", mtu, "up");
    ip("neigh", "add", peer, "lladdr", macFromAddress(peer), "dev", "vxlan0", "nud", "permanent");
    run("bridge", "-n", network, "fdb", "add", macFromAddress(peer), "dev", "vxlan0", "dst", other.address);
    run("ip", "-n", sandbox, "link", "set", "eth0", "address", macFromAddress(own), "up");
    run("ip", "-n", sandbox, "address", "add", `${own}/24`, "dev", "eth0");
    return { sandbox, own };
  });
  return { client: sandboxes[0]!.sandbox, server: sandboxes[1]!.sandbox, address: sandboxes[1]!.own };
}

function manyPeers(mesh: MeshBed): readonly Figure[] {
  const [host] = mesh.hosts;
  const { nodeId } = host!;
  const peers = Array.from({ length: PEERS }, (_, index) => ({
    address: `10.200.0.${index + 1}`,
    publicKey: newKeyPair().publicKey,
  }));
  const wanted: TunnelWanted = { ...mesh.tunnel(0), peers };
  const applied: number[] = [];
  const looked: number[] = [];
  const byHand: number[] = [];
  const settings = peers.flatMap(({ address, publicKey }) => [
    ...["peer", publicKey, "allowed-ips", `${address}/32`],
    ...["endpoint", `${address}:${HAND_PORT}`, "persistent-keepalive", "25"],
  ]);
  const clear = () => reconcileTunnel({ nodeId, wanted: { ...wanted, peers: [] }, part: "trim" });
  host!.run(() => {
    for (let round = 0; round < ROUNDS; round++) {
      clear();
      const begun = performance.now();
      reconcileTunnel({ nodeId, wanted, part: "extend" });
      const done = performance.now();
      if (planTunnel(observeTunnel(nodeId), wanted, "extend").length > 0) throw new Error("not as wanted");
      applied.push(done - begun);
      looked.push(performance.now() - done);
      clear();
      const typed = performance.now();
      runIn(tunnelNamespace(nodeId), "wg", "set", "wg0", ...settings);
      byHand.push(performance.now() - typed);
    }
  });
  return [
    { what: `${PEERS} new peers: observed, planned and applied, ms`, value: spread(applied), beside: "target ≤ 100" },
    { what: "  the same by wg(8), with its start, ms", value: spread(byHand) },
    { what: "  observed and planned with no change, ms", value: spread(looked) },
  ];
}
