/** A prefix of either family: an address and the number of its leading bits that matter. */
import { isIP } from "node:net";
import { bytesToIp, ipToBytes } from "../../native-bindings/address-text.js";

export interface AddressPrefix {
  /** The network address of 4 or 16 bytes, in which all bits beyond the length are zero. */
  readonly address: Buffer;
  readonly length: number;
}

/**
 * Parses an address with or without a prefix length.
 * @returns undefined for any other text, and for an address of the other family
 */
export function parsePrefix(text: string, family: "ip" | "ip6" = "ip"): AddressPrefix | undefined {
  const match = /^([0-9a-f.:]+)(?:\/(\d{1,3}))?$/i.exec(text);
  if (!match || isIP(match[1]!) !== (family === "ip" ? 4 : 6)) return undefined;
  const address = ipToBytes(match[1]!);
  const length = match[2] === undefined ? address.length * 8 : Number(match[2]);
  return length > address.length * 8 ? undefined : cutTo(address, length);
}

/** The network mask of a prefix. */
export function maskOf({ address, length }: AddressPrefix): Buffer {
  const mask = Buffer.alloc(address.length);
  for (let bit = 0; bit < length; bit += 32) mask.writeUInt32BE(prefixMask(Math.min(32, length - bit)), bit / 8);
  return mask;
}

/** The network mask of a length of at most 32 bits, as an unsigned number. */
export function prefixMask(length: number): number {
  return length === 0 ? 0 : (0xffff_ffff << (32 - length)) >>> 0;
}

function cutTo(address: Buffer, length: number): AddressPrefix {
  const mask = maskOf({ address, length });
  return { address: Buffer.from(address.map((byte, index) => byte & mask[index]!)), length };
}

export function formatPrefix({ address, length }: AddressPrefix): string {
  return `${bytesToIp(address)}/${length}`;
}

/** Whether every address of `inner` is in `outer`. */
export function containsPrefix(outer: AddressPrefix, inner: AddressPrefix): boolean {
  return inner.length >= outer.length && cutTo(inner.address, outer.length).address.equals(outer.address);
}

/**
 * The prefixes that together contain every address of `whole` except for those of `part`: at most one for each bit, and none when
 * nothing is left.
 */
export function prefixesWithout(whole: AddressPrefix, part: AddressPrefix): AddressPrefix[] {
  if (containsPrefix(part, whole)) return [];
  if (!containsPrefix(whole, part)) return [whole];
  const rest: AddressPrefix[] = [];
  for (let bit = whole.length; bit < part.length; bit++) {
    const sibling = cutTo(part.address, bit + 1);
    sibling.address[bit >> 3]! ^= 0x80 >> (bit % 8);
    rest.push(sibling);
  }
  return rest;
}
