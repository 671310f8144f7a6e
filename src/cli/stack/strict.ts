/** Implements --strict, which turns every warning into a failure. */
import { CommandError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { WARNING } from "../render/warnings.js";

/**
 * Counts the warnings where they are printed, so that no source of them can be missed.
 * @returns the invocation to use, and the check, which takes what the command has done so far and throws CommandError
 */
export function watchWarnings(invocation: Invocation): readonly [Invocation, (outcome: string) => void] {
  let count = 0;
  const writeError = (text: string): void => {
    if (text.startsWith(WARNING)) count++;
    invocation.terminal.writeError(text);
  };
  const check = (outcome: string): void => {
    if (count === 0 || invocation.flags.strict !== true) return;
    throw new CommandError(`${outcome}: --strict fails on the ${count === 1 ? "warning" : `${count} warnings`} above`);
  };
  return [{ ...invocation, terminal: { ...invocation.terminal, writeError } }, check];
}
