import { createPrivateKey, generateKeyPairSync, type KeyObject } from "node:crypto";

/**
 * Generates a private key on P-256. The key is imported from its encoding, because Node can deadlock on a key object that it has generated: reading
 * the key's details takes a lock, and so does the garbage collection of the generating job, which may run in the middle of that.
 */
export function newPrivateKey(): KeyObject {
  const { privateKey } = generateKeyPairSync("ec", {
    namedCurve: "prime256v1",
    privateKeyEncoding: { format: "der", type: "pkcs8" },
    publicKeyEncoding: { format: "der", type: "spki" },
  });
  return createPrivateKey({ key: privateKey, format: "der", type: "pkcs8" });
}
