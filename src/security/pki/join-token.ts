/**
 * Makes and parses join tokens, which a node needs to trust a cluster and to be admitted. They are as those of SwarmKit's
 * `ca.GenerateJoinToken`.
 *
 *     SWMTKN-1-<50: SHA-256 of the root's PEM text>-<25: 16 random bytes>
 *     SWMTKN-2-<1: FIPS, 0: not>-<50>-<25>
 *
 * Both numbers are in base 36, big-endian, with leading zeros.
 */
import { createHash, randomBytes, timingSafeEqual } from "node:crypto";

export type JoinTokenFault = "format" | "version" | "digest" | "secret";

/** Thrown for a text that is not a join token. The message never contains the text, which may be a token with a typing error. */
export class JoinTokenError extends Error {
  override readonly name = "JoinTokenError";
  constructor(
    readonly fault: JoinTokenFault,
    reason: string,
  ) {
    super(`invalid join token: ${reason}`);
  }
}

export interface JoinToken {
  readonly version: 1 | 2;
  /** The digest of the root, "sha256:" and 64 hexadecimal digits, as `rootDigest` returns it. */
  readonly digest: string;
  /** The secret of 25 characters. */
  readonly secret: string;
  readonly fips: boolean;
}

const PREFIX = "SWMTKN";
const DIGEST_DIGITS = 50;
const SECRET_DIGITS = 25;
const SECRET_BYTES = 16;
const DIGEST_BITS = 256n;
const BASE_36 = /^[0-9A-Za-z]*$/;
/** A longer text is rejected without being parsed. Tokens have at most 87 characters, so a mistyped one still gets a specific error. */
const MAX_TOKEN_LENGTH = 200;

export interface JoinTokenOptions {
  readonly fips?: boolean;
  readonly random?: (bytes: number) => Uint8Array;
}

/**
 * Returns the digest of the text of a root, or of a bundle of them, byte for byte: "sha256:" and 64 hexadecimal digits, as SwarmKit's
 * `RootCA.Digest`.
 */
export function rootDigest(rootPem: string | Uint8Array): string {
  return `sha256:${createHash("sha256").update(rootPem).digest("hex")}`;
}

/** Makes a new token. @param rootPem the root certificate that nodes fetch, byte for byte */
export function joinToken(rootPem: string, { fips = false, random = randomBytes }: JoinTokenOptions = {}): string {
  const digest = base36(createHash("sha256").update(rootPem).digest(), DIGEST_DIGITS);
  return [PREFIX, ...(fips ? ["2", "1"] : ["1"]), digest, base36(random(SECRET_BYTES), SECRET_DIGITS)].join("-");
}

/** Parses a join token of version 1 or 2. @throws JoinTokenError */
export function parseJoinToken(text: string): JoinToken {
  const parts = text.length > MAX_TOKEN_LENGTH ? [] : text.split("-");
  const [prefix, version] = parts;
  if (prefix !== PREFIX) throw new JoinTokenError("format", `it does not begin with ${PREFIX}-`);
  const [digest = "", secret = "", ...more] = version === "1" ? parts.slice(2) : parts.slice(3);
  if (version !== "1" && version !== "2") throw new JoinTokenError("version", "unknown version");
  const fips = version === "2" ? parts[2] : "0";
  if (more.length > 0 || (fips !== "0" && fips !== "1")) {
    throw new JoinTokenError("format", "wrong number of parts");
  }
  if (digest.length !== DIGEST_DIGITS || !BASE_36.test(digest)) {
    throw new JoinTokenError(
      "digest",
      `its next-to-last part is not ${DIGEST_DIGITS} digits and letters; copy the whole token again`,
    );
  }
  if (secret.length !== SECRET_DIGITS || !BASE_36.test(secret)) {
    throw new JoinTokenError(
      "secret",
      `its last part is not ${SECRET_DIGITS} digits and letters; copy the whole token again`,
    );
  }
  const number = numberOf(digest);
  if (number >> DIGEST_BITS !== 0n) throw new JoinTokenError("digest", "the root CA digest is too large");
  const hex = number.toString(16).padStart(Number(DIGEST_BITS / 4n), "0");
  return { version: version === "1" ? 1 : 2, digest: `sha256:${hex}`, secret, fips: fips === "1" };
}

/** Compares two tokens in a time that does not reveal where they differ. An empty token matches nothing. */
export function tokenMatches(given: string, expected: string): boolean {
  const [one, other] = [given, expected].map((text) => createHash("sha256").update(text).digest());
  return timingSafeEqual(one!, other!) && given.length > 0;
}

function base36(bytes: Uint8Array, digits: number): string {
  return BigInt(`0x${Buffer.from(bytes).toString("hex")}`)
    .toString(36)
    .padStart(digits, "0");
}

function numberOf(digits: string): bigint {
  let number = 0n;
  for (const digit of digits) number = number * 36n + BigInt(Number.parseInt(digit, 36));
  return number;
}
