/** Compares a password with a hash of htpasswd, which can take seconds. */
import { createHash, timingSafeEqual } from "node:crypto";
import { crypt } from "../../../../native-bindings/crypt.js";

/** The most that htpasswd takes. The time of SHA crypt grows with the square of the length. */
const MAX_PASSWORD_BYTES = 255;
const ALPHABET = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
/** The order in which MD5 crypt writes the bytes of its digest, six bits at a time from the end of each group. */
const BYTE_GROUPS = [[0, 6, 12], [1, 7, 13], [2, 8, 14], [3, 9, 15], [4, 10, 5], [11]] as const;

/** @throws Error when the host's library lacks the method */
export function isPassword(password: Uint8Array, hash: string): boolean {
  // crypt(3) would stop reading at a zero byte.
  if (password.length > MAX_PASSWORD_BYTES || password.includes(0)) return false;
  const computed = Buffer.from(hashLike(hash, password));
  const wanted = Buffer.from(hash);
  return computed.length === wanted.length && timingSafeEqual(computed, wanted);
}

function hashLike(hash: string, password: Uint8Array): string {
  if (hash.startsWith("{SHA}")) return `{SHA}${createHash("sha1").update(password).digest("base64")}`;
  const [, method, salt = ""] = hash.split("$");
  const computed = method === "apr1" ? apr1(password, salt) : crypt(password, hash);
  if (computed === undefined) throw new Error(`the host's libcrypt has no hashes of the kind $${method}$`);
  return computed;
}

/** Apache's variant of MD5 crypt, which libcrypt lacks. It differs only in its prefix, which is hashed too. */
function apr1(password: Uint8Array, salt: string): string {
  const md5 = (parts: readonly (Uint8Array | string)[]): Buffer =>
    parts.reduce((hash, part) => hash.update(part), createHash("md5")).digest();
  const parts = [password, "$apr1$", salt, Buffer.alloc(password.length, md5([password, salt, password]))];
  for (let bits = password.length; bits > 0; bits >>= 1) parts.push(bits & 1 ? "\0" : password.subarray(0, 1));
  let digest = md5(parts);
  for (let round = 0; round < 1000; round++) {
    const [first, last] = round % 2 ? [password, digest] : [digest, password];
    digest = md5([first, round % 3 ? salt : "", round % 7 ? password : "", last]);
  }
  const digits = BYTE_GROUPS.flatMap((group) => {
    const value = group.reduce((sum: number, at) => sum * 256 + digest[at]!, 0);
    return Array.from({ length: group.length + 1 }, (_, digit) => ALPHABET[(value >> (6 * digit)) & 63]);
  });
  return `$apr1$${salt}$${digits.join("")}`;
}
