/** Finds the nodes on which a restricted port is open, from the addresses that they report. The module is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ADDRESSES_LABEL, isTswarmAgent } from "../labels/node-labels.js";
import { coversAddress, type InterfaceAddress } from "./host-address.js";

/** The most addresses that a node reports, which keeps the label in its replicated node object small. */
const MAX_ADDRESSES = 64;

/** Formats addresses for a node's label: "eth0=192.0.2.7,lo=127.0.0.1". */
export function formatAddresses(addresses: readonly InterfaceAddress[]): string {
  const texts = addresses.map(({ interfaceName, address }) => `${interfaceName}=${address}`);
  return texts.sort().slice(0, MAX_ADDRESSES).join(",");
}

/** Returns an IPv6 address at which the kernel of a node takes clients of a native port; a public one, if there is any. */
export function nativeAddress(
  node: Pick<Node, "description">,
  addresses: readonly string[] = ["::/0"],
): string | undefined {
  const own = openAddresses(node, addresses)?.map(({ address }) => address);
  // Public addresses begin with 2 or 3, unique local ones with f.
  return own?.filter((address) => address.includes(":") && address !== "::1").sort()[0];
}

/** Returns the addresses in a node's label; undefined for a node that reports none. */
export function reportedAddresses({ description }: Pick<Node, "description">): readonly InterfaceAddress[] | undefined {
  return description?.engine?.labels[ADDRESSES_LABEL]?.split(",", MAX_ADDRESSES).map((text) => {
    const [interfaceName = "", address = ""] = text.split("=");
    return { interfaceName, address };
  });
}

/**
 * Returns the node's own addresses at which a port is open; none for a node that cannot restrict ports.
 * @returns undefined when that is not known, because the node has more addresses than it reports
 */
export function openAddresses(
  { description }: Pick<Node, "description">,
  addresses: readonly string[],
): readonly InterfaceAddress[] | undefined {
  if (!isTswarmAgent(description)) return [];
  const own = reportedAddresses({ description });
  const open = (own ?? []).filter((one) => addresses.some((address) => coversAddress(address, one)));
  return open.length === 0 && (!own || own.length === MAX_ADDRESSES) ? undefined : open;
}
