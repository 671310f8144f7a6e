/**
 * Derives the names of namespaces and links from ids, so that a restarted agent finds what an earlier one created.
 *
 * The kernel allows link names of 15 characters, so ids, which can have any length, are hashed.
 */
import { createHash } from "node:crypto";
import { namespaceName, namespacePrefix, parseNamespaceName } from "../netns/names.js";

/** The longest name of a link: IFNAMSIZ less the final NUL. */
const LINK_NAME_MAX = 15;
export const LOOPBACK = "lo";
/** Name of the bridge in the host's namespace that connects sandboxes to the host's network. */
export const GATEWAY_BRIDGE = "tswarm0";
/** Names of the bridge and of the VXLAN device in a network's namespace. */
export const BRIDGE = "br0";
export const VXLAN = "vxlan0";
/** Name of the VXLAN device that sends, where {@link VXLAN} only receives. */
export const VXLAN_SENDER = "vxlan1";

/** The group of our links in a shared sandbox: "tsw" in ASCII. */
export const OWN_LINK_GROUP = 0x747377;

const SHARED_PREFIX = "shared.";
const NETWORK_KIND = "net";
const SANDBOX_KIND = "sbx";
/** The longest id that becomes a part of a namespace's name without being hashed. The cluster's ids and Docker's container ids (64 characters) fit. */
const PLAIN_ID_MAX = 64;

/**
 * The name of a network's namespace.
 * @throws RangeError for a node id that does not begin with 8 letters or digits
 */
export function networkNamespace(nodeId: string, networkId: string): string {
  return namespaceName(nodeId, NETWORK_KIND, fileNamePart(networkId));
}

/**
 * The name of a sandbox's namespace.
 * @throws RangeError for a node id that does not begin with 8 letters or digits
 */
export function sandboxNamespace(nodeId: string, sandboxId: string): string {
  return namespaceName(nodeId, SANDBOX_KIND, fileNamePart(sandboxId));
}

/**
 * Tells from its name what a namespace is for.
 * @returns undefined for a namespace that does not belong to this layer or to this node
 */
export function roleOfNamespace(nodeId: string, name: string): "network" | "sandbox" | undefined {
  const kind = name.startsWith(namespacePrefix(nodeId)) ? parseNamespaceName(name)?.kind : undefined;
  if (kind === NETWORK_KIND) return "network";
  return kind === SANDBOX_KIND ? "sandbox" : undefined;
}

/**
 * The id of a sandbox whose namespace belongs to another program, which may have links of its own in it. Only links of the group
 * {@link OWN_LINK_GROUP} are observed and changed there, with their addresses and routes.
 */
export function sharedSandboxId(id: string): string {
  return SHARED_PREFIX + id;
}

export function isSharedSandbox(sandboxId: string): boolean {
  return sandboxId.startsWith(SHARED_PREFIX);
}

/** Whether a namespace is that of a shared sandbox. */
export function isSharedNamespace(name: string): boolean {
  const parts = parseNamespaceName(name);
  return parts?.kind === SANDBOX_KIND && isSharedSandbox(parts.id);
}

/** Ids of the cluster consist of letters and digits and stay readable; any other id is hashed. */
function fileNamePart(id: string): string {
  return id.length <= PLAIN_ID_MAX && /^[A-Za-z0-9][A-Za-z0-9.-]*$/.test(id) ? id : `_${digest(id, 25)}`;
}

/** Name of the bridge port in the network's namespace that is the peer of a sandbox's interface: "v" and 14 characters. */
export function portName(sandboxNetns: string, interfaceName: string): string {
  return `v${digest(`${sandboxNetns}\n${interfaceName}`, 14)}`;
}

/**
 * Name of the port on the gateway bridge that is the peer of a sandbox's gateway interface: 7 characters for the node, 8 for the
 * sandbox.
 */
export function gatewayPortName(nodeId: string, sandboxNetns: string): string {
  return gatewayPortPrefix(nodeId) + digest(sandboxNetns, 8);
}

/** The prefix of the names of all gateway ports of this node. */
function gatewayPortPrefix(nodeId: string): string {
  return `t${digest(namespacePrefix(nodeId), 6)}`;
}

/** Whether a link of the host's namespace has the name of a gateway port of this node */
export function isGatewayPort(nodeId: string, linkName: string): boolean {
  return linkName.length === LINK_NAME_MAX && linkName.startsWith(gatewayPortPrefix(nodeId));
}

/** Whether the kernel accepts `name` for a link */
export function isLinkName(name: string): boolean {
  return name.length <= LINK_NAME_MAX && /^[A-Za-z0-9][A-Za-z0-9_.-]*$/.test(name);
}

/** A cache of hashes, because every observation needs the same names again. */
const digests = new Map<string, string>();
/** Size at which the cache is cleared: a sandbox needs one hash for each interface, so it holds those of some thousand sandboxes. */
const DIGESTS_MAX = 8192;

/** The last `length` digits of a hash, in base 36. */
function digest(text: string, length: number): string {
  const known = digests.get(text);
  if (known !== undefined) return known.slice(-length);
  const value = BigInt(`0x${createHash("sha256").update(text).digest("hex")}`)
    .toString(36)
    .padStart(50, "0");
  if (digests.size >= DIGESTS_MAX) digests.clear();
  digests.set(text, value);
  return value.slice(-length);
}
