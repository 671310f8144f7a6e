/** CRC-32C (Castagnoli; RFC 3720 section 12.1), with which etcd checks its log and its snapshots. */

const REVERSED_POLYNOMIAL = 0x82f63b78;

let table: Int32Array | undefined;

/** @param previous the checksum of the bytes before these */
export function crc32c(bytes: Uint8Array, previous = 0): number {
  table ??= Int32Array.from({ length: 256 }, (_, byte) => remainderOf(byte));
  const remainders = table;
  let crc = ~previous;
  for (let at = 0; at < bytes.length; at++) crc = remainders[(crc ^ bytes[at]!) & 0xff]! ^ (crc >>> 8);
  return ~crc >>> 0;
}

function remainderOf(byte: number): number {
  let value = byte;
  for (let bit = 0; bit < 8; bit++) value = value & 1 ? (value >>> 1) ^ REVERSED_POLYNOMIAL : value >>> 1;
  return value;
}
