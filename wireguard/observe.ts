/** Reads the device from the kernel. The calling thread must be in the host's namespace. */
import { readFileSync } from "node:fs";
import { AF_INET, AF_INET6 } from "../native-bindings/libc.js";
import { NetlinkError } from "../native-bindings/netlink/errors.js";
import { RouteSocket, rt } from "../native-bindings/route/index.js";
import { WireguardSocket } from "../native-bindings/wireguard/index.js";
import { inNamespace, namespaceExists, openNamespace } from "../netns/namespace.js";
import { type ActualDevice, type ActualLink, type ActualTunnel, NO_TUNNEL } from "./actual-state.js";
import { DEVICE, tunnelNamespace } from "./wanted.js";

const KIND = "wireguard";

/**
 * Reads the node's WireGuard device with its peers, addresses and default route.
 * @throws NetlinkError, NamespaceError, SystemCallError
 */
export function observeTunnel(nodeId: string): ActualTunnel {
  const namespaceName = tunnelNamespace(nodeId);
  const nowMs = Date.now();
  if (!namespaceExists(namespaceName)) return { ...NO_TUNNEL, nowMs };
  const hostPorts = udpPorts();
  using namespace = openNamespace(namespaceName);
  return inNamespace(namespace, () => {
    using socket = RouteSocket.open();
    const link = socket.link({ name: DEVICE });
    if (!link) return { ...NO_TUNNEL, nowMs, hasNamespace: true };
    const { index, up, mtu, kind } = link;
    const found: ActualLink = { type: kind, up, mtu, ...(kind === KIND && { device: readDevice(hostPorts) }) };
    // A kernel without IPv6 answers a request for that family with the objects of the others.
    const addresses6 = socket
      .addresses({ family: AF_INET6 })
      .filter(({ linkIndex, address }) => linkIndex === index && address.includes(":"));
    const hasRoute = (family: number, wanted: string) =>
      socket
        .routes({ family, linkIndex: index, table: rt.RT_TABLE_MAIN })
        .some(({ destination }) => destination === wanted);
    return {
      nowMs,
      hasNamespace: true,
      link: found,
      addresses: [...socket.addresses({ linkIndex: index }), ...addresses6].map(
        ({ address, prefixLength }) => `${address}/${prefixLength}`,
      ),
      hasDefaultRoute: hasRoute(AF_INET, "0.0.0.0/0"),
      hasDefaultRoute6: addresses6.length > 0 && hasRoute(AF_INET6, "::/0"),
    };
  });
}

function readDevice(hostPorts: ReadonlySet<number>): ActualDevice {
  using socket = WireguardSocket.open();
  if (!socket) throw new NetlinkError("read WireGuard devices", ENOENT);
  const { publicKey = "", listenPort, mark, peers } = socket.device(DEVICE);
  return { publicKey, port: listenPort, mark, listensOnHost: hostPorts.has(listenPort), peers };
}

const ENOENT = 2;

/**
 * The ports that have a UDP socket in the thread's namespace. The kernel does not tell in which namespace the socket of a
 * WireGuard device is, but it lists the socket among all others there.
 */
function udpPorts(): ReadonlySet<number> {
  const lines = readFileSync("/proc/thread-self/net/udp", "utf8").split("\n").slice(1);
  return new Set(lines.map((line) => Number.parseInt(/^\s*\d+: [0-9A-F]+:([0-9A-F]{4}) /.exec(line)?.[1] ?? "", 16)));
}
