/** Tries Go's regular expressions, as far as JavaScript reads them alike and needs little time. This module is pure. */
import { attempt } from "../../async/attempt.js";

/** Special groups, named classes, other escapes, and groups that repeat. */
const UNSAFE = /\(\?(?!:)|\[:|\\[^\W_dw]|\)[*+{]/;
const MAX_REPEATS = 3;
const MAX_CHOICES = 12;
const MAX_TEXT = 253;

/** @returns undefined if that cannot be told */
export function fitsPattern(pattern: string, text: string): boolean | undefined {
  const source = pattern.replace(/^\(\?i\)/, "");
  const count = (signs: RegExp) => source.match(signs)?.length ?? 0;
  const isSlow = count(/[*+{]/g) > MAX_REPEATS || count(/[?|]/g) > MAX_CHOICES || text.length > MAX_TEXT;
  if (isSlow || UNSAFE.test(source)) return undefined;
  return attempt(() => new RegExp(source, source === pattern ? "" : "i").test(text));
}
