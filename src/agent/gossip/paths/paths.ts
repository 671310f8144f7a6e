/**
 * Finds the paths that a node has to probe. A path is the tunnel to one other node: plain VXLAN, IPsec or WireGuard, each of which can fail alone. The
 * module is pure.
 */
import { EndpointKind, EndpointState, PathKind } from "../../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { type Endpoint, lifeState } from "../../cluster-view.js";
import type { LocalTask } from "../../network/local-task.js";
import type { NetworkFacts } from "../../network/network-facts.js";
import { endpointId } from "../../network/rows/endpoint-rows.js";
import { INGRESS_SANDBOX } from "../../network/wanted/node-wanted.js";

/** An address on the other node, whose kernel answers echo requests. */
export interface ProbeTarget {
  readonly address: string;
  /** This node's sandboxes on the same network. */
  readonly sandboxIds: readonly string[];
}

export interface Path {
  readonly nodeId: string;
  readonly kind: PathKind;
  readonly tunnelAddress: string;
  /** At least one. The ingress sandbox comes first, because no task can keep it from answering. */
  readonly targets: readonly ProbeTarget[];
}

export interface PathSources {
  readonly nodeId: string;
  readonly endpoints: ReadonlyMap<string, Endpoint>;
  readonly networks: ReadonlyMap<string, Pick<NetworkFacts, "ingress" | "encryption">>;
  readonly tasks: readonly Pick<LocalTask, "id" | "attachments">[];
}

const KINDS = { ipsec: PathKind.PATH_IPSEC, wireguard: PathKind.PATH_WIREGUARD } as const;

export function pathKindOf({ encryption }: Pick<NetworkFacts, "encryption">): PathKind {
  return encryption ? KINDS[encryption] : PathKind.PATH_VXLAN;
}

export function pathKey({ nodeId, kind }: Pick<Path, "nodeId" | "kind">): string {
  return `${nodeId}/${kind}`;
}

export function findPaths(sources: PathSources): readonly Path[] {
  const senders = senderSandboxes(sources);
  const paths = new Map<string, Path & { readonly targets: ProbeTarget[] }>();
  for (const row of sources.endpoints.values()) {
    const network = sources.networks.get(row.networkId);
    const sandboxIds = senders.get(row.networkId);
    if (!network || !sandboxIds || row.nodeId === sources.nodeId) continue;
    // Docker learns rows by gossip, at no certain time, so its silence would prove nothing.
    if (row.isDocker) continue;
    // The node of a task that is only connected may not have set up its encryption yet.
    const isTarget = network.ingress
      ? row.kind === EndpointKind.ENDPOINT_INGRESS_GATEWAY
      : lifeState(row) !== EndpointState.ENDPOINT_CONNECTED;
    if (!isTarget) continue;
    const path = { nodeId: row.nodeId, kind: pathKindOf(network), tunnelAddress: row.tunnelAddress };
    const { targets } = getOrAdd(paths, pathKey(path), () => ({ ...path, targets: [] }));
    targets[network.ingress ? "unshift" : "push"]({ address: row.address, sandboxIds });
  }
  return [...paths.values()];
}

/** Returns the sandboxes that can send probes, by network id. Other nodes can answer only a sandbox whose row is published. */
function senderSandboxes({ nodeId, endpoints, networks, tasks }: PathSources): ReadonlyMap<string, readonly string[]> {
  const senders = new Map<string, string[]>();
  for (const [networkId, { ingress }] of networks) {
    if (ingress && endpoints.has(endpointId(nodeId, networkId))) senders.set(networkId, [INGRESS_SANDBOX]);
  }
  for (const { id, attachments } of tasks) {
    for (const { networkId, taskId = id } of attachments) {
      if (networks.get(networkId)?.ingress || !endpoints.has(endpointId(taskId, networkId))) continue;
      getOrAdd(senders, networkId, () => []).push(id);
    }
  }
  return senders;
}
