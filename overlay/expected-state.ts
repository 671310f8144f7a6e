/**
 * Expands the wanted networks and sandboxes into every single link, address, route, rule and entry that the kernel should have.
 * All functions are pure.
 */
import { expectedHost } from "./expected-host.js";
import { expectedNetwork } from "./expected-network.js";
import type { ExpectedNamespace } from "./expected-objects.js";
import { expectedSandbox } from "./expected-sandbox.js";
import type { NamespaceKey } from "./kernel-objects.js";
import type { NodeWanted, Sandbox } from "./wanted.js";

// These are part of the released API, in which this module is where they come from.
export { TRACKED_CONNECTIONS } from "./expected-host.js";
export { type ExpectedLink, type ExpectedNamespace, MAIN_TABLE, normalSysctl, type Peer } from "./expected-objects.js";
export { RETURN_RULE_PRIORITY } from "./expected-sandbox.js";

export interface ExpectedNode {
  readonly nodeId: string;
  readonly gatewayBridge: string;
  /** The namespaces by their names: the host first, then networks, then sandboxes. */
  readonly namespaces: ReadonlyMap<NamespaceKey, ExpectedNamespace>;
}

/**
 * Works out everything that the node's kernel should have.
 * @param wanted a valid wanted state, see {@link checkWanted}
 */
export function expectedNode(wanted: NodeWanted, nodeId: string): ExpectedNode {
  const ports = new Map<string, Sandbox[]>();
  for (const sandbox of wanted.sandboxes) {
    for (const { networkId } of sandbox.interfaces) {
      const attached = ports.get(networkId) ?? [];
      attached.push(sandbox);
      ports.set(networkId, attached);
    }
  }
  const namespaces = [
    expectedHost(wanted, nodeId),
    ...wanted.networks.map((network) => expectedNetwork(network, ports.get(network.id) ?? [], nodeId)),
    ...wanted.sandboxes.map((sandbox) => expectedSandbox(sandbox, wanted, nodeId)),
  ];
  return {
    nodeId,
    gatewayBridge: wanted.gatewayBridge.name,
    namespaces: new Map(namespaces.map((namespace) => [namespace.place, namespace])),
  };
}
