/** Reads where on a node a port is published: on an address, on the node's addresses in a prefix, or on an interface. The module is pure. */
import { contains, formatIp, formatRange, type IpRange, parseAddress, rangeOf } from "../network/address.js";

const EVERY_ADDRESS: ReadonlySet<string> = new Set(["", "0.0.0.0", "::", "[::]"]);
/** The first letter tells a name from a mistyped address or port. The kernel allows 15 characters. */
const INTERFACE = /^[A-Za-z][A-Za-z0-9_.-]{0,14}$/;

/** Creates errors that say where a text comes from. */
export interface AddressErrors {
  error(message: string): Error;
}

/** Whether the text stands for all addresses of both families, as it does in Docker's Swarm mode. */
export function isEveryAddress(text: string): boolean {
  return EVERY_ADDRESS.has(text.trim());
}

export function isInterface(address: string): boolean {
  return INTERFACE.test(address);
}

/** Parses an address, a prefix or the name of an interface. @returns it in its canonical form, without brackets */
export function parseHostAddress(given: string, errors: AddressErrors): string {
  const text = given.trim().replace(/^\[(.*)\]$/, "$1");
  if (text.toLowerCase() === "localhost") throw errors.error('"localhost" is not an address; use 127.0.0.1 or [::1]');
  if (isInterface(text)) return text;
  const range = rangeOf(text);
  if (!range) throw errors.error(`${JSON.stringify(given)} is not an IP address, a prefix or the name of an interface`);
  if (range.first !== parseAddress(text)?.value) {
    throw errors.error(`${JSON.stringify(given)} has host bits set; use ${formatRange(range)}, or the address alone`);
  }
  return range.first === range.last ? formatIp(range.family, range.first) : formatRange(range);
}

/**
 * Combines the canonical addresses that are named for one port. Beside others, 0.0.0.0 and :: stand for their own family only.
 * @returns them in a fixed order; undefined when the port is open on all addresses
 */
export function combineAddresses(addresses: readonly string[]): readonly string[] | undefined {
  if (addresses.every(isEveryAddress)) return undefined;
  return [...new Set(addresses.map((address) => (isEveryAddress(address) ? `${address}/0` : address)))].sort();
}

/** Returns the range of an address or a prefix; undefined for an interface. */
export function addressRange(address: string): IpRange | undefined {
  return isInterface(address) ? undefined : rangeOf(address);
}

/** An IP address that a node has. */
export interface InterfaceAddress {
  readonly interfaceName: string;
  readonly address: string;
}

/** Whether a port that is published on `address` is open at an address of the node. */
export function coversAddress(address: string, own: InterfaceAddress): boolean {
  const range = addressRange(address);
  const ip = range && parseAddress(own.address);
  return range && ip ? contains(range, ip) : address === own.interfaceName;
}

/** Writes an address as it stands before a port. */
export function bracketed(address: string): string {
  return address.includes(":") ? `[${address}]` : address;
}

/** Writes what stands before a port: "127.0.0.1,[::1]:", and nothing for one that is open on all addresses. */
export function addressesPrefix(addresses: readonly string[] | undefined): string {
  return addresses ? `${addresses.map(bracketed).join(",") || "closed"}:` : "";
}
