/**
 * Derives the SPI of an association, so that both ends know it without telling each other.
 *
 * ```
 * FNV-1a, 32 bits, of: sender 16 bytes | tag of the key u32be | receiver 16 bytes      (IPv4 as ::ffff:a.b.c.d)
 * ```
 */
import { ipToBytes } from "../native-bindings/address-text.js";

/** The offset basis and the prime of 32-bit FNV-1a. */
const FNV_OFFSET = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

/** The first 12 bytes of an IPv4-mapped IPv6 address (RFC 4291). */
const IPV4_MAPPED_PREFIX = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff];

export function spiOf(sender: string, tag: number, receiver: string): number {
  const afterSender = withAddress(FNV_OFFSET, sender);
  const afterTag = withBytes(afterSender, [tag >>> 24, (tag >>> 16) & 0xff, (tag >>> 8) & 0xff, tag & 0xff]);
  return withAddress(afterTag, receiver) >>> 0;
}

function withAddress(hash: number, address: string): number {
  const bytes = ipToBytes(address);
  return withBytes(bytes.length === 4 ? withBytes(hash, IPV4_MAPPED_PREFIX) : hash, bytes);
}

function withBytes(before: number, bytes: ArrayLike<number>): number {
  let hash = before;
  for (let at = 0; at < bytes.length; at++) hash = Math.imul(hash ^ bytes[at]!, FNV_PRIME);
  return hash;
}
