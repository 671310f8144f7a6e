/** Runs a command in a task that exists only for it, for `tsctl run` and `tsctl exec --image`. */

import { OneOffAccessService, type OneOffProgress } from "../../api/generated/tswarm/v1/one_off.js";
import { within } from "../../async/timeout.js";
import { KILLED_STATUS } from "../../model/task-states.js";
import { type Connection, RpcError } from "../../operations/connection.js";
import { Status } from "../../operations/rpc-status.js";
import { CommandError } from "../failure.js";
import { printMessage } from "../render/message.js";
import type { Terminal } from "../terminal.js";
import { followCommand, type RemoteCommand } from "./remote-command.js";

/** How long to wait for the reason why a command was killed, which comes by way of the managers. */
const REASON_TIMEOUT_MS = 1500;

export interface OneOffKind {
  /** Makes the call that creates and holds the task. */
  hold(done: AbortSignal): AsyncIterable<OneOffProgress>;
  readonly noun: "task" | "toolbox";
  /** The beginning of the error when the task does not start. */
  readonly failure: string;
}

/** @returns the command's exit status @throws CommandError */
export async function runOneOff(
  connection: Connection,
  kind: OneOffKind,
  command: RemoteCommand,
  terminal: Terminal,
): Promise<number> {
  const done = new AbortController();
  const task = new HeldTask(kind.hold(done.signal), terminal);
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
    if (reason) printMessage(terminal, `the ${kind.noun} was stopped: ${reason}`);
    return status;
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    if (task.isAssigned && error.code === Status.UNAVAILABLE) {
      throw new CommandError(`the command was aborted: ${error.message}`);
    }
    const status = statusOfFailedStart(error);
    if (status === undefined) throw new CommandError(`${kind.failure}: ${error.message}`);
    printMessage(terminal, error.message);
    return status;
  } finally {
    done.abort();
  }
}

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
      for (const note of one.notes) printMessage(terminal, note);
      this.isAssigned = one.nodeId !== "";
      if (this.isAssigned) this.#onAssigned(one);
      if (one.stopReason !== "") this.#onStopped(one.stopReason);
    }
    throw new CommandError("the connection closed before the command exited");
  }
}

/** Returns the status that a shell has for a program that cannot be started; undefined for any other failure. */
function statusOfFailedStart({ refusal }: RpcError): number | undefined {
  const reason = refusal?.kind;
  return reason === "missing-command" ? 127 : reason === "unexecutable-command" ? 126 : undefined;
}
