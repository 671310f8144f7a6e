/** The flags and the question by which the rollback of a service or of a stack opens access, or brings back a value. */

import type { Command } from "commander";
import type { RollbackChoices } from "../api/generated/tswarm/v1/history.js";
import {
  KEEP_FLAG,
  OPENING_FLAG,
  RESTORE_FLAG,
  replacedText,
  unansweredText,
} from "../model/updates/rollback-choices.js";
import { ClientError } from "../operations/failure.js";
import { CommandError, DECLINED, UsageError } from "./failure.js";
import type { Invocation } from "./invocation.js";
import { printNotes } from "./render/notes.js";
import { markAnswers } from "./short-help.js";

export function addChoiceFlags(command: Command): void {
  command
    .option(OPENING_FLAG, "Also roll back the ports, routes, allow lists and logins that have restricted access since")
    .option(KEEP_FLAG, "Keep the secrets and untracked values that a later release has replaced")
    .option(RESTORE_FLAG, "Bring back the secrets and untracked values that a later release has replaced");
  markAnswers(command, OPENING_FLAG, KEEP_FLAG, RESTORE_FLAG);
}

/** @throws UsageError */
export function readChoices({ flags }: Invocation): RollbackChoices {
  if (flags.keepValues && flags.restoreValues)
    throw new UsageError(`${KEEP_FLAG} cannot be combined with ${RESTORE_FLAG}`);
  return {
    ...(flags.allowOpening === true && { allowsOpening: true }),
    ...((flags.keepValues === true || flags.restoreValues === true) && { keepsValues: flags.keepValues === true }),
  };
}

/** Asks what becomes of replaced values. --yes is no answer to that. @throws ClientError, CommandError */
export async function askAboutValues(
  { terminal }: Invocation,
  choices: RollbackChoices,
  replaced: readonly string[],
): Promise<RollbackChoices> {
  if (!terminal.input.isTerminal) throw new ClientError(unansweredText(replaced));
  printNotes(terminal, [replacedText(replaced)]);
  terminal.writeError("Keep the newer values, or restore the earlier ones? [keep/restore] ");
  const { value } = await terminal.input.bytes()[Symbol.asyncIterator]().next();
  const answer = String(value).trim();
  if (!/^(k|keep|r|restore)$/i.test(answer)) throw new CommandError(DECLINED);
  return { ...choices, keepsValues: /^k/i.test(answer) };
}
