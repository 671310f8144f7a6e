/** Runs a command with the full names for the short ones that were typed. It is the one place that does so. */
import type { Command } from "commander";
import { UnreachableError } from "../../operations/connection.js";
import { ClientError, unlessFailed } from "../../operations/failure.js";
import { changesCluster } from "../context/notice.js";
import { CommandError, DetailedError, ExitCode } from "../failure.js";
import type { Action, Invocation } from "../invocation.js";
import { detailsText } from "../render/message.js";
import { lacksStack, needsFullNames, typedNames } from "./name-arguments.js";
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

/** Adds the full names to the failure of a command that takes no short ones. */
function withAdvice(command: Command, action: Action): Action {
  return async (invocation) => {
    let status: number | undefined;
    try {
      status = await action(invocation);
    } catch (error) {
      const details = mayBeAboutName(error) ? await adviceLines(command, invocation) : [];
      throw details.length > 0 ? new DetailedError((error as Error).message, details) : error;
    }
    const details = status === ExitCode.failure ? await adviceLines(command, invocation) : [];
    if (details.length > 0) invocation.terminal.writeError(detailsText({ details, hints: [] }, invocation.terminal));
    return status;
  };
}

function mayBeAboutName(error: unknown): boolean {
  if (error instanceof UnreachableError || error instanceof DetailedError) return false;
  return error instanceof CommandError ? error.exitCode === ExitCode.failure : error instanceof ClientError;
}

async function adviceLines(command: Command, invocation: Invocation): Promise<readonly string[]> {
  const names = new ShortNames(invocation, { isQuiet: true });
  const lines = await Promise.all(
    typedNames(command).map(async ({ name, kinds }) => {
      const full = (await unlessFailed(names.fullName(name, kinds))) ?? name;
      return full === name ? [] : [`In this project, the full name of ${name} is ${full}.`];
    }),
  );
  return lines.flat().length > 0
    ? ["Also check the name: commands that remove or restore data accept only full names.", ...lines.flat()]
    : [];
}
