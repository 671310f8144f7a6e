/**
 * Reads names below in-addr.arpa (RFC 1035 §3.5) and ip6.arpa (RFC 3596 §2.5): "4.1.0.10.in-addr.arpa" is 10.0.1.4,
 * "1.0.10.in-addr.arpa" all of 10.0.1.0/24. In IPv6 each label is four bits: "1.0.0.0.0.0.d.f.ip6.arpa" is all of fd00:1::/32.
 */
import { formatIp, type IpFamily, type IpRange } from "../../model/network/address.js";

const IPV4_SUFFIX = ".in-addr.arpa";
const IPV6_SUFFIX = ".ip6.arpa";

/** Returns the range of addresses that a reverse name covers. @param key in lower case */
export function readReverseName(key: string): IpRange | undefined {
  if (key.endsWith(IPV4_SUFFIX))
    return readLabels(key.slice(0, -IPV4_SUFFIX.length), 4, /^(0|[1-9][0-9]{0,2})$/, 10, 8);
  if (key.endsWith(IPV6_SUFFIX)) return readLabels(key.slice(0, -IPV6_SUFFIX.length), 6, /^[0-9a-f]$/, 16, 4);
  return undefined;
}

/** Reads the labels in reverse order, because the first one is the last part of the address. */
function readLabels(
  text: string,
  family: IpFamily,
  pattern: RegExp,
  radix: number,
  labelBits: number,
): IpRange | undefined {
  const labels = text.split(".");
  const length = labels.length * labelBits;
  const hostBits = (family === 4 ? 32 : 128) - length;
  if (hostBits < 0) return undefined;
  let prefix = 0n;
  for (const label of labels.reverse()) {
    const value = pattern.test(label) ? Number.parseInt(label, radix) : 256;
    if (value > 255) return undefined;
    prefix = (prefix << BigInt(labelBits)) | BigInt(value);
  }
  const first = prefix << BigInt(hostBits);
  return { family, first, last: first + (1n << BigInt(hostBits)) - 1n, length };
}

/** Returns the address of a range that has only one; undefined for a larger range. */
export function singleAddress({ family, first, last }: IpRange): string | undefined {
  return first === last ? formatIp(family, first) : undefined;
}
