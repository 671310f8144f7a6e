/** Implements --strict, which turns every warning into a failure. */
import { CommandError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { WARNING } from "../render/warnings.js";

export interface Watched {
  readonly invocation: Invocation;
  /** @param outcome what the command has done so far @throws CommandError when --strict is given and a warning was printed */
  checkStrict(outcome: string): void;
}

/** Counts the warnings where they are printed, so that no source of them can be missed. */
export function watchWarnings(invocation: Invocation): Watched {
  let count = 0;
  const writeError = (text: string): void => {
    if (text.startsWith(WARNING)) count++;
    invocation.terminal.writeError(text);
  };
  return {
    invocation: { ...invocation, terminal: { ...invocation.terminal, writeError } },
    checkStrict(outcome) {
      if (count === 0 || invocation.flags.strict !== true) return;
      throw new CommandError(
        `${outcome}: --strict fails on ${count === 1 ? "the warning" : `${count} warnings`} above`,
      );
    },
  };
}
