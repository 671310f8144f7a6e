/**
 * The rules by which a task refuses the ingress sandbox of a node that is down, where that node forwards by rows that
 * no longer hold. They come before any translation, and so see the published port, also of open connections.
 */
import type { PacketMatch, PacketRule } from "../../../../netns/packet-filter/rules.js";
import type { RefusedGateway } from "../../../api/generated/tswarm/v1/link.js";
import { publishedName } from "../../../model/ports/narrowed-ports.js";
import type { Endpoint } from "../../cluster-view.js";
import type { PublishedPort } from "../local-task.js";

export interface RefusingTask {
  readonly id: string;
  /** Its link to the ingress network. */
  readonly inInterface: string;
  readonly ingressPorts: readonly PublishedPort[];
  /** The ports to which the proxies connect. */
  readonly httpPorts: readonly number[];
}

export function refusedGatewayRules(
  { id, inInterface, ingressPorts, httpPorts }: RefusingTask,
  refused: readonly RefusedGateway[],
  gateways: readonly Endpoint[],
): PacketRule[] {
  return gateways.flatMap(({ nodeId, address, mac }) => {
    const refusal = refused.find((one) => one.nodeId === nodeId);
    if (!refusal) return [];
    const drop = (name: string, match: PacketMatch): PacketRule => ({
      key: `refused/${address}/${name}`,
      hook: "prerouting",
      match: { inInterface, sourceMac: mac, ...match },
      action: { kind: "drop" },
    });
    if (refusal.taskIds.includes(id)) return [drop("all", {})];
    const names = new Set(refusal.ports);
    const closed = ingressPorts.filter((port) => names.has(publishedName(port)));
    const ofPorts = [...Map.groupBy(closed, ({ protocol }) => protocol)].map(([protocol, ports]) =>
      drop(protocol, { protocol, destinationPorts: ports.map(({ publishedPort }) => publishedPort) }),
    );
    if (!refusal.isProxyRefused || httpPorts.length === 0) return ofPorts;
    return [...ofPorts, drop("proxy", { source: address, protocol: "tcp", destinationPorts: httpPorts })];
  });
}
