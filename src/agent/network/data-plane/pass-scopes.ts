/** Works out which part of the overlay one pass extends, and which it trims. The module is pure. */
import type { NodeWanted, RemoteEndpoint } from "../../../../overlay/wanted.js";
import { hidesOneOf } from "../../../../overlay/wanted-part.js";
import type { OverlayScope } from "../kernel/kernel-port.js";
import type { DirtyState } from "./dirty-state.js";

export type PassScopes = Readonly<Record<"extend" | "trim", OverlayScope>>;

/** Networks that are added or removed are reconciled as a whole, others only where they changed. @param before the wanted state of the last pass */
export function passScopes(dirty: DirtyState, before: NodeWanted | undefined, wanted: NodeWanted): PassScopes {
  const earlier = new Map(before?.networks.map((network) => [network.id, network]));
  // A changed MTU concerns links everywhere, also in sandboxes.
  const isResized = wanted.networks.some(({ id, mtu }) => (earlier.get(id)?.mtu ?? mtu) !== mtu);
  if (!before || dirty.everything || isResized) return { extend: "all", trim: "all" };
  const changedOf = ({ sandboxes }: NodeWanted) => sandboxes.filter(({ id }) => dirty.sandboxIds.has(id));
  const old = changedOf(before);
  const now = changedOf(wanted);
  const networkIds = new Set(dirty.wholeNetworkIds);
  const grown = new Set<string>();
  const shrunk = new Set<string>();
  for (const { id, remotes } of wanted.networks) {
    const known = earlier.get(id)?.remotes;
    earlier.delete(id);
    if (!known) networkIds.add(id);
    if (!known || networkIds.has(id) || !dirty.networkIds.has(id)) continue;
    // Most changes of a row are of its state, which has no entry.
    const isUnsure = dirty.isRetry || (old.length + now.length > 0 && [...old, ...now].some(hidesOneOf(remotes)));
    const common = countCommon(known, remotes);
    if (isUnsure || common < remotes.length) grown.add(id);
    if (isUnsure || common < known.length) shrunk.add(id);
  }
  for (const id of earlier.keys()) networkIds.add(id);
  const idsOf = (sandboxes: NodeWanted["sandboxes"]) => new Set(sandboxes.map(({ id }) => id));
  // A new sandbox has nothing to trim, and nothing is created for one that goes.
  const trimmed = dirty.isRetry ? dirty.sandboxIds : new Set([...idsOf(old), ...dirty.goneSandboxIds]);
  return {
    extend: { networkIds, entryNetworkIds: grown, sandboxIds: idsOf(now) },
    trim: { networkIds, entryNetworkIds: shrunk, sandboxIds: trimmed },
  };
}

function countCommon(before: readonly RemoteEndpoint[], after: readonly RemoteEndpoint[]): number {
  const byAddress = new Map(before.map((remote) => [remote.address, remote]));
  return after.filter(({ address, address6, mac, tunnelAddress }) => {
    const known = byAddress.get(address);
    return known?.mac === mac && known.address6 === address6 && known.tunnelAddress === tunnelAddress;
  }).length;
}
