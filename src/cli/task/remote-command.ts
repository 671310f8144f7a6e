/** What `tsctl exec` and `tsctl run` share: the flags of a command, and its connection with this terminal. */
import type { Command } from "commander";
import type { ExecBegin, ExecInput, ExecOutput } from "../../api/generated/tswarm/v1/access.js";
import { type Exchange, RpcError } from "../../operations/connection.js";
import { repeated } from "../command-maker.js";
import { CommandError, ExitCode, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import type { Terminal } from "../terminal.js";
import { parseEnv } from "../values/pair.js";
import { parseDirectory, parseUser } from "../values/text.js";

type Call = Exchange<ExecInput, ExecOutput>;

/** How the command is connected with this terminal. */
interface StdioMode {
  /** Whether the command has a terminal of its own, which this one shows. */
  readonly isTerminal: boolean;
  readonly hasInput: boolean;
}

export type RemoteCommand = Omit<ExecBegin, "taskId">;

export function addCommandFlags(command: Command): Command {
  return command
    .passThroughOptions()
    .option("-i, --interactive", "Forward terminal input even without a TTY")
    .option("-t, --tty", "Allocate a pseudo-TTY (default when input and output are terminals)")
    .option("-T, --no-tty", "Do not allocate a pseudo-TTY")
    .option(
      "-e, --env <name=value>",
      "Set an environment variable; NAME alone copies it from tsctl's environment (repeatable)",
      repeated,
    )
    .option("-u, --user <user>", "Username or UID (format: USER[:GROUP]; default: the task's)")
    .option("-w, --workdir <dir>", "Working directory (default: the task's)");
}

/**
 * Reads the flags, and the arguments after the first.
 * @param usage the form of the command line; undefined where the command is optional
 * @throws UsageError
 */
export function readCommand({ args, flags: given, terminal }: Invocation, usage: string | undefined): RemoteCommand {
  const flags = new FlagReader(given);
  const command = args.slice(args[1] === "--" ? 2 : 1);
  if (command.length === 0 && usage) throw new UsageError(`no command specified; use ${usage}`);
  const stdio = readStdioMode(flags, terminal);
  return {
    command,
    env: parseEnv(flags.texts("--env"), "--env", terminal.env),
    dir: flags.value("--workdir", parseDirectory) ?? "",
    user: flags.value("--user", parseUser) ?? "",
    stdin: stdio.hasInput,
    terminal: stdio.isTerminal ? sizeOf(terminal) : undefined,
  };
}

/** Reads how to connect the command. @throws UsageError */
export function readStdioMode(
  flags: FlagReader,
  { input, isOutputScreen }: Pick<Terminal, "input" | "isOutputScreen">,
): StdioMode {
  const isBoth = input.isTerminal && isOutputScreen;
  const isTerminal = flags.isSet("--tty") || (isBoth && !flags.isFalse("--tty"));
  const isInteractive = flags.isSet("--interactive");
  if (flags.isSet("--tty") && isInteractive && !input.isTerminal)
    throw new UsageError("-t: standard input is not a TTY; omit -t to forward piped input");
  // Keys may be meant for another program, as in `tsctl exec web.1 cat log | less`; input from a pipe is meant for this one.
  return { isTerminal, hasInput: isInteractive || isBoth || !(input.isTerminal || isTerminal) };
}

/** Starts the command, and connects it with the terminal until it ends. @returns its exit status */
export async function followCommand(call: Call, nodeId: string, begin: ExecBegin, terminal: Terminal): Promise<number> {
  const attachment = new Attachment(call, terminal, {
    isTerminal: begin.terminal !== undefined,
    hasInput: begin.stdin,
  });
  try {
    await call.send({ nodeId, part: { $case: "begin", value: begin } });
    for await (const { part } of call.responses) {
      if (part?.$case === "started") attachment.begin();
      else if (part?.$case === "stdout") await terminal.pass(part.value, "output");
      else if (part?.$case === "stderr") await terminal.pass(part.value, "error");
      else if (part?.$case === "exitStatus") return part.value;
    }
    throw new CommandError("the connection closed before the command exited");
  } catch (error) {
    if (attachment.isAborted) return ExitCode.interrupted;
    if (!attachment.isStarted || !(error instanceof RpcError)) throw error;
    throw new CommandError(`the command was aborted: ${error.message}`);
  } finally {
    attachment.end();
    call.close();
  }
}

/** Passes typed or piped input, and the size of the screen, to the command from its start on. */
class Attachment {
  isStarted = false;
  /** Whether the command was interrupted by a second Ctrl-C, or by a first one that could not be passed on. */
  isAborted = false;
  #isInterrupted = false;
  readonly #cleanups: (() => void)[] = [];

  constructor(
    private readonly call: Call,
    private readonly terminal: Terminal,
    private readonly stdio: StdioMode,
  ) {}

  begin(): void {
    const { terminal, stdio } = this;
    this.isStarted = true;
    if (stdio.isTerminal) {
      const resized = () => this.#send({ $case: "size", value: sizeOf(terminal) });
      this.#cleanups.push(terminal.onResize(resized));
      // The size may have changed since the command was requested.
      resized();
      if (stdio.hasInput) this.#cleanups.push(terminal.input.raw());
    }
    this.#cleanups.push(terminal.onInterrupt(() => this.#interrupted()));
    if (stdio.hasInput) void this.#passInput();
  }

  /** Restores the terminal. */
  end(): void {
    for (const end of this.#cleanups.splice(0)) end();
  }

  #interrupted(): void {
    // Input that the command has not read yet would delay the signal.
    this.isAborted = this.#isInterrupted || this.call.isBlocked;
    this.#isInterrupted = true;
    if (this.isAborted) this.call.close();
    else this.#send({ $case: "signal", value: "SIGINT" });
  }

  async #passInput(): Promise<void> {
    try {
      for await (const value of this.terminal.input.bytes()) {
        await this.call.send({ nodeId: "", part: { $case: "data", value } });
      }
    } finally {
      this.#send({ $case: "dataEnd", value: {} });
    }
  }

  #send(part: ExecInput["part"]): void {
    void this.call.send({ nodeId: "", part });
  }
}

function sizeOf(terminal: Terminal) {
  return { rows: terminal.rows(), columns: terminal.columns() };
}
