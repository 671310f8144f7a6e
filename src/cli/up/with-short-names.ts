/** Runs a command with the full names for the short ones that were typed. It is the one place that does so. */
import type { Command } from "commander";
import { hasStatus } from "../../operations/connection.js";
import { ClientError, NotFoundError, unlessFailed } from "../../operations/failure.js";
import { Status } from "../../operations/rpc-status.js";
import { changesCluster } from "../context/notice.js";
import { DetailedError, ExitCode } from "../failure.js";
import type { Action, Invocation } from "../invocation.js";
import { detailsText } from "../render/message.js";
import { lacksStack, needsFullNames, type TypedName, typedNames } from "./name-arguments.js";
import { ShortNames } from "./short-name.js";

export function withShortNames(command: Command, action: Action): Action {
  if (needsFullNames(command)) return withAdvice(command, action);
  return async (given) => {
    const names = new ShortNames(given);
    let invocation = lacksStack(command) ? { ...given, args: [await names.stack(changesCluster(command))] } : given;
    const typed = typedNames(command);
    const full = await Promise.all(typed.map(({ name, kinds }) => names.fullName(name, kinds)));
    for (const [at, one] of typed.entries()) invocation = one.replace(invocation, full[at]!);
    return action(invocation);
  };
}

/** Adds the full names where a command that takes no short ones has not found a name. */
function withAdvice(command: Command, action: Action): Action {
  return async (invocation) => {
    let status: number | undefined;
    try {
      status = await action(invocation);
    } catch (error) {
      const missing = typedNames(command).filter(({ name }) => isAboutMissing(error, name));
      const details = await adviceLines(missing, invocation);
      throw details.length > 0 ? new DetailedError((error as Error).message, details) : error;
    }
    const details = status === ExitCode.failure ? await adviceLines(typedNames(command), invocation) : [];
    if (details.length > 0) invocation.terminal.writeError(detailsText({ details, hints: [] }, invocation.terminal));
    return status;
  };
}

/** Whether an error says that nothing has this name. */
function isAboutMissing(error: unknown, name: string): boolean {
  if (!(error instanceof ClientError) || error instanceof DetailedError) return false;
  const isMissing =
    error instanceof NotFoundError || hasStatus(error, Status.NOT_FOUND) || error.message.startsWith("no such ");
  return isMissing && error.message.split(/[^\w.-]+/).includes(name);
}

async function adviceLines(typed: readonly TypedName[], invocation: Invocation): Promise<readonly string[]> {
  const names = new ShortNames(invocation, { isQuiet: true });
  const lines = await Promise.all(
    typed.map(async ({ name, kinds }) => {
      const full = (await unlessFailed(names.fullName(name, kinds))) ?? name;
      return full === name ? [] : [`In this project, the full name of ${name} is ${full}.`];
    }),
  );
  return lines.flat().length > 0
    ? [...lines.flat(), "Commands that remove or restore data accept only full names."]
    : [];
}
