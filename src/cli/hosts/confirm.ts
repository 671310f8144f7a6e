import { CommandError, DECLINED } from "../failure.js";
import type { Invocation } from "../invocation.js";

/** Asks whether to go on, but only on a terminal and without --yes. @throws CommandError unless the user agrees */
export async function confirmOnTerminal({ flags, terminal }: Invocation): Promise<void> {
  if (flags.yes === true || !terminal.input.isTerminal) return;
  terminal.writeError("Go on? [y/N] ");
  const { value: answer } = await terminal.input.bytes()[Symbol.asyncIterator]().next();
  if (!/^y(es)?$/i.test(String(answer).trim())) throw new CommandError(DECLINED);
}
