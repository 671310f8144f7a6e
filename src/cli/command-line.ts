/** Runs one command line of tsctl: finds its command, performs it and reports errors. */

import { type Command, CommanderError } from "commander";
import { stackOf } from "../log/stack-trace.js";
import type { MessageParts } from "../model/text/message-parts.js";
import { ClientError } from "../operations/failure.js";
import type { Perform } from "./command-maker.js";
import { buildCommandTree, loadCommands } from "./command-tree.js";
import { changesCluster, contextNotice } from "./context/notice.js";
import {
  alternativeToCommand,
  alternativeToComposeFlag,
  alternativeToOption,
  answerToSubcommand,
  commandAt,
  translateDockerArguments,
} from "./docker-compatibility.js";
import { CommandError, DetailedError, ExitCode } from "./failure.js";
import type { Action } from "./invocation.js";
import { LocalConnections, sshSettings } from "./local-connections.js";
import { missingFlagMessage } from "./missing-flag.js";
import { printMessage } from "./render/message.js";
import { readSettings, type Settings } from "./settings.js";
import { pathOf } from "./short-help.js";
import type { Terminal } from "./terminal.js";
import { lacksStack, typedNames } from "./up/name-arguments.js";

/** Runs one command line, and never throws. @returns the exit status */
export async function runCommandLine(args: readonly string[], terminal: Terminal): Promise<number> {
  let exitCode: number = ExitCode.success;
  const act: Perform = async (command, action) => {
    exitCode = await perform(command, action, terminal, args);
  };
  const words = translateDockerArguments(args);
  let program: Command;
  try {
    program = buildCommandTree(act, await loadCommands(words));
  } catch (error) {
    return report(error, terminal);
  }
  let usageMessage: MessageParts | string | undefined;
  configure(program, terminal, (text, command) => {
    const rightForm = text.startsWith("too many arguments") ? missingFlagMessage(command, words) : undefined;
    // A simple mistake needs only one line.
    usageMessage = rightForm ?? { headline: text, details: [], hints: [] };
  });
  try {
    if (args.length === 0) program.outputHelp();
    else await program.parseAsync(words, { from: "user" });
    return exitCode;
  } catch (error) {
    const message = (await dockerHint(error, program, words)) ?? usageMessage;
    if (message) printMessage(terminal, message);
    return report(error, terminal);
  }
}

/** Returns what to type instead of a command or a flag that docker has and tsctl does not have; undefined for any other error. */
async function dockerHint(error: unknown, program: Command, args: readonly string[]): Promise<string | undefined> {
  if (!(error instanceof CommanderError)) return undefined;
  const [, what, word = ""] = /unknown (command|option) '([^']+)'/.exec(error.message) ?? [];
  // The flags of a command that tsctl does not have may fail before its name does, as in `rm -s`.
  const command = args[commandAt(args)] ?? "";
  const otherCommand = error.exitCode === 0 ? undefined : alternativeToCommand(command, args);
  if (otherCommand) return `unknown command ${command}; ${otherCommand}`;
  const otherSubcommand = error.exitCode === 0 ? undefined : answerToSubcommand(args);
  if (otherSubcommand || what !== "option") return otherSubcommand;
  const option = word.split("=", 1)[0]!;
  const instead = alternativeToOption(program, args, option);
  if (instead) return `${option}: use ${instead} to add to an existing service`;
  const isOfService = command === "service" || command === "svc";
  const rest = args.slice(commandAt(args) + 1);
  const reason = isOfService
    ? (await import("./service/refused-flags.js")).whyRefused(option, rest[commandAt(rest)] ?? "")
    : alternativeToComposeFlag(args, option);
  // Compose's --timeout 30 has been rewritten for the parser.
  return reason && `${option.replace(/^--stop-timeout$/, "--timeout")}: ${reason}`;
}

async function perform(
  command: Command,
  action: Action,
  terminal: Terminal,
  typed: readonly string[],
): Promise<number> {
  const settings = readSettings(command, terminal.env);
  const connections = new LocalConnections(
    settings,
    [],
    sshSettings(terminal, command.parent?.name() === "completion"),
  );
  let isTargetNamed = !changesCluster(command);
  const nameTarget = (): void => {
    if (settings.contextError) throw settings.contextError;
    const notice = isTargetNamed ? undefined : contextNotice(settings, terminal.env);
    isTargetNamed = true;
    if (notice) printMessage(terminal, notice);
  };
  // Without named hosts, an upgrade logs in to the managers of the context by itself.
  if (command.name() === "upgrade" && command.args.length === 0) nameTarget();
  let hasConnected = false;
  let learning: Promise<() => Promise<unknown>> | undefined;
  try {
    const result = await (await withNames(command, action))({
      terminal,
      settings,
      typed,
      args: command.args,
      flags: command.opts(),
      connect: () => {
        nameTarget();
        if (!hasConnected) learning = startLearning(connections, settings, terminal);
        hasConnected = true;
        return connections.manager();
      },
      connectNode: () => {
        nameTarget();
        return connections.node();
      },
      nodeInfo: () => connections.nodeInfo(),
    });
    // The output of "debug" describes only one manager, and is always up to date.
    const staleMs = command.parent?.name() === "debug" ? 0 : await connections.staleMs();
    if (staleMs > 0)
      throw (await import("./no-manager.js")).staleError(staleMs, terminal.now(), command.name() === "why");
    return result ?? ExitCode.success;
  } catch (error) {
    if (error instanceof ClientError)
      (await import("./several-reasons.js")).reportSeveralReasons(terminal, error, command.name() === "diff");
    if (hasConnected && error instanceof ClientError && !(error instanceof DetailedError)) {
      const { namesIn, withMistakeAdvice } = await import("./mistake-advice.js");
      error.message = await withMistakeAdvice(
        error.message,
        namesIn(() => connections.manager()),
      );
    }
    if (settings.socket.kind !== "tcp" || !settings.tls || !hasConnected) throw error;
    const { withRemoteAdvice } = await import("./context/remote-advice.js");
    throw withRemoteAdvice(error, settings, await connections.manager(), terminal.now());
  } finally {
    await (await learning)?.();
    connections.close();
  }
}

/** @returns the function that waits until the context has learned the managers; undefined if it learns none */
function startLearning(
  connections: LocalConnections,
  { context, learner }: Settings,
  { env }: Terminal,
): Promise<() => Promise<unknown>> | undefined {
  if (context === undefined || !learner) return undefined;
  return Promise.all([import("./context/learn.js"), connections.manager()]).then(([{ learnManagers }, connection]) =>
    learnManagers(connection, env, context, learner),
  );
}

/** Only a command line that may have a short name loads the code for them. */
async function withNames(command: Command, action: Action): Promise<Action> {
  if (!lacksStack(command) && typedNames(command).length === 0) return action;
  return (await import("./up/with-short-names.js")).withShortNames(command, action);
}

const PEM_AS_ARGUMENT = "an argument is the content of a PEM file; give the path of the file instead";

/** Sends commander's output to the terminal, and turns its errors into exceptions with one line. */
function configure(command: Command, terminal: Terminal, onUsageError: (text: string, command: Command) => void): void {
  command.exitOverride().configureOutput({
    writeOut: (text) => terminal.write(text),
    writeErr: (text) => terminal.writeError(text),
    getOutHelpWidth: () => terminal.outputColumns() ?? 0,
    getErrHelpWidth: () => (terminal.isScreen ? terminal.columns() : 0),
    outputError: (text) => {
      const line = text
        .trim()
        .replace(/^error: /, "")
        .replace(/\.$/, "")
        .replace(/\s*\n\s*/g, " ");
      const problem = line.startsWith("unknown option '-----BEGIN ") ? PEM_AS_ARGUMENT : line;
      onUsageError(`${problem}; see ${pathOf(command)} --help`, command);
    },
  });
  for (const child of command.commands) configure(child, terminal, onUsageError);
}

function report(error: unknown, terminal: Terminal): number {
  if (error instanceof CommanderError) return error.exitCode === 0 ? ExitCode.success : ExitCode.usage;
  if (error instanceof ClientError) {
    printMessage(terminal, error instanceof DetailedError ? error.parts() : error.message);
    return error instanceof CommandError ? error.exitCode : ExitCode.failure;
  }
  terminal.writeError(`tsctl: ${stackOf(error)}\n\n  This is a bug in tsctl. Please report it with this output.\n`);
  return ExitCode.failure;
}
