/** Converts the number of a task's newest lines that are wanted to and from the number that SwarmKit's API has for it. */

/** SwarmKit's `tail` value for all lines. */
export const TAIL_ALL = 0;

/**
 * Converts a number of lines to SwarmKit's `tail` value.
 * @param lines how many of the newest lines of each task are wanted
 * @returns −1 for none, −2 for one, …
 */
export function tailOf(lines: number): number {
  return -lines - 1;
}

/** Converts SwarmKit's `tail` value to a number of lines. @returns the number of lines; undefined for all */
export function linesOfTail(tail: number): number | undefined {
  return tail < 0 ? -tail - 1 : undefined;
}
