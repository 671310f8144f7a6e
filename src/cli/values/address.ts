import { isIP } from "node:net";
import {
  contains,
  formatRange,
  type IpRange,
  parseRange,
  rangeAround,
  parseAddress as readAddress,
} from "../../model/network/address.js";
import { HOST_GATEWAY } from "../../model/network/extra-hosts.js";
import { UsageError } from "../failure.js";

/** A prefix of either family. */
export interface Cidr extends IpRange {
  /** The prefix as RFC 5952 writes it. */
  readonly text: string;
}

/** Reads an IPv4 prefix, `10.1.0.0/24`. @throws UsageError, also when host bits are set, and then names the prefix that was meant */
export function parseCidr(text: string, flag: string): Cidr {
  const cidr = readCidr(text, flag);
  if (cidr?.family !== 4) throw new UsageError(`${flag}: "${text}" is not an IPv4 subnet, such as 10.1.0.0/24`);
  return cidr;
}

/** Reads a prefix of either family, `10.1.0.0/24` or `fd00:1::/64`. @throws UsageError as {@link parseCidr} */
export function parseSubnet(text: string, flag: string): Cidr {
  const cidr = readCidr(text, flag);
  if (!cidr) throw new UsageError(`${flag}: "${text}" is not a subnet, such as 10.1.0.0/24 or fd00:1::/64`);
  return cidr;
}

/** Checks an address inside a subnet. @throws UsageError */
export function parseAddressIn(text: string, flag: string, subnet: Cidr): string {
  const address = text.includes("/") ? undefined : readAddress(text);
  if (address?.family !== subnet.family) {
    throw new UsageError(`${flag}: "${text}" is not an IPv${subnet.family} address`);
  }
  if (!contains(subnet, address)) {
    throw new UsageError(`${flag}: ${text} is outside of the subnet ${subnet.text}`);
  }
  return text;
}

/** Checks an IPv4 or IPv6 address. @throws UsageError */
export function parseAddress(text: string, flag: string): string {
  if (isIP(text) === 0) throw new UsageError(`${flag}: "${text}" is not an IP address`);
  return text;
}

/** Reads `NAME:ADDRESS` into a line of /etc/hosts. @throws UsageError */
export function parseHost(text: string, flag: string): string {
  const at = text.indexOf(":");
  const name = text.slice(0, at);
  if (at < 1 || /\s/.test(name)) throw new UsageError(`${flag}: "${text}" is not NAME:ADDRESS`);
  const address = text.slice(at + 1);
  return `${address === HOST_GATEWAY ? address : parseAddress(address, flag)} ${name}`;
}

function readCidr(text: string, flag: string): Cidr | undefined {
  const range = rangeAround(text);
  if (!range) return undefined;
  const canonical = formatRange(range);
  if (!parseRange(text)) throw new UsageError(`${flag}: "${text}" has host bits set; use ${canonical}`);
  return { ...range, text: canonical };
}
