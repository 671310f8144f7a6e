/** Sizes tests for `npm test` or for `npm run soak`. Files that use this module are listed in scripts/series/list.ts. */

/** Whether the tests run by `npm run soak`. */
export const IS_SOAK: boolean = process.env.TEST_SERIES === "soak";

/** Returns how many seeds, kills or rounds a test tries: `few` in `npm test`, `many` in `npm run soak`. */
export function rounds(few: number, many: number): number {
  return IS_SOAK ? many : few;
}

/** The number of damaged messages that each parser is given. The smaller one still has a thousand that parse and a thousand that do not. */
export const MUTANTS: number = rounds(25_000, 100_000);
