/** Makes nodes with the addresses that agents report, and with the label of a public one. */

import { Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import * as names from "../../src/model/labels/node-labels.js";
import { PUBLIC_ADDRESS_LABEL } from "../../src/model/network/visitor-address.js";
import { AGENT_LABELS } from "../agent-labels.js";

export interface NodeAddresses {
  /** That of eth1, which the node advertises. */
  readonly own?: string;
  /** Further ones, such as "eth0=203.0.113.1". */
  readonly links?: string;
  /** The address that the tunnels use behind 1:1 NAT. */
  readonly nat?: string;
  /** The address from which the manager sees the node. */
  readonly seen?: string;
  /** The advertised address of its manager, with the port. */
  readonly manager?: string;
  readonly label?: string;
}

export function addressedNode(hostname: string, addresses: NodeAddresses = {}): Node {
  const { own = "10.88.0.11", links, nat, seen = own, manager, label } = addresses;
  const labels = {
    ...AGENT_LABELS,
    [names.TUNNEL_ADDRESS_LABEL]: nat ?? own,
    [names.ADDRESSES_LABEL]: [links ?? [], `eth1=${own}`, "lo=127.0.0.1"].flat().join(),
    ...(nat && { [names.BOUND_ADDRESS_LABEL]: own }),
  };
  return Node.fromPartial({
    id: `id-${hostname}`,
    spec: { annotations: { labels: label === undefined ? {} : { [PUBLIC_ADDRESS_LABEL]: label } } },
    description: { hostname, engine: { labels } },
    status: { addr: seen, state: NodeState.READY },
    managerStatus: manager === undefined ? undefined : { addr: manager },
  });
}
