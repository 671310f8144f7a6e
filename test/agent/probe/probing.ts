/** Runs probes as an agent does, and prepares what they find. */
import { Readable } from "node:stream";
import * as ct from "../../../native-bindings/conntrack/constants.js";
import { writeConntrackEntry } from "../../../native-bindings/conntrack/entry.js";
import type { Tuple } from "../../../native-bindings/index.js";
import { NETLINK_NETFILTER, NLM_F_CREATE } from "../../../native-bindings/netlink/constants.js";
import { MessageWriter } from "../../../native-bindings/netlink/message-writer.js";
import { NetlinkSocket } from "../../../native-bindings/netlink/socket.js";
import { inNamespace, type Namespace } from "../../../netns/index.js";
import type { GossipPing } from "../../../src/agent/probe/gossip-probes.js";
import { probeAccess } from "../../../src/agent/probe/probes.js";
import { NetworkProbeService, type Probe, type ProbeResult } from "../../../src/api/generated/tswarm/v1/probe.js";

export async function runProbes(
  nodeId: string,
  probes: readonly Probe[],
  ping?: GossipPing,
): Promise<readonly ProbeResult[]> {
  const { requestSerialize, responseDeserialize } = NetworkProbeService.run;
  const results: ProbeResult[] = [];
  await probeAccess(nodeId, ping)[0]!.serve({
    requests: Readable.from([requestSerialize({ nodeId, probes })]),
    send: async (bytes) => void results.push(...responseDeserialize(bytes).results),
    over: new AbortController().signal,
  });
  return results;
}

/** Creates a conntrack entry. */
export function track(namespace: Namespace, original: Tuple, reply: Tuple): void {
  inNamespace(namespace, () => {
    using netlink = NetlinkSocket.open(NETLINK_NETFILTER);
    const writer = new MessageWriter().begin(ct.CT_NEW, NLM_F_CREATE);
    const status = ct.IPS_SEEN_REPLY | ct.IPS_ASSURED | ct.IPS_CONFIRMED;
    writeConntrackEntry(writer, { original, reply, status, timeoutSeconds: 300, mark: 0, zone: 0 });
    writer.end();
    for (const error of netlink.batch(writer, () => "track a connection").values()) throw error;
  });
}
