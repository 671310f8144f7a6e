/** Parses, formats and compares IP addresses and subnets of both families, and tells what scope an address has. */
import { createRequire } from "node:module";
import type { Address4, Address6 } from "ip-address";

/** The pool from which a cluster's networks get their subnets unless it was configured otherwise. */
export const DEFAULT_ADDRESS_POOL = "10.0.0.0/8";
/** The prefix length of the subnets that are taken from a pool, as in Docker. */
export const DEFAULT_SUBNET_LENGTH = 24;

/** The cluster label with the prefix length of the ingress network's subnet, if that is larger than the others. */
export const INGRESS_LENGTH_LABEL = "tswarm.ingress-subnet-size";

/** Returns the pools of a cluster. Docker stores none for the default. */
export function addressPoolsOf(cluster: { readonly defaultAddressPool: readonly string[] }): readonly string[] {
  return cluster.defaultAddressPool.length > 0 ? cluster.defaultAddressPool : [DEFAULT_ADDRESS_POOL];
}

export type IpFamily = 4 | 6;

export interface IpAddress {
  readonly family: IpFamily;
  readonly value: bigint;
}

export interface IpRange {
  readonly family: IpFamily;
  /** The first address of the range; the network address and the broadcast address are part of the range. */
  readonly first: bigint;
  readonly last: bigint;
  /** The prefix length: 0…32 for IPv4, 0…128 for IPv6. */
  readonly length: number;
}

const BITS: Readonly<Record<IpFamily, number>> = { 4: 32, 6: 128 };

/** The library is loaded when it is needed first, which IPv4 addresses by themselves do not: tsctl starts faster without it. */
let library: typeof import("ip-address") | undefined;
function load(): typeof import("ip-address") {
  library ??= createRequire(import.meta.filename)("ip-address") as typeof import("ip-address");
  return library;
}

/**
 * Parses a prefix that has no host bits set.
 * @returns the range of "10.0.1.0/24" or "fd00:1::/64"; undefined when it is not a prefix, or has host bits set
 */
export function parseRange(text: string): IpRange | undefined {
  const range = rangeAround(text);
  return range && range.first === parseAddress(text)?.value ? range : undefined;
}

/** Parses an address with a prefix length. @returns the subnet that "10.0.1.4/24" lies in */
export function rangeAround(text: string): IpRange | undefined {
  const slash = text.indexOf("/");
  const address = parseAddress(text);
  const lengthText = text.slice(slash + 1);
  if (slash < 0 || !address || !/^(?:0|[1-9]\d{0,2})$/.test(lengthText)) return undefined;
  const { family, value } = address;
  const length = Number(lengthText);
  if (length > BITS[family]) return undefined;
  const hostBits = BigInt(BITS[family] - length);
  const first = (value >> hostBits) << hostBits;
  return { family, first, last: first + (1n << hostBits) - 1n, length };
}

/** Parses an address with a prefix length as {@link rangeAround} does; an address without a length is a range of one. */
export function rangeOf(text: string): IpRange | undefined {
  return rangeAround(text.includes("/") ? text : `${text}/${text.includes(":") ? BITS[6] : BITS[4]}`);
}

/** Parses an address and ignores its prefix length. @returns the address of "10.0.1.4", "10.0.1.4/24", "fd00:1::4" or "fd00:1::4/64" */
export function parseAddress(text: string): IpAddress | undefined {
  if (!bareAddress(text).includes(":")) {
    const value = parseIpv4(bareAddress(text));
    return value === undefined ? undefined : { family: 4, value };
  }
  const address = read(text);
  return address && { family: 6, value: address.bigInt() };
}

function parseIpv4(text: string): bigint | undefined {
  const parts = text.split(".");
  const isAddress =
    parts.length === 4 && parts.every((part) => /^(?:0|[1-9]\d{0,2})$/.test(part) && Number(part) < 256);
  return isAddress ? parts.reduce((value, part) => (value << 8n) | BigInt(part), 0n) : undefined;
}

function read(text: string): Address4 | Address6 | undefined {
  const library = load();
  const address = bareAddress(text);
  // A zone ("fe80::1%eth0") has a meaning on one host only.
  if (address.includes("%")) return undefined;
  try {
    return address.includes(":") ? new library.Address6(address) : new library.Address4(address);
  } catch (error) {
    if (error instanceof library.AddressError) return undefined;
    throw error;
  }
}

/** Writes an address as RFC 5952 does: an IPv6 address that stands for an IPv4 address ends in dotted form. */
export function formatIp(family: IpFamily, value: bigint): string {
  if (family === 4) return [24n, 16n, 8n, 0n].map((bits) => (value >> bits) & 0xffn).join(".");
  if (value >> 32n === 0xffffn) return `::ffff:${formatIp(4, value & 0xffffffffn)}`;
  return load().Address6.fromBigInt(value).correctForm();
}

/** Normalizes an address. @returns the address of "fd00:1:0::4/64" as RFC 5952 writes it, "fd00:1::4"; "" for text that is not an address */
export function canonicalIp(text: string): string {
  const address = parseAddress(text);
  return address ? formatIp(address.family, address.value) : "";
}

/** Normalizes an address and keeps its prefix length: "fd00:1:0::4/64" → "fd00:1::4/64". @throws RangeError for text that is not an address */
export function canonicalPrefix(text: string): string {
  const address = canonicalIp(text);
  if (address === "") throw new RangeError(`"${text}" is not a valid IP address`);
  return address + text.slice(bareAddress(text).length);
}

export function formatRange({ family, first, length }: IpRange): string {
  return `${formatIp(family, first)}/${length}`;
}

/** Removes the prefix length: "10.0.1.4/24" → "10.0.1.4". */
export function bareAddress(prefix: string): string {
  const slash = prefix.indexOf("/");
  return slash < 0 ? prefix : prefix.slice(0, slash);
}

/** Adds the subnet's prefix length to an address of that subnet: "10.0.1.4", "10.0.1.0/24" → "10.0.1.4/24". An address that has a length keeps it. */
export function withPrefixLength(address: string, subnet: string): string {
  return address.includes("/") ? address : `${address}${subnet.slice(subnet.indexOf("/"))}`;
}

export function overlaps(a: IpRange, b: IpRange): boolean {
  return a.family === b.family && a.first <= b.last && b.first <= a.last;
}

export function contains(outer: IpRange, { family, value }: IpAddress): boolean {
  return outer.family === family && value >= outer.first && value <= outer.last;
}

/** Whether one of some addresses and prefixes covers an address. */
export function isListed(address: string, list: readonly string[] = []): boolean {
  const parsed = parseAddress(address);
  return parsed !== undefined && list.map(rangeOf).some((range) => range && contains(range, parsed));
}

export function includes(outer: IpRange, inner: IpRange): boolean {
  return outer.family === inner.family && inner.first >= outer.first && inner.last <= outer.last;
}

export type AddressScope = "unspecified" | "host" | "link" | "multicast" | "broadcast" | "global";

/** Tells how far an address reaches; undefined for text that is not an address. */
export function scopeOf(text: string): AddressScope | undefined {
  const address = read(text);
  if (!address) return undefined;
  if (address.isUnspecified()) return "unspecified";
  if (address.isMulticast()) return "multicast";
  if (address.isLoopback()) return "host";
  if (address.isLinkLocal()) return "link";
  return text === "255.255.255.255" ? "broadcast" : "global";
}
