/** Tests what encrypted networks put on the wire and take from it, beside a plain network and after one with the same VNI. */
import { createDecipheriv } from "node:crypto";
import type { ExecutionContext } from "ava";
import { openNamespace, openUdpSocket } from "../../../netns/index.js";
import type { NetworkFacts } from "../../../src/agent/network/network-facts.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { type MeshHosts, withMeshHosts } from "./mesh-hosts.js";
import {
  carry,
  changesFor,
  DATA_PATH_PORT,
  expectedVxlan,
  HEADER_BYTES,
  INNER_PACKET_AT,
  IP_HEADER_BYTES,
  networkOf,
  nextMessage,
  readVxlan,
  sentDuring,
  socketOfTask,
  TASK_PORT,
  taskAddress,
  VXLAN_AT,
} from "./wire-pair.js";

const KEYS = [1, 2, 3].map((lamportTime) => ({ lamportTime, key: Buffer.alloc(16, lamportTime) }));
const IPPROTO_UDP = 17;
const IPPROTO_ESP = 50;
const TEXT = "the number of a credit card";
const PLAIN = networkOf("plain", 4096, 1);
const SECRET = networkOf("secret", 4097, 2, "ipsec");
/** Each of these replaces the one before it, and gets its VNI. */
const SUCCESSORS = [
  networkOf("second", 4097, 3),
  networkOf("third", 4097, 4, "wireguard"),
  networkOf("fourth", 4097, 5),
];

/** Decrypts an IP packet of ESP as RFC 4106 says, with the key that the receiver's kernel has. @returns the UDP datagram in it */
function decrypted(t: ExecutionContext, hosts: MeshHosts, packet: Buffer): Buffer {
  t.is(packet.readUInt8(9), IPPROTO_ESP);
  const esp = packet.subarray(IP_HEADER_BYTES);
  const list = ["ip", "xfrm", "state", "list", "spi", `0x${esp.toString("hex", 0, 4)}`];
  const state = hosts.run(hosts.hosts[1]!.host.namespace, list);
  const keyAndSalt = Buffer.from(/rfc4106\(gcm\(aes\)\) 0x(\w+) 64/.exec(state)![1]!, "hex");
  const nonce = Buffer.concat([keyAndSalt.subarray(16), esp.subarray(8, 16)]);
  const cipher = createDecipheriv("aes-128-gcm", keyAndSalt.subarray(0, 16), nonce, { authTagLength: 8 });
  cipher.setAAD(esp.subarray(0, 8)).setAuthTag(esp.subarray(-8));
  const padded = Buffer.concat([cipher.update(esp.subarray(16, -8)), cipher.final()]);
  t.is(padded.at(-1), IPPROTO_UDP);
  return padded.subarray(0, -2 - padded.at(-2)!);
}

/** Checks that a text passes, and that it is readable on the wire only if the network is plain. @returns its datagram, unless WireGuard hides it */
async function checkWire(t: ExecutionContext, hosts: MeshHosts, network: NetworkFacts, text: string) {
  const packets = await carry(hosts, network, text);
  t.is(packets.length, 1, network.id);
  const packet = packets[0]!;
  t.is(packet.includes(text), network.encryption === undefined, network.id);
  if (network.encryption === "wireguard") return undefined;
  const datagram = network.encryption ? decrypted(t, hosts, packet) : packet.subarray(IP_HEADER_BYTES);
  t.deepEqual(readVxlan(datagram), expectedVxlan(network, text));
  return datagram;
}

async function nothingLeavesWithoutKeys(t: ExecutionContext, hosts: MeshHosts): Promise<void> {
  await using task = await socketOfTask(hosts, SECRET, 0);
  const packets = await sentDuring(hosts, async () => {
    await new Promise((sent) => task.send(TEXT, TASK_PORT, taskAddress(SECRET, 1), sent));
    await carry(hosts, PLAIN, "no secret");
  });
  t.true(packets.some((packet) => packet.includes("no secret")));
  t.false(packets.some((packet) => packet.includes(TEXT)));
}

/** A host outside of the cluster repeats a datagram of each network without encryption, and the receiver's firewall accepts both. */
async function onlyPlainIsAccepted(t: ExecutionContext, hosts: MeshHosts): Promise<void> {
  const { host } = hosts.hosts[1]!;
  hosts.run(host.namespace, `iptables -A INPUT -p udp --dport ${DATA_PATH_PORT} -j ACCEPT`.split(" "));
  const datagrams = [await checkWire(t, hosts, SECRET, TEXT), await checkWire(t, hosts, PLAIN, TEXT)];
  using client = openNamespace(hosts.client.namespace);
  await using stranger = await openUdpSocket(client, { address: hosts.client.address, port: 0 });
  await using peer = await socketOfTask(hosts, SECRET, 0);
  await using secretTask = await socketOfTask(hosts, SECRET, 1);
  await using plainTask = await socketOfTask(hosts, PLAIN, 1);
  const firstSecret = nextMessage(secretTask);
  for (const datagram of datagrams) {
    // The sender may have left the inner checksum to its device, and 0 stands for none.
    datagram!.writeUInt16BE(0, INNER_PACKET_AT + HEADER_BYTES - 2);
    stranger.send(datagram!.subarray(VXLAN_AT), DATA_PATH_PORT, host.address);
  }
  t.is(await nextMessage(plainTask), TEXT);
  peer.send("from the peer", TASK_PORT, taskAddress(SECRET, 1));
  t.is(await firstSecret, "from the peer");
}

/** The second host misses the removal of an encrypted network: it is killed, and then finds that network's devices in its kernel. */
async function replace(hosts: MeshHosts, old: NetworkFacts, next: NetworkFacts, revision: number): Promise<void> {
  const killed = old.encryption && hosts.hosts[1]!;
  await killed?.crash();
  for (const host of hosts.hosts) {
    const changes = changesFor(hosts, host, [next], revision);
    if (host === killed) await host.change(...changes, { kind: "restored" });
    else
      await host.change(
        { kind: "task-gone", taskId: old.id },
        { kind: "networks-gone", networkIds: [old.id] },
        ...changes,
      );
  }
}

kernelTest(
  "an encrypted network carries VXLAN in ESP, admits no clear text, and leaves its VNI to a network of another kind",
  { needs: ["esp", "xfrm-interface", "wireguard", "nftables", "vxlan"], long: true },
  async (t) => {
    const work = async (hosts: MeshHosts): Promise<void> => {
      for (const host of hosts.hosts) {
        await host.change({ kind: "restored" }, ...changesFor(hosts, host, [PLAIN, SECRET], 1));
      }
      await nothingLeavesWithoutKeys(t, hosts);
      for (const host of hosts.hosts) await host.change({ kind: "network-keys", distributed: KEYS });
      await onlyPlainIsAccepted(t, hosts);

      const longest = await carry(hosts, SECRET, "x".repeat(1416 - HEADER_BYTES));
      t.deepEqual(
        longest.map(({ length }) => length),
        [1492],
      );

      for (const [index, next] of SUCCESSORS.entries()) {
        await replace(hosts, SUCCESSORS[index - 1] ?? SECRET, next, index + 2);
        await checkWire(t, hosts, next, TEXT);
      }
    };
    await withMeshHosts(t, "ew", 2, work, [{ vxlanPort: DATA_PATH_PORT }, { vxlanPort: DATA_PATH_PORT }]);
  },
);
