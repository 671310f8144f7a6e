/**
 * Tests a random series of events on hosts: administrators flush tables and delete links, agents die between two steps, keys are replaced, peers
 * come and go, and traffic flows all the time. Between the hosts, the wire sees packets of WireGuard and no others.
 *
 * `WIREGUARD_SERIES=seed:steps` repeats or lengthens it.
 */
import { spawnSync } from "node:child_process";
import * as fc from "fast-check";
import { ipToBytes } from "../../native-bindings/address-text.js";
import { close, encodeSocketAddress, MSG_DONTWAIT, recv, sendto } from "../../native-bindings/libc.js";
import { openNamespace } from "../../netns/namespace.js";
import { apply } from "../../overlay/apply.js";
import { expectedNode } from "../../overlay/expected-state.js";
import { networkNamespace } from "../../overlay/names.js";
import { observe } from "../../overlay/observe.js";
import { planExpected } from "../../overlay/plan.js";
import { applyTunnel, newKeyPair, observeTunnel, planTunnel, tunnelNamespace } from "../../wireguard/index.js";
import { nft, openUdp } from "../ipsec/wire.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { pings } from "../overlay/host-bed.js";
import { MeshBed, PORT } from "./mesh-bed.js";

const HOSTS = 3;
const ECHO_PORT = 99;
const [SEED, STEPS] = (process.env.WIREGUARD_SERIES ?? "1:40").split(":").map(Number) as [number, number];

/** An event on one host. @param fraction a number from 0 to 1 that selects a variant of the event */
type Happening = (mesh: MeshBed, index: number, fraction: number) => void;

const look: Happening = (mesh, index) => void mesh.reconcile(index);

/** Runs ip(8) where a link, an address or the namespace itself may be missing already. */
function tryIp(namespace: string, command: string): void {
  spawnSync("ip", ["-n", namespace, ...command.split(" ")]);
}

const inTunnel =
  (command: string): Happening =>
  ({ hosts }, index) =>
    tryIp(tunnelNamespace(hosts[index]!.nodeId), command);

const HAPPENINGS: Readonly<Record<string, Happening>> = {
  look,
  "look again": look,
  "look once more": look,
  "flush the host's rules": ({ hosts }, index) => void nft(hosts[index]!.namespace, "flush ruleset"),
  "flush the host's IPsec": ({ hosts }, index) => tryIp(hosts[index]!.namespace, "xfrm policy flush"),
  "delete the device": inTunnel("link del wg0"),
  "set the device down": inTunnel("link set wg0 down"),
  "flush its routes": inTunnel("route flush table main"),
  "flush its addresses": inTunnel("address flush dev wg0"),
  "remove its namespace": ({ hosts }, index) =>
    void spawnSync("ip", ["netns", "del", tunnelNamespace(hosts[index]!.nodeId)]),
  "delete the VXLAN device": ({ hosts }, index) =>
    tryIp(networkNamespace(hosts[index]!.nodeId, "network0"), "link del vxlan0"),
  "replace the key": (mesh, index) => {
    mesh.keys[index] = newKeyPair();
    for (const one of mesh.hosts.keys()) look(mesh, one, 0);
  },
  "end between two steps": (mesh, index, fraction) => {
    const { nodeId } = mesh.hosts[index]!;
    const wanted = mesh.tunnel(index);
    mesh.hosts[index]!.run(() => {
      const steps = planTunnel(observeTunnel(nodeId), wanted, "extend");
      applyTunnel(steps.slice(0, Math.floor(steps.length * fraction)), nodeId, wanted);
      const expected = expectedNode(mesh.overlay(index), nodeId);
      const links = planExpected(observe(expected), expected);
      apply(links.slice(0, Math.floor(links.length * fraction)), nodeId);
    });
  },
};

/** A ruleset that counts all packets that a host receives from others, except ARP, IPv6 control traffic and ICMP errors. */
const COUNTERS = `table netdev wire {
  counter encrypted { }
  counter clear { }
  chain eth0 { type filter hook ingress device "eth0" priority 0
    udp dport ${PORT} counter name "encrypted" accept
    ip protocol icmp accept
    meta protocol ip counter name "clear"
  }
}`;

kernelTest(
  `${STEPS} random steps (seed ${SEED}): the wire sees WireGuard alone`,
  { needs: ["wireguard", "nftables", "vxlan", "bridge"], long: true },
  async (t) => {
    const mesh = new MeshBed({ hosts: HOSTS, networks: 1, internal: true });
    t.teardown(() => mesh.bed.remove());
    const counts = { encrypted: 0, clear: 0 };
    // Some events flush a host's ruleset, so the counters are added up beforehand.
    const count = () => {
      for (const { namespace } of mesh.hosts) {
        const text = nft(namespace, "list ruleset");
        for (const name of ["encrypted", "clear"] as const) {
          counts[name] += Number(new RegExp(`counter ${name} \\{\\s*packets (\\d+)`).exec(text)?.[1] ?? 0);
        }
        nft(namespace, `table netdev wire\ndelete table netdev wire\n${COUNTERS}`);
      }
    };
    count();
    mesh.reconcileAll();
    const { sandboxes } = mesh.cluster;
    const sockets = sandboxes.map((sandbox, index) => {
      using namespace = openNamespace(sandbox);
      return openUdp(namespace, mesh.cluster.address(0, index), ECHO_PORT);
    });
    t.teardown(() => sockets.forEach(close));
    const exchange = () => {
      for (const from of sockets.keys()) for (const to of sockets.keys()) if (to !== from) send(sockets[from]!, to);
      return sockets.reduce((sum, one) => sum + receive(one), 0);
    };
    const send = (socket: number, to: number) => {
      const address = encodeSocketAddress(ipToBytes(mesh.cluster.address(0, to)), ECHO_PORT);
      sendto(socket, Buffer.from("a secret"), 8, MSG_DONTWAIT, address);
    };

    const happening = fc.record({
      name: fc.constantFrom(...Object.keys(HAPPENINGS)),
      index: fc.nat({ max: HOSTS - 1 }),
      fraction: fc.double({ min: 0, max: 1, noNaN: true }),
    });
    let arrived = exchange();
    const steps = await fc.sample(happening, { seed: SEED, numRuns: STEPS });
    steps.forEach(({ name, index, fraction }, number) => {
      count();
      HAPPENINGS[name]!(mesh, index, fraction);
      arrived += exchange();
      if (counts.clear > 0) t.fail(`before step ${number}, ${name} at host ${index + 1}: ${counts.clear} in the clear`);
    });
    mesh.reconcileAll();
    for (const [from, sandbox] of sandboxes.entries()) {
      for (const to of sandboxes.keys()) t.true(pings(sandbox, mesh.cluster.address(0, to)), `${from} to ${to}`);
    }
    count();
    t.log(
      `${arrived} datagrams arrived; ${counts.encrypted} packets of WireGuard and ${counts.clear} others on the wire`,
    );
    t.true(counts.encrypted > STEPS);
    t.is(counts.clear, 0);
  },
);

function receive(socket: number): number {
  const buffer = Buffer.alloc(64);
  let count = 0;
  while (recv(socket, buffer, MSG_DONTWAIT) !== undefined) count++;
  return count;
}
