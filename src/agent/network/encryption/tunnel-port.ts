/** Keeps the kernel's WireGuard device as the node's networks need it. */
import { join } from "node:path";
import {
  compareTunnel,
  observeTunnel,
  reconcileTunnel,
  type TunnelObject,
  type TunnelPart,
} from "../../../../wireguard/index.js";
import type { ObservedItem } from "../../../api/generated/tswarm/v1/link.js";
import type { DataPlaneOptions } from "../data-plane/data-plane-protocol.js";
import type { Repairs } from "../data-plane/repairs.js";
import { ITEM_STATES, observedItem } from "../inspect/observed-item.js";
import type { TunnelPort } from "../kernel/kernel-port.js";
import type { TunnelNeeds } from "./tunnel-wanted.js";
import { WireguardKey } from "./wireguard-key.js";

/** The kind of the items that describe the device and its peers. */
export const WIREGUARD_ITEM = "wireguard";

/**
 * Reads the node's keys, or makes new ones. The thread must be in the host's namespace whenever the port is used. @throws Error of the file system
 */
export function openTunnelPort(
  { nodeId, stateDir }: Pick<DataPlaneOptions, "nodeId" | "stateDir">,
  repairs?: Repairs,
): TunnelPort {
  const key = new WireguardKey(join(stateDir, "network", "wireguard.json"), nodeId);
  /** The state that was last applied successfully, by phase of the reconciliation. */
  const applied = new Map<TunnelPart, string>();
  const withKeys = (needs: TunnelNeeds | undefined) => needs && { ...needs, keys: key.keys };
  const pass = (part: TunnelPart, needs: TunnelNeeds | undefined, verify: boolean) => {
    const text = JSON.stringify(needs) ?? "";
    const isSame = applied.get(part) === text;
    if (!verify && isSame) return;
    applied.delete(part);
    const wanted = withKeys(needs);
    if (wanted) key.use();
    const written = reconcileTunnel({ nodeId, part, ...(wanted && { wanted }) });
    if (isSame) repairs?.note("encryption", written, "WireGuard");
    applied.set(part, text);
  };
  return {
    publicKey: key.keys.publicKey,
    extend: (needs, verify) => pass("extend", needs, verify),
    trim: (needs, verify) => pass("trim", needs, verify),
    observe: (needs) => compareTunnel(observeTunnel(nodeId), withKeys(needs)).map(tunnelItem),
  };
}

function tunnelItem({ kind, key, state, wanted, found }: TunnelObject): ObservedItem {
  return observedItem({
    kind: WIREGUARD_ITEM,
    place: "host",
    key: `${kind} ${key}`,
    wanted: describeAttributes(wanted),
    found: describeAttributes(found),
    state: ITEM_STATES[state],
  });
}

function describeAttributes(attributes: TunnelObject["wanted"] = {}): string {
  return Object.entries(attributes)
    .map(([name, value]) => `${name}=${value === "" ? "none" : value}`)
    .join(" ");
}
