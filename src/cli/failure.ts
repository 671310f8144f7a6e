import { type Hint, type MessageParts, messageParts } from "../model/text/message-parts.js";
import { ClientError } from "../operations/failure.js";

/** The exit statuses of tsctl. */
export const ExitCode = { success: 0, failure: 1, usage: 2, drift: 3, interrupted: 130, terminated: 143 } as const;

/** The message of a command whose question was not answered with yes. */
export const DECLINED = "you did not confirm, so nothing was changed";

/** An expected error that ends the command, with a one-line message and an exit status. */
export class CommandError extends ClientError {
  override readonly name: string = "CommandError";
  constructor(
    message: string,
    readonly exitCode: number = ExitCode.failure,
  ) {
    super(message);
  }
}

/** An error with further lines: its cause, its effect and what to do. A line that begins with a space is quoted. */
export class DetailedError extends CommandError {
  override readonly name = "DetailedError";
  constructor(
    message: string,
    readonly details: readonly string[],
    readonly hints: readonly Hint[] = [],
  ) {
    super(message);
  }

  parts(): MessageParts {
    const { headline, details, hints } = messageParts(this.message);
    return { headline, details: [...details, ...this.details], hints: [...hints, ...this.hints] };
  }
}

/** An error in the command line itself, found before anything was sent. */
export class UsageError extends CommandError {
  override readonly name = "UsageError";
  constructor(message: string) {
    super(message, ExitCode.usage);
  }
}
