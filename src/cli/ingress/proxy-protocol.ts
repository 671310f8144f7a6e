/** Checks the senders that `tsctl ingress enable --proxy-protocol-from` has just stored. */
import { outerAddress } from "../../model/labels/node-labels.js";
import { overlaps, rangeOf } from "../../model/network/address.js";
import { DEFAULT_GATEWAY_SUBNETS } from "../../model/network/gateway-subnet.js";
import type { Connection } from "../../operations/connection.js";
import { requireIngress } from "../../operations/ingress/status.js";
import { nameList } from "../../operations/name-list.js";
import { listNodes, nodeName } from "../../operations/objects.js";
import type { Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";

/**
 * Warns of senders that tasks can be. A task reaches its own node from the gateway bridge, and any other from the
 * address of its node.
 */
export async function checkSenders({ terminal }: Invocation, connection: Connection): Promise<void> {
  const senders = (await requireIngress(connection)).settings?.proxyProtocol?.senders ?? [];
  const isCovered = (text: string): boolean => {
    const range = rangeOf(text);
    return range !== undefined && senders.some((sender) => overlaps(rangeOf(sender)!, range));
  };
  const nodes = (await listNodes(connection)).filter((node) => isCovered(outerAddress(node)));
  const bridge = DEFAULT_GATEWAY_SUBNETS[0]!;
  const covered = [...nodes.map(nodeName).sort(), ...(isCovered(bridge) ? [`the gateway subnet ${bridge}`] : [])];
  if (covered.length === 0) return;
  printWarnings(terminal, [
    `--proxy-protocol-from includes addresses that the cluster's own tasks connect from (${nameList(covered)}); the HTTPS proxy treats those tasks as a load balancer, and expects a PROXY header from them; a task that sends the header can forge its client address; a task that sends an ordinary request without the header is refused; list only the load balancer's addresses in --proxy-protocol-from`,
  ]);
}
