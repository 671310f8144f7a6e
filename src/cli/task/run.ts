/** Implements `tsctl run SERVICE COMMAND…`. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { OneOffAccessService, type OneOffProgress, OneOffTasksService } from "../../api/generated/tswarm/v1/one_off.js";
import { within } from "../../async/timeout.js";
import { type Connection, RpcError } from "../../client/connection.js";
import { NotFoundError } from "../../client/failure.js";
import { findService, serviceName } from "../../client/objects.js";
import { Status } from "../../client/rpc/status.js";
import { readReport } from "../../model/status/task-report.js";
import { KILLED_STATUS } from "../../model/task-states.js";
import { splitWords } from "../../model/text/split-words.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { visible } from "../render/table.js";
import type { Terminal } from "../terminal.js";
import { fullName } from "../up/short-name.js";
import { addCommandFlags, followCommand, readCommand } from "./remote-command.js";

/** How long to wait for the reason why a command was killed, which comes by way of the managers. */
const REASON_TIMEOUT_MS = 1500;
/** Users of `docker run` name an image in place of a service. */
const FOR_IMAGES = 'to run an image, use "tsctl service create --name NAME --image IMAGE"';

const runOneOff: Action = async (invocation) => {
  const { args, terminal } = invocation;
  const given = readCommand(invocation, `tsctl run SERVICE -- COMMAND [ARG…]; ${FOR_IMAGES}`);
  if (given.command[0]!.startsWith("-") && args[1] !== "--") {
    throw new UsageError(`${given.command[0]}: put flags before SERVICE, and -- before a command that begins with -`);
  }
  const entrypoint = new FlagReader(invocation.flags).value("--entrypoint", parseEntrypoint);
  const command = { ...given, command: [...(entrypoint ?? []), ...given.command] };
  const connection = await invocation.connect();
  const service = await findRunnable(connection, await fullName(invocation, args[0] ?? ""));
  const done = new AbortController();
  const request = { serviceId: service.id, skipsEntrypoint: entrypoint !== undefined };
  const task = new HeldTask(connection.stream(OneOffTasksService.hold, request, done.signal), terminal);
  try {
    const { taskId, nodeId } = await Promise.race([task.assigned, task.failed]);
    const call = await connection.exchange(OneOffAccessService.attach);
    const exit = followCommand(call, nodeId, { ...command, taskId }, terminal);
    const status = await Promise.race([exit, task.failed]).finally(async () => {
      call.close();
      // The terminal is restored before anything else is written.
      await exit.catch(() => {});
    });
    const reason = await within(status === KILLED_STATUS ? REASON_TIMEOUT_MS : 0, task.stopped);
    if (reason) terminal.writeError(`tsctl: the task was stopped: ${visible(reason)}\n`);
    return status;
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    if (task.isAssigned && error.code === Status.UNAVAILABLE) {
      throw new CommandError(`the command was aborted: ${error.message}`);
    }
    const isOlder = error.code === Status.UNIMPLEMENTED && error.message.includes("OneOffTasks");
    const reason = isOlder ? "a manager runs an older tswarm without one-off tasks: upgrade it" : error.message;
    const status = statusOfFailedStart(reason);
    if (status === undefined) throw new CommandError(`cannot run a task of ${serviceName(service)}: ${reason}`);
    terminal.writeError(`tsctl: ${visible(reason)}\n`);
    return status;
  } finally {
    done.abort();
  }
};

/** Defines `tsctl run` and its flags. */
export const RUN_COMMAND: CommandDefinition = {
  configure(command) {
    addCommandFlags(command)
      .option("--entrypoint <command>", 'Override the entrypoint; "" for none')
      .option("--rm", "Remove the task afterwards, which is always done");
  },
  helpText: `
The task has the service's image, variables, secrets, configs and networks, and COMMAND is passed to its entrypoint. It gets no traffic, named volumes are read-only, and it is removed when the command or tsctl ends. Flags must come before SERVICE.

The exit status is that of the command: 126 if it cannot be executed, 127 if it is not found, 128+N if signal N killed it.

Examples:
  tsctl run shop_web -- bin/rails console
  tsctl run -e DRY_RUN=1 shop_web -- ./manage.py send_invoices
  tsctl run --entrypoint "" shop_web -- sh`,
  run: runOneOff,
};

/** Follows what the leader says of a one-off task, and prints its notes. */
class HeldTask {
  isAssigned = false;
  /** Resolves when the task has a node. */
  readonly assigned: Promise<OneOffProgress>;
  /** Resolves with the reason when something other than the command has ended the task. */
  readonly stopped: Promise<string>;
  /** Rejects when the task cannot start, or is held no longer. */
  readonly failed: Promise<never>;
  #onAssigned: (progress: OneOffProgress) => void = () => {};
  #onStopped: (reason: string) => void = () => {};

  constructor(progress: AsyncIterable<OneOffProgress>, terminal: Terminal) {
    this.assigned = new Promise((resolve) => {
      this.#onAssigned = resolve;
    });
    this.stopped = new Promise((resolve) => {
      this.#onStopped = resolve;
    });
    this.failed = this.#follow(progress, terminal);
  }

  async #follow(progress: AsyncIterable<OneOffProgress>, terminal: Terminal): Promise<never> {
    for await (const one of progress) {
      for (const note of one.notes) terminal.writeError(`tsctl: ${visible(note)}\n`);
      this.isAssigned = one.nodeId !== "";
      if (this.isAssigned) this.#onAssigned(one);
      if (one.stopReason !== "") this.#onStopped(one.stopReason);
    }
    throw new CommandError("the connection closed before the command exited");
  }
}

async function findRunnable(connection: Connection, name: string): Promise<Service> {
  try {
    return await findService(connection, name);
  } catch (error) {
    if (!(error instanceof NotFoundError)) throw error;
    throw new CommandError(`${error.message}; ${FOR_IMAGES}`);
  }
}

function parseEntrypoint(text: string, flag: string): readonly string[] {
  const words = splitWords(text);
  if (!words) throw new UsageError(`${flag}: the command has an unterminated quote or a trailing backslash`);
  return words;
}

/** Returns the status that a shell has for a program that cannot be started; undefined for any other failure. */
function statusOfFailedStart(err: string): number | undefined {
  const reason = readReport({ err }).failure?.reason;
  return reason === "missing-command" ? 127 : reason === "unexecutable-command" ? 126 : undefined;
}
