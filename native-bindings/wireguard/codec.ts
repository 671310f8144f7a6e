/**
 * Encodes and parses the messages of WireGuard's generic netlink family.
 *
 * ```
 * IFNAME string | PRIVATE_KEY, PUBLIC_KEY 32 bytes | FLAGS u32 | LISTEN_PORT u16 | FWMARK u32
 * PEERS (nested) { 0 (nested) {
 *     PUBLIC_KEY 32 bytes | FLAGS u32 | ENDPOINT sockaddr | PERSISTENT_KEEPALIVE_INTERVAL u16
 *     ALLOWEDIPS (nested) { 0 (nested) { FAMILY u16 | IPADDR 4 or 16 bytes | CIDR_MASK u8 } … }
 *     LAST_HANDSHAKE_TIME timespec | RX_BYTES u64 | TX_BYTES u64 (from the kernel only) } … }
 * ```
 *
 * Source: include/uapi/linux/wireguard.h, drivers/net/wireguard/netlink.c.
 */
import { bytesToIp, ipToBytes } from "../address-text.js";
import { AF_INET, AF_INET6 } from "../libc.js";
import { NetlinkFormatError } from "../netlink/errors.js";
import {
  type Attributes,
  forEachAttribute,
  parseAttributes,
  readString,
  readU8,
  readU16,
  readU32,
  readU64,
  requireLength,
} from "../netlink/message-reader.js";
import type { MessageWriter } from "../netlink/message-writer.js";
import * as wg from "./constants.js";
import type {
  WireguardChange,
  WireguardDevice,
  WireguardEndpoint,
  WireguardPeer,
  WireguardPeerChange,
  WireguardPeerReport,
} from "./device.js";

/** Sizes of struct sockaddr_in, struct sockaddr_in6 and struct __kernel_timespec. */
const SOCKADDR_IN_BYTES = 16;
const SOCKADDR_IN6_BYTES = 28;
const TIMESPEC_BYTES = 16;
/** Limit of the peers in one message: a nested attribute holds 64 KiB, and a peer with an address of each family takes some 200 bytes. */
const MAX_PEERS_PER_MESSAGE = 256;

/** Splits a change so that each part fits into one message. The kernel has to get the parts in their order. */
export function splitChange(change: WireguardChange): readonly WireguardChange[] {
  const { peers = [], ...device } = change;
  const parts: WireguardChange[] = [{ ...device, peers: peers.slice(0, MAX_PEERS_PER_MESSAGE) }];
  for (let at = MAX_PEERS_PER_MESSAGE; at < peers.length; at += MAX_PEERS_PER_MESSAGE) {
    parts.push({ peers: peers.slice(at, at + MAX_PEERS_PER_MESSAGE) });
  }
  return parts;
}

/**
 * Writes the attributes of a change.
 * @throws RangeError for a key or an address that is none
 */
export function writeChange(writer: MessageWriter, name: string, change: WireguardChange): void {
  const { privateKey, listenPort, mark, replacePeers, peers = [] } = change;
  writer.attrString(wg.WGDEVICE_A_IFNAME, name);
  if (privateKey) {
    if (privateKey.length !== wg.WG_KEY_BYTES) throw new RangeError(`a private key of ${privateKey.length} bytes`);
    writer.attrBytes(wg.WGDEVICE_A_PRIVATE_KEY, privateKey);
  }
  if (replacePeers) writer.attrU32(wg.WGDEVICE_A_FLAGS, wg.WGDEVICE_F_REPLACE_PEERS);
  if (listenPort !== undefined) writer.attrU16(wg.WGDEVICE_A_LISTEN_PORT, listenPort);
  if (mark !== undefined) writer.attrU32(wg.WGDEVICE_A_FWMARK, mark);
  if (peers.length === 0) return;
  const nest = writer.nestBegin(wg.WGDEVICE_A_PEERS);
  for (const peer of peers) writePeerChange(writer, peer);
  writer.nestEnd(nest);
}

/**
 * Parses the messages of one dump of a device. The kernel tells the device's own properties in the first message, and continues a
 * peer whose addresses did not fit in the next one.
 * @throws NetlinkFormatError
 */
export function parseDevice(messages: readonly Attributes[]): WireguardDevice {
  const [device] = messages;
  const index = device?.get(wg.WGDEVICE_A_IFINDEX);
  const name = device?.get(wg.WGDEVICE_A_IFNAME);
  if (!device || !index || !name) throw new NetlinkFormatError("a WireGuard device without index or name");
  const publicKey = device.get(wg.WGDEVICE_A_PUBLIC_KEY);
  const port = device.get(wg.WGDEVICE_A_LISTEN_PORT);
  const mark = device.get(wg.WGDEVICE_A_FWMARK);
  const peers = new Map<string, WireguardPeerReport>();
  for (const message of messages) {
    forEachAttribute(message.get(wg.WGDEVICE_A_PEERS) ?? NOTHING, 0, (_, payload) => {
      const peer = parsePeer(parseAttributes(payload));
      const begun = peers.get(peer.publicKey);
      const allowedAddresses = [...(begun?.allowedAddresses ?? []), ...peer.allowedAddresses];
      peers.set(peer.publicKey, { ...(begun ?? peer), allowedAddresses });
    });
  }
  return {
    linkIndex: readU32(index),
    name: readString(name),
    ...(publicKey && { publicKey: readKey(publicKey) }),
    listenPort: port ? readU16(port) : 0,
    mark: mark ? readU32(mark) : 0,
    peers: [...peers.values()],
  };
}

/** Writes a device as the kernel reports it, for tests and simulated kernels. */
export function writeDeviceReport(writer: MessageWriter, device: WireguardDevice): void {
  writer
    .attrU16(wg.WGDEVICE_A_LISTEN_PORT, device.listenPort)
    .attrU32(wg.WGDEVICE_A_FWMARK, device.mark)
    .attrU32(wg.WGDEVICE_A_IFINDEX, device.linkIndex)
    .attrString(wg.WGDEVICE_A_IFNAME, device.name);
  if (device.publicKey !== undefined) writer.attrBytes(wg.WGDEVICE_A_PUBLIC_KEY, keyBytes(device.publicKey));
  const nest = writer.nestBegin(wg.WGDEVICE_A_PEERS);
  for (const peer of device.peers) writePeerReport(writer, peer);
  writer.nestEnd(nest);
}

function writePeerChange(writer: MessageWriter, peer: WireguardPeerChange): void {
  const nest = writer.nestBegin(0);
  if ("remove" in peer) {
    writer.attrBytes(wg.WGPEER_A_PUBLIC_KEY, keyBytes(peer.publicKey));
    writer.attrU32(wg.WGPEER_A_FLAGS, wg.WGPEER_F_REMOVE_ME);
  } else {
    writePeer(writer, peer, wg.WGPEER_F_REPLACE_ALLOWEDIPS);
  }
  writer.nestEnd(nest);
}

function writePeerReport(writer: MessageWriter, peer: WireguardPeerReport): void {
  const nest = writer.nestBegin(0);
  writePeer(writer, peer);
  const time = Buffer.alloc(TIMESPEC_BYTES);
  time.writeBigInt64LE(BigInt(Math.floor(peer.lastHandshakeMs / 1000)), 0);
  time.writeBigInt64LE(BigInt((peer.lastHandshakeMs % 1000) * 1_000_000), 8);
  writer
    .attrBytes(wg.WGPEER_A_LAST_HANDSHAKE_TIME, time)
    .attrU64(wg.WGPEER_A_RX_BYTES, BigInt(peer.receivedBytes))
    .attrU64(wg.WGPEER_A_TX_BYTES, BigInt(peer.sentBytes))
    .nestEnd(nest);
}

function writePeer(writer: MessageWriter, peer: WireguardPeer, flags = 0): void {
  writer.attrBytes(wg.WGPEER_A_PUBLIC_KEY, keyBytes(peer.publicKey));
  if (flags !== 0) writer.attrU32(wg.WGPEER_A_FLAGS, flags);
  if (peer.endpoint) writer.attrBytes(wg.WGPEER_A_ENDPOINT, socketAddress(peer.endpoint));
  // The kernel sends a first packet to a new peer when it reads the interval, so the peer's addresses come before it.
  const nest = writer.nestBegin(wg.WGPEER_A_ALLOWEDIPS);
  for (const prefix of peer.allowedAddresses) writeAllowedAddress(writer, prefix);
  writer.nestEnd(nest).attrU16(wg.WGPEER_A_PERSISTENT_KEEPALIVE_INTERVAL, peer.keepaliveSeconds);
}

function writeAllowedAddress(writer: MessageWriter, prefix: string): void {
  const [address = "", length] = prefix.split("/");
  const bytes = ipToBytes(address);
  const bits = Number(length);
  if (!/^\d{1,3}$/.test(length ?? "") || bits > bytes.length * 8)
    throw new RangeError(`"${prefix}" is not an address prefix`);
  const nest = writer.nestBegin(0);
  writer
    .attrU16(wg.WGALLOWEDIP_A_FAMILY, bytes.length === 4 ? AF_INET : AF_INET6)
    .attrBytes(wg.WGALLOWEDIP_A_IPADDR, bytes)
    .attrU8(wg.WGALLOWEDIP_A_CIDR_MASK, bits)
    .nestEnd(nest);
}

function parsePeer(attributes: Attributes): WireguardPeerReport {
  const key = attributes.get(wg.WGPEER_A_PUBLIC_KEY);
  if (!key) throw new NetlinkFormatError("a WireGuard peer without a public key");
  const endpoint = attributes.get(wg.WGPEER_A_ENDPOINT);
  const keepalive = attributes.get(wg.WGPEER_A_PERSISTENT_KEEPALIVE_INTERVAL);
  const handshake = attributes.get(wg.WGPEER_A_LAST_HANDSHAKE_TIME);
  const received = attributes.get(wg.WGPEER_A_RX_BYTES);
  const sent = attributes.get(wg.WGPEER_A_TX_BYTES);
  const allowedAddresses: string[] = [];
  forEachAttribute(attributes.get(wg.WGPEER_A_ALLOWEDIPS) ?? NOTHING, 0, (_, payload) => {
    allowedAddresses.push(parseAllowedAddress(parseAttributes(payload)));
  });
  return {
    publicKey: readKey(key),
    ...(endpoint && { endpoint: parseSocketAddress(endpoint) }),
    keepaliveSeconds: keepalive ? readU16(keepalive) : 0,
    allowedAddresses,
    lastHandshakeMs: handshake ? parseTime(handshake) : 0,
    receivedBytes: received ? Number(readU64(received)) : 0,
    sentBytes: sent ? Number(readU64(sent)) : 0,
  };
}

function parseAllowedAddress(attributes: Attributes): string {
  const address = attributes.get(wg.WGALLOWEDIP_A_IPADDR);
  const bits = attributes.get(wg.WGALLOWEDIP_A_CIDR_MASK);
  if (!address || !bits) throw new NetlinkFormatError("an allowed address without address or length");
  if (address.length !== 4 && address.length !== 16) {
    throw new NetlinkFormatError(`an allowed address of ${address.length} bytes`);
  }
  return `${bytesToIp(address)}/${readU8(bits)}`;
}

function socketAddress({ address, port }: WireguardEndpoint): Buffer {
  const bytes = ipToBytes(address);
  const isIpv4 = bytes.length === 4;
  const result = Buffer.alloc(isIpv4 ? SOCKADDR_IN_BYTES : SOCKADDR_IN6_BYTES);
  result.writeUInt16LE(isIpv4 ? AF_INET : AF_INET6, 0);
  result.writeUInt16BE(port, 2);
  result.set(bytes, isIpv4 ? 4 : 8);
  return result;
}

function parseSocketAddress(payload: Buffer): WireguardEndpoint {
  const family = requireLength(payload, SOCKADDR_IN_BYTES).readUInt16LE(0);
  const port = payload.readUInt16BE(2);
  if (family === AF_INET) return { address: bytesToIp(payload.subarray(4, 8)), port };
  if (family !== AF_INET6) throw new NetlinkFormatError(`an endpoint of address family ${family}`);
  return { address: bytesToIp(requireLength(payload, SOCKADDR_IN6_BYTES).subarray(8, 24)), port };
}

function parseTime(payload: Buffer): number {
  const seconds = requireLength(payload, TIMESPEC_BYTES).readBigInt64LE(0);
  return Number(seconds) * 1000 + Math.floor(Number(payload.readBigInt64LE(8)) / 1_000_000);
}

function readKey(payload: Buffer): string {
  return requireLength(payload, wg.WG_KEY_BYTES).toString("base64", 0, wg.WG_KEY_BYTES);
}

function keyBytes(key: string): Buffer {
  const bytes = Buffer.from(key, "base64");
  if (bytes.length !== wg.WG_KEY_BYTES) throw new RangeError(`"${key}" is not a WireGuard public key`);
  return bytes;
}

const NOTHING = Buffer.alloc(0);
