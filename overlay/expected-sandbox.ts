/** What the sandbox of a task, or of ingress, should have: an interface on each of its networks, and the routes by which responses leave it. */
import {
  address,
  connectedRoute,
  conntrackSettings,
  defaultRoute,
  type ExpectedLink,
  type ExpectedNamespace,
  exact,
  LOOPBACK_ADDRESS,
  LOOPBACK_LINK,
  linkLocalAddress,
  MAIN_TABLE,
} from "./expected-objects.js";
import { parsePrefix } from "./ipv4.js";
import { IPV6_MTU_MIN, isIpv6, parsePrefix6 } from "./ipv6.js";
import { IPV6_FORWARDING, IPV6_OFF_FOR_NEW_LINKS, ipv6SettingsOf } from "./ipv6-settings.js";
import { type AddressObject, HOST, type RouteObject, type SysctlObject } from "./kernel-objects.js";
import { macFromAddress } from "./mac-address.js";
import { gatewayPortName, isSharedSandbox, networkNamespace, portName, sandboxNamespace } from "./names.js";
import type { NodeWanted, Sandbox } from "./wanted.js";

/**
 * Priority of the rules that lead packets with a firewall mark to their routing table. Every rule with this priority in a sandbox is
 * ours. It lies between the kernel's rules for the local table (0) and the main table (32766).
 */
export const RETURN_RULE_PRIORITY = 100;

export function expectedSandbox(sandbox: Sandbox, wanted: NodeWanted, nodeId: string): ExpectedNamespace {
  const mtuOf = new Map(wanted.networks.map(({ id, mtu }) => [id, mtu]));
  const place = sandboxNamespace(nodeId, sandbox.id);
  const links: ExpectedLink[] = [LOOPBACK_LINK];
  const addresses: AddressObject[] = [LOOPBACK_ADDRESS];
  const routes: RouteObject[] = [];
  const linksOfIpv6: string[] = [];
  for (const { networkId, name, mac, addressPrefix, addressPrefix6 } of sandbox.interfaces) {
    const peer = { place: networkNamespace(nodeId, networkId), link: portName(place, name) };
    links.push({ kind: "link", name, type: "veth", up: true, mtu: mtuOf.get(networkId), mac, master: "", peer });
    addresses.push(address(name, addressPrefix));
    routes.push(connectedRoute(name, addressPrefix));
    if (addressPrefix6 === undefined) continue;
    linksOfIpv6.push(name);
    addresses.push(address(name, addressPrefix6));
    routes.push(connectedRoute(name, addressPrefix6));
    if (sandbox.sysctls[IPV6_FORWARDING] === "1") addresses.push(linkLocalAddress(name, addressPrefix));
  }
  const { gateway } = sandbox;
  if (gateway) {
    const { name, addressPrefix, addressPrefix6 } = gateway;
    const peer = { place: HOST, link: gatewayPortName(nodeId, place) };
    const { mtu } = wanted.gatewayBridge;
    // The MAC address follows from the IP address, so that the host's neighbour entry stays valid for the next sandbox with this
    // address.
    const firstMac = macFromAddress(parsePrefix(addressPrefix)!.address);
    links.push({ kind: "link", name, type: "veth", up: true, mtu, firstMac, master: "", peer });
    addresses.push(address(name, addressPrefix));
    routes.push(connectedRoute(name, addressPrefix));
    const via = parsePrefix(wanted.gatewayBridge.addressPrefix)!.address;
    routes.push(defaultRoute(MAIN_TABLE, name, via, gateway.sourceAddress ?? ""));
    if (addressPrefix6 !== undefined) {
      linksOfIpv6.push(name);
      addresses.push(address(name, addressPrefix6), linkLocalAddress(name, addressPrefix));
      const via6 = parsePrefix6(wanted.gatewayBridge.addressPrefix6!)!.address;
      routes.push(
        connectedRoute(name, addressPrefix6),
        defaultRoute(MAIN_TABLE, name, via6, gateway.sourceAddress6 ?? ""),
      );
    }
  }
  for (const { table, interfaceName, via } of sandbox.returnRoutes)
    routes.push(defaultRoute(table, interfaceName, via, ""));
  return {
    place,
    role: "sandbox",
    id: sandbox.id,
    ipv6: linksOfIpv6.length > 0,
    ...(sandbox.isAdministered && { isAdministered: true }),
    ...(sandbox.hasLanLinks && { hasLanLinks: true }),
    links,
    addresses,
    routes,
    rules: sandbox.returnRoutes.map(({ mark, mask, table, via, incomingLink }) => ({
      kind: "rule",
      priority: RETURN_RULE_PRIORITY,
      ...(incomingLink ? { mark: 0, mask: 0, incomingLink } : { mark, mask }),
      table,
      ...(isIpv6(via) && { isIpv6: true }),
    })),
    fdb: [],
    neighbours: [],
    sysctls: [
      ...settingsOfSandbox(sandbox, linksOfIpv6).filter((setting) => existsOn(links, setting)),
      ...conntrackSettings(wanted.timeouts),
    ],
  };
}

/** A link whose MTU is too small for IPv6 has no IPv6 settings at all (addrconf_notify of net/ipv6/addrconf.c). */
function existsOn(links: readonly ExpectedLink[], { path }: SysctlObject): boolean {
  const [, family, , name] = path.split("/");
  if (family !== "ipv6") return true;
  return (links.find((link) => link.name === name)?.mtu ?? IPV6_MTU_MIN) >= IPV6_MTU_MIN;
}

function settingsOfSandbox(
  { id, sysctls, hasLanLinks }: Sandbox,
  linksOfIpv6: readonly string[],
): readonly SysctlObject[] {
  if (linksOfIpv6.length === 0) return Object.entries(sysctls).map(([path, value]) => exact(path, value));
  // The defaults of a shared sandbox apply to the links of its owner too.
  const settings = new Map(
    Object.entries({ ...(isSharedSandbox(id) || hasLanLinks ? {} : IPV6_OFF_FOR_NEW_LINKS), ...sysctls }),
  );
  for (const link of linksOfIpv6) for (const [path, value] of ipv6SettingsOf(link)) settings.set(path, value);
  return [...settings].map(([path, value]) => exact(path, value));
}
