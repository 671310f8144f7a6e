/** Makes the keys of WireGuard, which are those of X25519 (RFC 7748). */
import { createPrivateKey, createPublicKey, generateKeyPairSync, type KeyObject } from "node:crypto";

export interface KeyPair {
  /** The raw private key, 32 bytes long. */
  readonly privateKey: Uint8Array;
  /** The public key in Base64. */
  readonly publicKey: string;
}

export const KEY_BYTES = 32;
/** The DER header that precedes the 32 bytes of an X25519 key in PKCS #8 (RFC 8410, section 7). */
const PKCS8_HEADER = Buffer.from("302e020100300506032b656e04220420", "hex");

export function newKeyPair(): KeyPair {
  // Node can deadlock when a key is exported while the job that generated it is garbage-collected, so the job encodes the key itself.
  const { privateKey } = generateKeyPairSync("x25519", {
    privateKeyEncoding: { format: "der", type: "pkcs8" },
    publicKeyEncoding: { format: "der", type: "spki" },
  });
  return keyPairOf(privateKey.subarray(PKCS8_HEADER.length));
}

/**
 * Computes the public key that belongs to a private one.
 * @throws RangeError for a key that has not 32 bytes
 */
export function keyPairOf(privateKey: Uint8Array): KeyPair {
  if (privateKey.length !== KEY_BYTES)
    throw new RangeError(`a private key of ${privateKey.length} bytes: must be ${KEY_BYTES}`);
  return pairOf(createPrivateKey({ key: Buffer.concat([PKCS8_HEADER, privateKey]), format: "der", type: "pkcs8" }));
}

function pairOf(privateKey: KeyObject): KeyPair {
  const { x } = createPublicKey(privateKey).export({ format: "jwk" });
  const encoded = privateKey.export({ format: "der", type: "pkcs8" });
  return {
    privateKey: encoded.subarray(PKCS8_HEADER.length),
    publicKey: Buffer.from(x!, "base64url").toString("base64"),
  };
}
