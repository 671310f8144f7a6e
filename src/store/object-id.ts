/** The ids of objects, which have 25 characters of base 36, as in SwarmKit. */
import { randomFillSync } from "node:crypto";

/** A source of randomness. @returns the requested number of random bytes */
export type RandomBytes = (count: number) => Uint8Array;

const DIGITS = Buffer.from("0123456789abcdefghijklmnopqrstuvwxyz");
const LENGTH = 25;
/** The random bytes per digit. The remainder of two bytes modulo 36 makes no digit more likely than another by more than a two-thousandth. */
const BYTES_PER_DIGIT = 2;

/** The digits are collected here, because a string that grows digit by digit takes many times the memory. */
const digits = Buffer.alloc(LENGTH);

export function newObjectId(random: RandomBytes): string {
  const bytes = random(LENGTH * BYTES_PER_DIGIT);
  for (let at = 0; at < LENGTH; at++) {
    const number = (bytes[at * BYTES_PER_DIGIT]! << 8) | bytes[at * BYTES_PER_DIGIT + 1]!;
    digits[at] = DIGITS[number % DIGITS.length]!;
  }
  return digits.toString("latin1");
}

/** The random bytes that are fetched at once, which spreads the cost of one request over about 80 ids. */
const POOL_BYTES = 4096;

const pool = Buffer.alloc(POOL_BYTES);
let used = POOL_BYTES;

/**
 * Returns random bytes of the system that are never returned twice. They are fetched for many ids at once, because a separate request for each id
 * would cost more than everything else about the id. They are erased here when they are handed out.
 */
export function systemRandom(count: number): Uint8Array {
  if (count > POOL_BYTES) return randomFillSync(Buffer.alloc(count));
  if (used + count > POOL_BYTES) {
    randomFillSync(pool);
    used = 0;
  }
  const bytes = Buffer.from(pool.subarray(used, used + count));
  pool.fill(0, used, used + count);
  used += count;
  return bytes;
}
