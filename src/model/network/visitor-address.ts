/**
 * The address by which people reach a node, which the manual calls its public address. Only advice for DNS records and
 * visitors uses it: no traffic of the cluster depends on it. The module is pure.
 */
import { isIP, isIPv4 } from "node:net";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Label } from "../labels/label.js";
import { BOUND_ADDRESS_LABEL, dataPathAddress } from "../labels/node-labels.js";
import { nodeName } from "../nodes/node-name.js";
import { reportedAddresses } from "../ports/publish-nodes.js";
import { tsctl } from "../text/shell-quote.js";
import { canonicalIp, isListed, scopeOf } from "./address.js";
import { LOCAL_DEVICE, VPN_DEVICE } from "./link-kinds.js";
import { isPublicAddress } from "./public-address.js";

export const PUBLIC_ADDRESS_LABEL = "tswarm.public-address";

export const PUBLIC_ADDRESS: Label = {
  name: PUBLIC_ADDRESS_LABEL,
  places: ["node"],
  description: "the address by which visitors reach the node; only advice uses it",
  form: "an IP address that other machines can reach, such as 203.0.113.7",
  parse: (text) => readAddress(text) !== undefined,
};

/** The routers of homes and offices use this range, whereas the private networks of providers seldom do. */
const USUAL_LAN: readonly string[] = ["192.168.0.0/16"];

/** Docker and earlier releases have stored any value, so one that is no address counts as absent. */
function readAddress(text = ""): string | undefined {
  const address = isIP(text) === 0 ? "" : canonicalIp(text).replace(/^::ffff:/, "");
  return scopeOf(address) === "global" ? address : undefined;
}

/** Returns the address in the node's label, which may be private, or else a public one that the node has reported. */
export function visitorAddress(node: Node): string | undefined {
  return readAddress(node.spec?.annotations?.labels[PUBLIC_ADDRESS_LABEL]) ?? reportedPublicAddress(node);
}

/**
 * The address from which a manager sees the node is no candidate, since it may be that of a gateway for many hosts.
 * Nor is an IPv6 address in a cluster on IPv4: a host in a LAN or behind NAT often has one, which most visitors lack.
 */
function reportedPublicAddress(node: Node): string | undefined {
  const announced = [dataPathAddress(node), managerHost(node)].filter(isPublicAddress);
  const ofLinks = (reportedAddresses(node) ?? [])
    .filter(({ interfaceName: name }) => name !== "lo" && !LOCAL_DEVICE.test(name) && !VPN_DEVICE.test(name))
    .map(({ address }) => address)
    .filter(isPublicAddress);
  const candidates = [...announced.filter((address) => ofLinks.includes(address)), ...ofLinks, ...announced];
  const hasIpv4Tunnels = isIPv4(dataPathAddress(node));
  return candidates.find((address) => isIPv4(address)) ?? (hasIpv4Tunnels ? undefined : candidates[0]);
}

function managerHost({ managerStatus }: Node): string {
  return managerStatus?.addr.replace(/^\[|]?:\d+$/g, "") ?? "";
}

/**
 * Returns an address of the node's own host in a network that the nodes share; empty for a node without one. That of
 * the tunnels comes last, since they may have a network of their own.
 */
export function innerAddress(node: Node): string {
  const isUsable = (address: string): boolean => scopeOf(address) === "global" && isReported(node, address);
  const advertised = [managerHost(node), node.status?.addr ?? ""].find(isUsable);
  return advertised ?? node.description?.engine?.labels[BOUND_ADDRESS_LABEL] ?? dataPathAddress(node);
}

function isReported(node: Node, address: string): boolean {
  return reportedAddresses(node)?.some((one) => one.address === address) ?? false;
}

/** Whether the host has the address itself. Otherwise a router or the provider translates it. */
export function isOnHost(node: Node, address: string): boolean {
  return address === innerAddress(node) || isReported(node, address);
}

/** Whether a node without a public address is probably in a LAN, where its private one is the way in. */
export function seemsInLan(node: Node): boolean {
  return isListed(innerAddress(node), USUAL_LAN);
}

/** Writes the command that sets a node's address. @param nodes all those whose names might be the same */
export function setAddressCommand(node: Node, nodes: readonly Node[]): string {
  const name = nodeName(node);
  const isUsable = /^\w[\w.-]*$/.test(name) && !nodes.some((one) => one.id !== node.id && nodeName(one) === name);
  return tsctl("node update --label-add", `${PUBLIC_ADDRESS_LABEL}=ADDRESS`, isUsable ? name : node.id);
}
