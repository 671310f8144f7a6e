/** Tests the agent's UDP servers with source port 0, which RFC 768 allows for senders that expect no reply, and to which Node refuses to send. */
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import type { ExecutionContext } from "ava";
import { ipToBytes } from "../../native-bindings/address-text.js";
import * as libc from "../../native-bindings/libc.js";
import { inNamespace, openNamespace } from "../../netns/index.js";
import { DNS_PORT } from "../../src/agent/dns/constants.js";
import { PortProxy } from "../../src/agent/ipv6-clients/port-proxy.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { DnsHost, digShort } from "./dns/host.js";
import { query } from "./dns/sandbox.js";

/** Constants from include/uapi/linux/in.h and in6.h. */
const IPPROTO_UDP = 17;
const IPPROTO_IPV6 = 41;
const IPV6_CHECKSUM = 7;

function sendFromPortZero(address: string, port: number, payload: Buffer): void {
  const isIpv6 = address.includes(":");
  const datagram = Buffer.concat([Buffer.alloc(8), payload]);
  datagram.writeUInt16BE(port, 2);
  datagram.writeUInt16BE(datagram.length, 4);
  const raw = libc.socket(isIpv6 ? libc.AF_INET6 : libc.AF_INET, libc.SOCK_RAW, IPPROTO_UDP);
  try {
    // The checksum is optional only in IPv4, so the kernel is told its offset.
    if (isIpv6) libc.setsockoptInt(raw, IPPROTO_IPV6, IPV6_CHECKSUM, 6);
    libc.sendto(raw, datagram, datagram.length, 0, libc.encodeSocketAddress(ipToBytes(address), 0));
  } finally {
    libc.close(raw);
  }
}

async function bindUdp(t: ExecutionContext, type: "udp4" | "udp6", address: string): Promise<Socket> {
  const socket = createSocket(type).bind(0, address);
  t.teardown(() => socket.close());
  await once(socket, "listening");
  return socket;
}

kernelTest.serial(
  "the resolver keeps answering after a query from port 0",
  { needs: ["network-namespaces", "packet-filter", "bridge"] },
  async (t) => {
    const host = await DnsHost.make(t);
    const sandbox = await host.sandbox("t1");
    using namespace = openNamespace(sandbox);
    inNamespace(namespace, () => sendFromPortZero("127.0.0.11", DNS_PORT, query("web")));
    t.deepEqual(await digShort(sandbox, "web"), ["10.0.1.2"]);
  },
);

kernelTest.serial(
  "the IPv6 proxy forwards a datagram from port 0 and drops the reply",
  { needs: ["ipv6"] },
  async (t) => {
    t.timeout(60_000);
    const task = await bindUdp(t, "udp4", "127.0.0.1");
    const { port } = task.address();
    task.on("message", (message, from) => task.send(message, from.port, from.address));
    const proxy = new PortProxy();
    t.teardown(() => proxy.close());
    t.deepEqual(await proxy.update({ tcp: [], udp: [port] }), []);

    sendFromPortZero("::1", port, Buffer.from("one way"));
    t.is(String((await once(task, "message"))[0]), "one way");
    const client = await bindUdp(t, "udp6", "::1");
    client.send("echo", port, "::1");
    t.is(String((await once(client, "message"))[0]), "echo");
  },
);
