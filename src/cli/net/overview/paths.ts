/** Finds the path of each published port and virtual IP on each node, and joins the nodes that agree. It is pure. */
import type { Network, Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { nodeError } from "../../../diagnosis/network/drift-counts.js";
import type { Encryption } from "../../../model/encryption/network-encryption.js";
import type { PortRange } from "../../../model/ports/port-ranges.js";
import { restrictionOf } from "../../../model/ports/publish-label.js";
import { networkName, serviceName } from "../../../operations/objects.js";
import { networkEncryption } from "../../network/columns.js";
import type { NodeWay, PortWays } from "../client/follow-ports.js";
import { isFailed } from "../path/hops.js";
import { type Destination, destinationsOf, nodesOnNetwork } from "./balancers.js";
import { type Evidence, virtualIpsOf } from "./evidence.js";
import { placeOf } from "./port-faults.js";

/** What a client calls. */
export type Entry = { readonly service: string } & (
  | { readonly kind: "port"; readonly port: PortRange<PortConfig>; readonly addresses: readonly string[] | undefined }
  | { readonly kind: "virtual-ip"; readonly address: string; readonly network: string }
);

export interface BalancedPath {
  readonly kind: "balanced";
  /** How a task of the node itself gets its connections. It is "untold" if the node names neither a direct path nor a detour. */
  readonly local: "direct" | "balanced" | "untold" | undefined;
  /** Why the direct path is not taken, in the node's words. */
  readonly detours: readonly string[];
  /** Whether tasks of other nodes get connections, and how their tunnels are encrypted. */
  readonly tunnel: Encryption | "plain" | undefined;
}

export type Path =
  | BalancedPath
  | { readonly kind: "host-mode" | "no-backend" | "unknown" | "unused" }
  /** `step` is where it fails, such as "firewall". */
  | { readonly kind: "failed"; readonly step: string };

export interface EntryPaths {
  readonly entry: Entry;
  /** Those that fail come first, then those of few nodes. */
  readonly paths: readonly { readonly path: Path; readonly nodeIds: readonly string[] }[];
}

export function pathsOf(evidence: Evidence): readonly EntryPaths[] {
  return evidence.services.flatMap((service) => [
    ...(evidence.ports.get(service.id) ?? []).map((ways) => portPaths(evidence, service, ways)),
    ...virtualIpsOf(evidence, service).map(({ network, address }) => ({
      entry: { kind: "virtual-ip", service: serviceName(service), address, network: networkName(network) } as const,
      paths: joined(nodesOnNetwork(evidence, network.id).map((id) => [id, balanced(evidence, service, network, id)])),
    })),
  ]);
}

export function worksWell({ kind }: Path): boolean {
  return kind === "balanced" || kind === "host-mode" || kind === "unused";
}

function portPaths(evidence: Evidence, service: Service, { port, ways }: PortWays): EntryPaths {
  const ingress = [...evidence.snapshot.networks.values()].find(({ spec }) => spec?.ingress);
  const pathOf = (nodeId: string, ofNode: readonly NodeWay[]): Path => {
    const failed = ofNode.flatMap(({ steps }) => steps).find(isFailed);
    if (failed) return { kind: "failed", step: placeOf(failed) };
    if (port.publishMode === PublishMode.HOST) return { kind: "host-mode" };
    return ingress ? balanced(evidence, service, ingress, nodeId, port.protocol === Protocol.TCP) : { kind: "unknown" };
  };
  const addresses = restrictionOf(service.spec).addressesOf(port);
  return {
    entry: { kind: "port", service: serviceName(service), port, addresses },
    paths: joined([...Map.groupBy(ways, ({ node }) => node.id)].map(([id, some]) => [id, pathOf(id, some)])),
  };
}

/** @param mayBeDirect only TCP connections to a published port have a direct path */
function balanced(evidence: Evidence, service: Service, network: Network, nodeId: string, mayBeDirect = false): Path {
  const observation = evidence.observations.find((one) => one.nodeId === nodeId);
  if (!observation?.result || nodeError(observation) !== "") return { kind: "unknown" };
  const chosen = destinationsOf(evidence, service).filter(
    (one) => one.nodeId === nodeId && one.networkId === network.id && one.weight > 0,
  );
  if (chosen.length === 0) return { kind: "no-backend" };
  const own = chosen.filter(({ taskId }) => evidence.snapshot.tasks.get(taskId)?.nodeId === nodeId);
  return {
    kind: "balanced",
    local: own.length === 0 ? undefined : mayBeDirect ? localPath(own) : "balanced",
    detours: mayBeDirect ? [...new Set(own.flatMap(({ detour }) => detour ?? []))] : [],
    tunnel: own.length < chosen.length ? (networkEncryption(network) ?? "plain") : undefined,
  };
}

function localPath(own: readonly Destination[]): BalancedPath["local"] {
  if (own.some(({ isDirect }) => isDirect)) return "direct";
  return own.some(({ detour }) => detour !== undefined) ? "balanced" : "untold";
}

function joined(byNode: readonly (readonly [nodeId: string, path: Path])[]): EntryPaths["paths"] {
  if (byNode.length === 0) return [{ path: { kind: "unused" }, nodeIds: [] }];
  return [...Map.groupBy(byNode, ([, path]) => JSON.stringify(path)).values()]
    .map((alike) => ({ path: alike[0]![1], nodeIds: alike.map(([nodeId]) => nodeId) }))
    .sort((a, b) => Number(worksWell(a.path)) - Number(worksWell(b.path)) || a.nodeIds.length - b.nodeIds.length);
}
