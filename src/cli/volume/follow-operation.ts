/** What the commands have in common that follow a move, a backup or a restore. The leader runs these, so they go on without the command. */
import { type Connection, RpcError } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { patientConnection } from "../../operations/patient-connection.js";
import type { PollOptions } from "../../operations/poll.js";
import { Status } from "../../operations/rpc-status.js";
import { CommandError, ExitCode } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { Redraw } from "../render/redraw.js";
import { visible } from "../render/table.js";
import type { Terminal } from "../terminal.js";

/** How often a file or a pipe gets a line while a step goes on. */
const LOG_EVERY_MS = 10_000;

/** Writes a line of progress. @param isNeeded whether it is written in spite of --quiet */
export function tell({ terminal, flags }: Invocation, text: string, isNeeded = false): void {
  if (isNeeded || flags.quiet !== true) terminal.writeError(`${visible(text)}\n`);
}

/**
 * Runs the waits for an operation. They outlast an election, and end with --timeout or Ctrl-C.
 * @param outcome says what is known of the operation, for the error of a wait that ends early
 * @throws CommandError
 */
export async function followOperation<Result>(
  { terminal, settings }: Invocation,
  manager: Connection,
  outcome: () => string,
  wait: (connection: Connection, options: PollOptions) => Promise<Result>,
): Promise<Result> {
  const interrupt = new AbortController();
  const endListening = terminal.onInterrupt(() => interrupt.abort());
  const options: PollOptions = { now: terminal.now, signal: interrupt.signal, waitTimeoutMs: settings.waitTimeoutMs };
  try {
    return await wait(patientConnection(manager, options), options);
  } catch (error) {
    if (interrupt.signal.aborted) throw new CommandError(`stopped waiting: ${outcome()}`, ExitCode.interrupted);
    if (error instanceof RpcError && error.code === Status.NOT_FOUND) {
      throw new CommandError(
        `the result of the operation is unknown, because the manager has lost track of it (${error.message}); the manager's last report was that ${outcome()}`,
      );
    }
    throw error instanceof ClientError ? new CommandError(`${error.message}; ${outcome()}`) : error;
  } finally {
    endListening();
  }
}

/** Gives each step a line, which a screen redraws while the step lasts. */
export class StepLines {
  readonly #terminal: Terminal;
  #step: string | number | undefined;
  #screen: Redraw | undefined;
  #loggedAtMs = Number.NEGATIVE_INFINITY;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  show(step: string | number, text: string): void {
    const terminal = this.#terminal;
    if (this.#step !== step) {
      this.#step = step;
      this.#screen = terminal.isScreen ? new Redraw(terminal) : undefined;
      this.#loggedAtMs = Number.NEGATIVE_INFINITY;
    }
    const line = visible(`  ${text}`);
    if (this.#screen) this.#screen.draw([line]);
    else if (terminal.now() - this.#loggedAtMs >= LOG_EVERY_MS) {
      terminal.writeError(`${line}\n`);
      this.#loggedAtMs = terminal.now();
    }
  }
}
