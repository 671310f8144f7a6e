/**
 * The addresses of one family that a name resolves to, with the wire form of the records that answer it. Each record begins with
 * a pointer to the question's name, so that the same bytes serve every spelling of it:
 *
 *     c0 0c | 00 01 (A)    | 00 01 (IN) | TTL (4) | 00 04 | address (4)
 *     c0 0c | 00 1c (AAAA) | 00 01 (IN) | TTL (4) | 00 10 | address (16)
 */
import { isIP } from "node:net";
import { ipToBytes } from "../../../native-bindings/address-text.js";
import { CLASS_IN, TYPE } from "./constants.js";
import { QUESTION_POINTER } from "./message-writer.js";

/** The size of a record without its address: name pointer, type, class, TTL and data length (RFC 1035 §4.1.3). */
const HEAD_BYTES = 12;
const ADDRESS_BYTES = { 4: 4, 6: 16 } as const;

export interface RecordSet {
  readonly addresses: readonly string[];
  readonly ttlSeconds: number;
  /** The size of one record; 0 when there is none. */
  readonly recordBytes: number;
  /** The records, one after the other. */
  readonly bytes: Buffer;
  /** Set for the virtual address of a service without tasks. */
  readonly isUnserved?: boolean;
}

/** The records that a name resolves to, by address family. */
export interface NameRecords {
  readonly four: RecordSet;
  readonly six: RecordSet;
  /** Set when only tasks that start or stop have the name. Whoever else has it comes first. */
  readonly isFallback?: boolean;
}

/** The record set without any address. */
export const NO_RECORDS: RecordSet = { addresses: [], ttlSeconds: 0, recordBytes: 0, bytes: Buffer.alloc(0) };

/** The records of a name that is known but has no address. */
export const NO_ADDRESSES: NameRecords = { four: NO_RECORDS, six: NO_RECORDS };

/** Encodes the records of some addresses. @param addresses of this family, checked before by {@link isAddress} */
export function recordSet(addresses: Iterable<string>, ttlSeconds: number, family: 4 | 6): RecordSet {
  const list = [...addresses];
  if (list.length === 0) return NO_RECORDS;
  const addressBytes = ADDRESS_BYTES[family];
  const recordBytes = HEAD_BYTES + addressBytes;
  const bytes = Buffer.alloc(list.length * recordBytes);
  list.forEach((address, index) => {
    const at = index * recordBytes;
    bytes.set(QUESTION_POINTER, at);
    bytes.writeUInt16BE(family === 4 ? TYPE.A : TYPE.AAAA, at + 2);
    bytes.writeUInt16BE(CLASS_IN, at + 4);
    bytes.writeUInt32BE(ttlSeconds, at + 6);
    bytes.writeUInt16BE(addressBytes, at + 10);
    bytes.set(ipToBytes(address), at + HEAD_BYTES);
  });
  return { addresses: list, ttlSeconds, recordBytes, bytes };
}

/**
 * Checks an address, because the rows of other nodes may hold anything. One with a zone ("fe80::1%eth0") has no meaning on another host.
 */
export function isAddress(text: string, family: 4 | 6): boolean {
  return isIP(text) === family && !text.includes("%");
}
