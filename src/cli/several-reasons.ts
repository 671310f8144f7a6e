/** Reports a refusal that has several reasons, which would read as details of the first if they shared a message. */
import { Refusal } from "../rollout/checks/refusal.js";
import { CommandError } from "./failure.js";
import { withPlainWords, withPortAdvice } from "./mistake-advice.js";
import { printMessage } from "./render/message.js";
import type { Terminal } from "./terminal.js";

/** Prints each reason as a message of its own. @throws CommandError with the closing line, if there are several */
export function reportSeveralReasons(terminal: Terminal, error: unknown, isDiff: boolean): void {
  if (!(error instanceof Refusal) || error.reasons.length < 2) return;
  for (const text of error.reasons) printMessage(terminal, withPortAdvice(withPlainWords(text)));
  const advice = error.advice ? `; ${error.advice}` : "";
  const outcome = isDiff ? "a deployment would be refused" : "nothing was changed";
  throw new CommandError(`${outcome}, because of the obstacles above${advice}`);
}
