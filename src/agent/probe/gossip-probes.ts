/** Tests whether gossip gets through: to another node's UDP port, and past this host's own firewalls. */
import type { Obstacle } from "../../../netns/host-firewall/traffic-paths.js";
import { openUdpSocket } from "../../../netns/index.js";
import { checkNodePort } from "../../host/node-firewall.js";

/** Builds an encrypted ping for a member. @returns undefined while this node has no gossip keys */
export type GossipPing = (nodeId: string) => Uint8Array | undefined;

/** The interval between pings. Several are sent, so that a lost datagram is not taken for a closed port. */
const REPEAT_INTERVAL_MS = 250;

/**
 * Tells whether a datagram is answered. It comes from a port of its own: a stateful firewall lets in what looks like an answer to its host's gossip.
 */
export async function isAnswered(
  namespace: number,
  { address, port }: { readonly address: string; readonly port: number },
  datagram: Uint8Array,
  timeoutMs: number,
): Promise<boolean> {
  const udp = await openUdpSocket(namespace, { address: address.includes(":") ? "::" : "0.0.0.0", port: 0 });
  const timers: NodeJS.Timeout[] = [];
  try {
    return await new Promise<boolean>((resolve) => {
      udp.on("message", (_, sender) => {
        if (sender.port === port) resolve(true);
      });
      // Sending fails where this host's own firewall drops the datagram.
      const send = () => udp.send(datagram, port, address, (error) => error && resolve(false));
      udp.on("error", () => resolve(false));
      // Timers run before sockets are read, where a busy agent may have the answer waiting.
      const giveUp = () => setImmediate(resolve, false);
      timers.push(setInterval(send, REPEAT_INTERVAL_MS), setTimeout(giveUp, timeoutMs));
      send();
    });
  } finally {
    for (const timer of timers) clearTimeout(timer);
    udp.close();
  }
}

/** Finds the rules that keep the other nodes from a port of this one, and the command that opens it; undefined where no rule does. */
export function closingRules(protocol: "tcp" | "udp", port: number, nodes: readonly string[]): Obstacle | undefined {
  const obstacles = checkNodePort(protocol, port, nodes);
  if (obstacles.length === 0) return undefined;
  return {
    found: obstacles.map(({ found }) => found).join("; "),
    remedy: obstacles.map(({ remedy }) => remedy).join("; "),
  };
}
