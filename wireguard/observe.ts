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
const FAMILIES = [AF_INET, AF_INET6];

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
    const routes = FAMILIES.flatMap((family) => socket.routes({ family, linkIndex: index, table: rt.RT_TABLE_MAIN }));
    return {
      nowMs,
      hasNamespace: true,
      link: found,
      addresses: FAMILIES.flatMap((family) => socket.addresses({ family, linkIndex: index })).map(
        ({ address, prefixLength }) => `${address}/${prefixLength}`,
      ),
      hasDefaultRoute: routes.some(({ destination }) => destination === "0.0.0.0/0"),
      hasDefaultRoute6: routes.some(({ destination }) => destination === "::/0"),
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
