/** Chooses the part of a wanted state that a scope concerns, so that one task's change does not expand all others. All functions are pure. */
import type { ActualNode } from "./actual-state.js";
import { networkNamespace, roleOfNamespace } from "./names.js";
import type { Scope } from "./scope.js";
import type { NodeWanted, RemoteEndpoint, Sandbox } from "./wanted.js";

/** Leaves out the sandboxes, networks and remote endpoints that make no difference within the scope. */
export function wantedPart(wanted: NodeWanted, scope: Scope): NodeWanted {
  if (scope === "all" || scope.namespaces) return wanted;
  const sandboxIds = new Set(scope.sandboxes);
  const wholeIds = new Set(scope.networks);
  const entryIds = new Set([...wholeIds, ...(scope.entries ?? [])]);
  const hidesRemote = hidesOneOf(wanted.networks.flatMap(({ id, remotes }) => (entryIds.has(id) ? remotes : [])));
  const sandboxes = wanted.sandboxes.filter(
    (sandbox) =>
      sandboxIds.has(sandbox.id) ||
      (wholeIds.size > 0 && sandbox.interfaces.some(({ networkId }) => wholeIds.has(networkId))) ||
      hidesRemote(sandbox),
  );
  const usedIds = new Set(sandboxes.flatMap(({ interfaces }) => interfaces.map(({ networkId }) => networkId)));
  const networks = wanted.networks.flatMap((network) => {
    if (entryIds.has(network.id)) return network;
    return usedIds.has(network.id) ? { ...network, remotes: [] } : [];
  });
  return { ...wanted, networks, sandboxes };
}

/** Returns a test for a sandbox that has an address of one of these endpoints, and so takes precedence over it. */
export function hidesOneOf(remotes: readonly RemoteEndpoint[]): (sandbox: Sandbox) => boolean {
  if (remotes.length === 0) return () => false;
  const taken = new Set<string | undefined>();
  for (const { address, address6, mac } of remotes)
    taken
      .add(address)
      .add(address6 ?? mac)
      .add(mac);
  const bare = (prefix: string | undefined) => prefix?.slice(0, prefix.indexOf("/"));
  return ({ interfaces }) =>
    interfaces.some(
      (one) => taken.has(one.mac) || taken.has(bare(one.addressPrefix)) || taken.has(bare(one.addressPrefix6)),
    );
}

/** Returns whether the host's or a network's namespace was missing or read whole, although the scope did not ask for that. */
export function exceedsScope({ nodeId, namespaces, absent }: ActualNode, scope: Exclude<Scope, "all">): boolean {
  const whole = new Set([...(scope.networks ?? [])].map((id) => networkNamespace(nodeId, id)));
  const isBeyond = (place: string) => !whole.has(place) && roleOfNamespace(nodeId, place) !== "sandbox";
  return (
    [...absent].some(isBeyond) ||
    [...namespaces.values()].some(({ place, coverage }) => coverage.links === "all" && isBeyond(place))
  );
}
