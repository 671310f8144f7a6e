/** Encodes addresses for IPVS, which has a field of 16 bytes for them; IPv4 uses the first four. */
import { bytesToIp, ipToBytes } from "../address-text.js";
import { NetlinkFormatError } from "../netlink/errors.js";
import type { IpvsFamily } from "./objects.js";

const FIELD_BYTES = 16;
const ADDRESS_BYTES: Readonly<Record<IpvsFamily, number>> = { ipv4: 4, ipv6: 16 };

/**
 * Encodes an address.
 * @throws RangeError for text that is not an address of the given family
 */
export function encodeAddress(family: IpvsFamily, address: string): Buffer {
  const bytes = ipToBytes(address);
  if (bytes.length !== ADDRESS_BYTES[family]) throw new RangeError(`"${address}" is not an ${family} address`);
  const field = Buffer.alloc(FIELD_BYTES);
  field.set(bytes);
  return field;
}

/**
 * Parses an address.
 * @throws NetlinkFormatError when the field is too short
 */
export function decodeAddress(family: IpvsFamily, field: Buffer): string {
  const bytes = ADDRESS_BYTES[family];
  if (field.length < bytes) throw new NetlinkFormatError(`an ${family} address of ${field.length} bytes`);
  return bytesToIp(field.subarray(0, bytes));
}
