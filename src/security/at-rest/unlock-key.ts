/**
 * Formats and parses a key encryption key as users keep it: `SWMKEY-1-` and base64 (RFC 4648 section 4, without padding), as in SwarmKit's
 * `manager/encryption`. Also defines the error for data that stay locked.
 */
import { randomBytes } from "node:crypto";

/** The length of a key encryption key in bytes, which is that of an AES-256 key. */
export const KEK_BYTES = 32;

const PREFIX = "SWMKEY-1-";
const BASE64 = /^[A-Za-z0-9+/]*$/;

/** Thrown for a text that is not an unlock key. The message never contains the text, which may be a key with a typing error. */
export class UnlockKeyError extends Error {
  override readonly name = "UnlockKeyError";
}

export function makeKek(random: (bytes: number) => Uint8Array = randomBytes): Buffer {
  return Buffer.from(random(KEK_BYTES));
}

export function formatUnlockKey(kek: Uint8Array): string {
  return PREFIX + Buffer.from(kek.buffer, kek.byteOffset, kek.byteLength).toString("base64").replace(/=+$/, "");
}

/**
 * Parses a key of any number of bytes, as SwarmKit does. Callers that use it for encryption check for {@link KEK_BYTES}.
 * @throws UnlockKeyError
 */
export function parseUnlockKey(text: string): Buffer {
  const encoded = text.slice(PREFIX.length).replace(/[\r\n]/g, "");
  // A single remaining character cannot hold a whole byte.
  if (!text.startsWith(PREFIX) || !BASE64.test(encoded) || encoded.length % 4 === 1) {
    throw new UnlockKeyError(`invalid key string: an unlock key is ${PREFIX} followed by 43 characters`);
  }
  return Buffer.from(encoded, "base64");
}

/** The reason why the data on the disk cannot be opened. */
export type LockReason =
  /** The keys are sealed with an unlock key, and none was given. */
  | "unlock-key-needed"
  | "unlock-key-wrong"
  /** Something is sealed with a data key that the key file does not hold. */
  | "data-key-unknown";

/** Thrown when data on the disk is sealed with a key that is not known. The message names no key material. */
export class LogLockedError extends Error {
  override readonly name = "LogLockedError";
  constructor(
    message: string,
    readonly reason: LockReason = "data-key-unknown",
    /** The id of the data key that is not known. */
    readonly keyId?: string,
  ) {
    super(message);
  }
}
