/**
 * Encrypts datagrams and streams as memberlist does, with AES-128-GCM.
 *
 *     datagram                                version 1, nonce (12), ciphertext, tag (16)
 *     stream     10, length (32, big-endian), version 1, nonce (12), ciphertext, tag (16); the first five bytes are the additional data
 */
import { createCipheriv, createDecipheriv, randomBytes } from "node:crypto";
import { TYPE } from "./messages.js";
import { WireError } from "./record.js";

export interface Keyring {
  readonly sending: Uint8Array;
  /** All keys, the most likely one first. */
  readonly receiving: readonly Uint8Array[];
}

const CIPHER = "aes-128-gcm";
const VERSION = 1;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
export const KEY_BYTES = 16;
export const ENCRYPTION_OVERHEAD_BYTES: number = 1 + NONCE_BYTES + TAG_BYTES;
export const STREAM_HEADER_BYTES = 5;
/** The limit on the content of a stream, also after expansion. The push/pull of a full member table takes about half of it. */
export const MAX_STREAM_BYTES: number = 8 << 20;

export function sealDatagram({ sending }: Keyring, content: Uint8Array, header = new Uint8Array()): Buffer {
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv(CIPHER, sending, nonce).setAAD(header);
  const sealed = [cipher.update(content), cipher.final(), cipher.getAuthTag()];
  return Buffer.concat([header, Uint8Array.of(VERSION), nonce, ...sealed]);
}

/** @throws WireError when no key fits */
export function openDatagram({ receiving }: Keyring, bytes: Uint8Array, header: Uint8Array = new Uint8Array()): Buffer {
  if (bytes[0] !== VERSION || bytes.length < ENCRYPTION_OVERHEAD_BYTES) throw new WireError("not encrypted");
  for (const key of receiving) {
    const decipher = createDecipheriv(CIPHER, key, bytes.subarray(1, 1 + NONCE_BYTES));
    decipher.setAAD(header).setAuthTag(bytes.subarray(-TAG_BYTES));
    const content = decipher.update(bytes.subarray(1 + NONCE_BYTES, -TAG_BYTES));
    try {
      decipher.final();
      return content;
    } catch {
      // The tag does not match: the next key may.
    }
  }
  throw new WireError("encrypted with an unknown key");
}

export function sealStream(keys: Keyring, content: Uint8Array): Buffer {
  const header = new Uint8Array(STREAM_HEADER_BYTES);
  header[0] = TYPE.encrypted;
  new DataView(header.buffer).setUint32(1, content.length + ENCRYPTION_OVERHEAD_BYTES);
  return sealDatagram(keys, content, header);
}

/** Returns the size of a whole stream from its first {@link STREAM_HEADER_BYTES} bytes. @throws WireError */
export function streamSize(header: Buffer): number {
  if (header[0] !== TYPE.encrypted) throw new WireError("not encrypted");
  const size = header.readUInt32BE(1);
  if (size > MAX_STREAM_BYTES + ENCRYPTION_OVERHEAD_BYTES) throw new WireError(`a stream of ${size} bytes is too long`);
  return STREAM_HEADER_BYTES + size;
}

/** @throws WireError when no key fits */
export function openStream(keys: Keyring, bytes: Uint8Array): Buffer {
  return openDatagram(keys, bytes.subarray(STREAM_HEADER_BYTES), bytes.subarray(0, STREAM_HEADER_BYTES));
}
