/** Works out which packets a chain at the ingress of network devices sees. All functions are pure. */
import type { Link } from "../../native-bindings/route/index.js";
import type { Firewall, FirewallRule } from "./evaluate.js";

type StackedLink = Pick<Link, "index" | "name" | "kind" | "master" | "peerIndex" | "linkNamespaceId">;

/**
 * Returns the firewall as the packets of each link meet it. A chain on a port of a bond or a bridge, or on the device
 * below a VLAN, sees the packets of the link above, though perhaps not all of them.
 * @param devices their names; one that ends with "*" is a prefix
 */
export function atIngress<One extends Firewall>(
  firewall: One,
  devices: readonly string[],
  links: readonly StackedLink[],
): readonly (One & { readonly inInterface: string })[] {
  const isHooked = ({ name }: StackedLink): boolean =>
    devices.some((one) => (one.endsWith("*") ? name.startsWith(one.slice(0, -1)) : name === one));
  return links.filter(isHooked).flatMap((device) => [
    { ...firewall, inInterface: device.name },
    ...linksAbove(device, links).map(({ name }) => ({
      ...firewall,
      chains: chainsBelow(firewall, device.name, name),
      inInterface: name,
    })),
  ]);
}

function linksAbove(device: StackedLink, links: readonly StackedLink[]): readonly StackedLink[] {
  const isOnDevice = ({ kind, peerIndex, linkNamespaceId }: StackedLink): boolean =>
    ["vlan", "macvlan", "ipvlan"].includes(kind) && peerIndex === device.index && linkNamespaceId === undefined;
  return links
    .filter((link) => link.index === device.master || isOnDevice(link))
    .flatMap((link) => [link, ...linksAbove(link, links)]);
}

/** The packet may arrive by another device, so a first rule may let it pass. */
function chainsBelow({ chains, baseChain }: Firewall, device: string, link: string): Firewall["chains"] {
  const bypass: FirewallRule = {
    text: `chain ${baseChain} at the ingress of ${device}, which carries packets of ${link}`,
    evaluate: () => ({ applies: undefined, verdict: { kind: "accept" } }),
  };
  const onDevice = (rule: FirewallRule): FirewallRule => ({
    ...rule,
    evaluate: (packet) => rule.evaluate({ ...packet, inInterface: device }),
  });
  return new Map(
    [...chains].map(([name, rules]) => [name, [...(name === baseChain ? [bypass] : []), ...rules.map(onDevice)]]),
  );
}
