/** Tests that a host encrypts only what its networks send, and no datagram of a container that has the same addresses and ports after masquerading. */
import { forwardingGuards } from "../../ipsec/expected.js";
import { ENCRYPTED_SOURCE_PORT } from "../../ipsec/index.js";
import { ipToBytes } from "../../native-bindings/address-text.js";
import { close, encodeSocketAddress, MSG_DONTWAIT, sendto } from "../../native-bindings/libc.js";
import { deletePolicy, XfrmSocket } from "../../native-bindings/xfrm/index.js";
import { createNamespace, inNamespace, removeNamespace } from "../../netns/namespace.js";
import { writeSysctl } from "../../netns/sysctl.js";
import { macFromAddress } from "../../overlay/mac-address.js";
import { until } from "../../scripts/fabric/poll.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { testNamespace } from "../kernel/sandbox-name.js";
import { ECHO_PORT, ip, nft, openUdp, VNI, VXLAN_PORT, Wire, type WiredHost, wantedOf } from "./wire.js";

const NEEDS = { needs: ["esp", "xfrm-interface", "nftables", "vxlan", "bridge"], long: true } as const;
const TASK_ADDRESS = "172.30.0.2";

kernelTest(
  "a task's masqueraded datagram from the networks' source port does not enter a network",
  NEEDS,
  async (t) => {
    const wire = new Wire(2);
    t.teardown(() => wire.remove());
    const [host, peer] = wire.hosts as [WiredHost, WiredHost];
    const apply = (one: WiredHost): readonly string[] => one.apply(wantedOf(one, wire.hosts, 5));
    t.deepEqual(wire.hosts.flatMap(apply), []);

    const task = createNamespace(testNamespace("task"));
    t.teardown(() => {
      task.close();
      removeNamespace(task.name);
    });
    const link = `link add task0 type veth peer name eth0 netns ${task.name}`;
    ip(host.host.name, link, "address add 172.30.0.1/24 dev task0", "link set task0 up");
    ip(task.name, `address add ${TASK_ADDRESS}/24 dev eth0`, "link set eth0 up", "route add default via 172.30.0.1");
    writeSysctl(host.host, "net/ipv4/ip_forward", 1);
    // A node's rules reject the task's datagram and exempt it from masquerading. They are left out, because a reloaded firewall can lose them.
    nft(
      host.host.name,
      `table ip egress {
      chain tasks { type nat hook postrouting priority 100; ip saddr ${TASK_ADDRESS} masquerade; }
      chain tunnels { type filter hook output priority -300; udp dport ${VXLAN_PORT} notrack; }
    }`,
    );
    const datagram = vxlanDatagram(host, peer);
    const destination = encodeSocketAddress(ipToBytes(peer.address), VXLAN_PORT);
    const sendFrom = (port: number): void => {
      const socket = openUdp(task, TASK_ADDRESS, port);
      sendto(socket, datagram, datagram.length, MSG_DONTWAIT, destination);
      close(socket);
    };

    // Without the guard, as 0.7.0 has left the host, the peer accepts this datagram.
    using xfrm = inNamespace(host.host, () => XfrmSocket.open());
    for (const guard of forwardingGuards(wantedOf(host, wire.hosts, 5))) xfrm.execute(deletePolicy(guard));
    sendFrom(ENCRYPTED_SOURCE_PORT);
    await until("the datagram is in the peer's network", () => peer.receive() === 1);
    t.deepEqual(wire.count(), { encrypted: 1, clear: 0 });

    t.deepEqual(apply(host), []);
    // Masquerading may turn each port from 512 to 1023 into the networks' own. The others pass unencrypted, and the peer drops them.
    for (const port of [ENCRYPTED_SOURCE_PORT, 512, 1023, 511, 1024]) sendFrom(port);
    await until("the peer has dropped two datagrams", () => peer.droppedReceived() === 2n);
    t.deepEqual(wire.count(), { encrypted: 1, clear: 2 });
    t.is(peer.receive(), 0);

    host.send(peer);
    await until("the network's own datagram has arrived", () => peer.receive() === 1);
    t.deepEqual(wire.count(), { encrypted: 2, clear: 2 });
  },
);

/** Builds what the network's VXLAN device would send for an empty UDP datagram (RFC 7348, section 5). */
function vxlanDatagram(from: WiredHost, to: WiredHost): Buffer {
  const vxlan = Buffer.from("0800000000000000", "hex");
  vxlan.writeUIntBE(VNI, 4, 3);
  const macs = [to, from].map(({ innerAddress }) => macFromAddress(innerAddress).replaceAll(":", ""));
  const ethernet = Buffer.from(`${macs.join("")}0800`, "hex");
  const addresses = [from, to].map(({ innerAddress }) => ipToBytes(innerAddress));
  const header = Buffer.concat([Buffer.from("4500001c0000000040110000", "hex"), ...addresses]);
  let sum = 0;
  for (let at = 0; at < header.length; at += 2) sum += header.readUInt16BE(at);
  header.writeUInt16BE(0xffff - (sum % 0xffff), 10);
  const udp = Buffer.from("0000000000080000", "hex");
  udp.writeUInt16BE(ECHO_PORT, 0);
  udp.writeUInt16BE(ECHO_PORT, 2);
  return Buffer.concat([vxlan, ethernet, header, udp]);
}

kernelTest("a datagram that the host's rules route again is still encrypted", NEEDS, async (t) => {
  const wire = new Wire(2);
  t.teardown(() => wire.remove());
  const [host, peer] = wire.hosts as [WiredHost, WiredHost];
  for (const one of wire.hosts) t.deepEqual(one.apply(wantedOf(one, wire.hosts, 5)), []);
  // A new mark makes the kernel look up the route again, without the dummy link. A policy must therefore not select by that link.
  nft(host.host.name, "table ip uplinks { chain out { type route hook output priority -150; meta mark set 1; }; }");
  host.send(peer);
  await until("the datagram has left the host", () => Object.values(wire.count()).some((count) => count > 0));
  t.deepEqual(wire.count(), { encrypted: 1, clear: 0 });
  await until("the datagram has arrived", () => peer.receive() === 1);
});
