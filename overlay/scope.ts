/** Limits what is observed, so that the work depends on what changed and not on how much exists. All functions are pure. */

import type { Coverage, NamespaceRole } from "./actual-state.js";
import type { ExpectedNamespace, ExpectedNode } from "./expected-state.js";
import { HOST, type NamespaceKey } from "./kernel-objects.js";
import { BRIDGE, networkNamespace, sandboxNamespace } from "./names.js";

/** The part of a node to observe. "all" means the host's part and every namespace of this node, including unwanted ones. */
export type Scope =
  | "all"
  | {
      /** Ids of networks that are observed completely, with every sandbox that is wanted on them. */
      readonly networks?: Iterable<string>;
      /** Ids of sandboxes that are observed completely, with their ports: wanted ones, or ones to remove. */
      readonly sandboxes?: Iterable<string>;
      /** Ids of networks of which only the FDB and neighbour entries of remote endpoints are observed. */
      readonly entries?: Iterable<string>;
      /** Names of wanted namespaces that are observed completely, without those that they are connected to. */
      readonly namespaces?: Iterable<NamespaceKey>;
    };

/** One namespace to observe, and how much of it. */
export interface ObservationTarget {
  /** The namespace's name, or "host" for the host's. */
  readonly place: NamespaceKey;
  readonly role: NamespaceRole;
  readonly coverage: Coverage;
}

export const FULL_COVERAGE: Coverage = { links: "all", entries: "all", routing: true, sysctls: true };

/**
 * Works out which namespaces have to be observed for a scope.
 * @param existing names of this node's namespaces with their roles, for scope "all"
 */
export function observationTargets(
  scope: Scope,
  expected: ExpectedNode,
  existing: ReadonlyMap<NamespaceKey, NamespaceRole>,
): ReadonlyMap<NamespaceKey, ObservationTarget> {
  const result = new TargetSet();
  if (scope === "all") {
    for (const { place, role } of expected.namespaces.values()) result.whole(place, role);
    for (const [place, role] of existing) result.whole(place, role);
    return result.byNamespace;
  }
  const { nodeId } = expected;
  for (const id of scope.networks ?? []) {
    const place = networkNamespace(nodeId, id);
    result.whole(place, "network");
    for (const link of expected.namespaces.get(place)?.links ?? []) {
      if (link.sandboxId !== undefined) addSandboxTargets(result, link.sandboxId, expected);
    }
  }
  for (const id of scope.sandboxes ?? []) addSandboxTargets(result, id, expected);
  for (const id of scope.entries ?? []) {
    const place = networkNamespace(nodeId, id);
    const network = expected.namespaces.get(place);
    if (network) result.part(place, "network", devicesOf(network), devicesOf(network).slice(1));
    else result.whole(place, "network");
  }
  for (const place of scope.namespaces ?? []) result.whole(place, expected.namespaces.get(place)!.role);
  return result.byNamespace;
}

/** Adds a sandbox, and of the namespaces that it is connected to only its ports and the devices that they depend on. */
function addSandboxTargets(result: TargetSet, id: string, expected: ExpectedNode): void {
  const place = sandboxNamespace(expected.nodeId, id);
  result.whole(place, "sandbox");
  for (const { peer } of expected.namespaces.get(place)?.links ?? []) {
    if (!peer) continue;
    const other: ExpectedNamespace = expected.namespaces.get(peer.place)!;
    if (peer.place === HOST) result.part(HOST, "host", [expected.gatewayBridge, peer.link], []);
    else result.part(peer.place, other.role, [...devicesOf(other), peer.link], [peer.link]);
  }
}

/** Names of the devices that everything else in a network's namespace depends on: the bridge, then those of the tunnel. */
export function devicesOf({ links }: Pick<ExpectedNamespace, "links">): readonly string[] {
  return [BRIDGE, ...links.filter(({ type }) => type === "vxlan").map(({ name }) => name)];
}

class TargetSet {
  readonly byNamespace = new Map<NamespaceKey, ObservationTarget>();

  whole(place: NamespaceKey, role: NamespaceRole): void {
    this.byNamespace.set(place, { place, role, coverage: FULL_COVERAGE });
  }

  part(place: NamespaceKey, role: NamespaceRole, links: readonly string[], entries: readonly string[]): void {
    const { coverage } = this.byNamespace.get(place) ?? { coverage: NOTHING };
    this.byNamespace.set(place, {
      place,
      role,
      coverage: {
        ...coverage,
        links: union(coverage.links, links),
        entries: union(coverage.entries, entries),
      },
    });
  }
}

const NOTHING: Coverage = { links: new Set(), entries: new Set(), routing: false, sysctls: false };

function union(names: "all" | ReadonlySet<string>, more: readonly string[]): "all" | ReadonlySet<string> {
  return names === "all" ? names : new Set([...names, ...more]);
}
