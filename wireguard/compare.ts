/** Compares the wanted device with the one that was found, object by object. All functions are pure. */
import { isIPv6 } from "node:net";
import type { WireguardEndpoint, WireguardPeerReport } from "../native-bindings/wireguard/index.js";
import type { ActualLink, ActualTunnel } from "./actual-state.js";
import { DEVICE, defaultRoute, hostPrefix, type TunnelPeer, type TunnelWanted } from "./wanted.js";

export type Attributes = Readonly<Record<string, string | number | boolean>>;

export interface TunnelObject {
  readonly kind: "namespace" | "link" | "address" | "route" | "peer";
  /** The object's key, unique among objects of the same kind. For a peer it is the public key. */
  readonly key: string;
  readonly state: "present" | "missing" | "different" | "extra";
  readonly wanted?: Attributes;
  /** The attributes that were found, and some that only the kernel knows. */
  readonly found?: Attributes;
  /** Names of the attributes that differ. */
  readonly attributes: readonly string[];
}

/**
 * The persistent keepalive interval, below the 30 seconds after which firewalls may forget a UDP flow. Keepalives also make the device
 * complete its handshake with a peer before any traffic waits for it.
 */
export const KEEPALIVE_SECONDS = 25;
/** A session ends this long after its handshake (REJECT_AFTER_TIME of the protocol). */
const SESSION_MS = 180_000;

/**
 * Lists every object that is wanted or was found.
 * @param wanted undefined when there should be no device
 */
export function compareTunnel(actual: ActualTunnel, wanted: TunnelWanted | undefined): readonly TunnelObject[] {
  if (!wanted) return actual.hasNamespace ? [object("namespace", DEVICE, undefined, {})] : [];
  const peers = new Map(actual.link?.device?.peers.map((peer) => [peer.publicKey, peer]));
  const own = hostPrefix(wanted.localAddress);
  const hasRoute = isIPv6(wanted.localAddress) ? actual.hasDefaultRoute6 : actual.hasDefaultRoute;
  const others = actual.addresses.filter((prefix) => prefix !== own);
  const wantedKeys = new Set(wanted.peers.map(({ publicKey }) => publicKey));
  return [
    object("namespace", DEVICE, {}, actual.hasNamespace ? {} : undefined),
    object("link", DEVICE, wantedLink(wanted), actual.link && foundLink(actual.link)),
    object("address", own, {}, actual.addresses.includes(own) ? {} : undefined),
    ...others.map((prefix) => object("address", prefix, undefined, {})),
    object("route", defaultRoute(wanted.localAddress), {}, hasRoute ? {} : undefined),
    ...wanted.peers.map((peer) => comparePeer(peer, wanted.port, peers.get(peer.publicKey), actual.nowMs)),
    ...[...peers.values()]
      .filter(({ publicKey }) => !wantedKeys.has(publicKey))
      .map((peer) => object("peer", peer.publicKey, undefined, foundPeer(peer, actual.nowMs))),
  ];
}

function wantedLink({ mtu, keys, port }: TunnelWanted): Attributes {
  return { type: "wireguard", up: true, mtu, publicKey: keys.publicKey, port, mark: 0, listensOnHost: true };
}

function foundLink({ type, up, mtu, device }: ActualLink): Attributes {
  if (!device) return { type, up, mtu };
  const { publicKey, port, mark, listensOnHost } = device;
  return { type, up, mtu, publicKey, port, mark, listensOnHost };
}

function comparePeer(
  { publicKey, address }: TunnelPeer,
  port: number,
  found: WireguardPeerReport | undefined,
  nowMs: number,
): TunnelObject {
  const wanted = {
    address: hostPrefix(address),
    endpoint: endpointText({ address, port }),
    keepalive: KEEPALIVE_SECONDS,
  };
  const compared = object("peer", publicKey, wanted, found && foundPeer(found, nowMs));
  // A peer with several addresses may send from another one than its tunnels have. WireGuard answers to where a peer was last
  // heard from, which is right for as long as the session lasts.
  if (!found || !hasSession(found, nowMs)) return compared;
  const attributes = compared.attributes.filter((name) => name !== "endpoint");
  return { ...compared, attributes, state: attributes.length > 0 ? "different" : "present" };
}

function hasSession({ lastHandshakeMs }: WireguardPeerReport, nowMs: number): boolean {
  return lastHandshakeMs > 0 && Math.abs(nowMs - lastHandshakeMs) < SESSION_MS;
}

function foundPeer(peer: WireguardPeerReport, nowMs: number): Attributes {
  const { endpoint, allowedAddresses, keepaliveSeconds, lastHandshakeMs } = peer;
  const ageSeconds = Math.max(0, Math.round((nowMs - lastHandshakeMs) / 1000));
  return {
    address: allowedAddresses.join(","),
    endpoint: endpoint ? endpointText(endpoint) : "",
    keepalive: keepaliveSeconds,
    handshake: lastHandshakeMs === 0 ? "never" : `${ageSeconds}s-ago`,
  };
}

function endpointText({ address, port }: WireguardEndpoint): string {
  return `${isIPv6(address) ? `[${address}]` : address}:${port}`;
}

function object(
  kind: TunnelObject["kind"],
  key: string,
  wanted: Attributes | undefined,
  found: Attributes | undefined,
): TunnelObject {
  const both = { kind, key, ...(wanted && { wanted }), ...(found && { found }) };
  if (!found) return { ...both, state: "missing", attributes: [] };
  if (!wanted) return { ...both, state: "extra", attributes: [] };
  const attributes = Object.keys(wanted).filter((name) => wanted[name] !== found[name]);
  return { ...both, state: attributes.length > 0 ? "different" : "present", attributes };
}
