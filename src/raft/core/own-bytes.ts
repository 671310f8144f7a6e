/**
 * Keeps bytes that live long from holding on to others. Node.js cuts small buffers out of a pool, and a decoded message is a view of all that was
 * received with it. One such buffer keeps the whole pool or packet in memory, where no limit on bytes counts it.
 */

/** Returns the same bytes in memory that they share with nothing. */
export function ownBytes(bytes: Uint8Array): Buffer {
  if (Buffer.isBuffer(bytes) && (bytes.length === 0 || bytes.length === bytes.buffer.byteLength)) return bytes;
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}
