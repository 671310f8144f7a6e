/** Writes the output of a command in a task to a file, so that restic never sees the output of one that fails. */
import { createWriteStream } from "node:fs";
import { statfs } from "node:fs/promises";
import { dirname } from "node:path";
import type { Readable } from "node:stream";
import { finished, pipeline } from "node:stream/promises";
import { abortable, within } from "../../async/timeout.js";
import type { TaskController } from "../runtime/contract.js";
import { readLines } from "../volumes/transfer/script-runner.js";
import { ErrorTail, planDump } from "./dump-command.js";

/** What a dump leaves free, because the node's volumes and a manager's log are usually on the same disk. */
const RESERVE_BYTES = 256 << 20;
const CHECK_EVERY_BYTES = 16 << 20;
/** How long the command may write nothing. It may be waiting for a lock of its database. */
const SILENCE_MINUTES = 30;
const END_TIMEOUT_MS = 15_000;

export interface DumpRequest {
  readonly task: TaskController;
  readonly command: readonly string[];
  readonly path: string;
  readonly onBytes: (bytes: number) => void;
  /** Called with one line for what the operator should know about a dump that may succeed. */
  readonly onWarning?: (line: string) => void;
}

/** @returns the size of the file @throws Error with one line, also when the command has written nothing */
export async function writeDump(request: DumpRequest, signal: AbortSignal): Promise<number> {
  const { task, path, onBytes, onWarning } = request;
  const silent = new AbortController();
  const silence = setTimeout(
    () => silent.abort(new Error(`the dump command has written nothing for ${SILENCE_MINUTES} minutes`)),
    SILENCE_MINUTES * 60_000,
  );
  const stopped = AbortSignal.any([signal, silent.signal]);
  let bytes = 0;
  async function* counted(parts: AsyncIterable<Buffer>) {
    let nextCheck = 0;
    for await (const part of parts) {
      if (bytes >= nextCheck) {
        nextCheck = bytes + CHECK_EVERY_BYTES;
        await checkSpace(dirname(path));
      }
      bytes += part.length;
      onBytes(bytes);
      silence.refresh();
      yield part;
    }
  }
  const succeeds = (probe: readonly string[]) => succeedsIn(task, probe, stopped);
  const save = (output: Readable) => pipeline(output, counted, createWriteStream(path, { mode: 0o644 }));
  try {
    const { command, warning } = await planDump(request.command, succeeds);
    if (warning !== undefined) onWarning?.(warning);
    const { status, errors } = await run(task, command, save, stopped);
    const said = errors === "" ? "" : `: ${errors}`;
    if (status !== 0) throw new Error(`the dump command exited with status ${status}${said}`);
    if (bytes === 0) throw new Error(`the dump command wrote nothing to its standard output${said}`);
    return bytes;
  } finally {
    clearTimeout(silence);
  }
}

export async function succeedsIn(
  task: TaskController,
  command: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  return (await run(task, command, (output) => finished(output.resume()), signal)).status === 0;
}

/** Runs a command in the task, and ends it if that fails. @returns its exit status, and the end of its error output in one line */
async function run(
  task: TaskController,
  command: readonly string[],
  read: (output: Readable) => Promise<void>,
  signal: AbortSignal,
): Promise<{ readonly status: number; readonly errors: string }> {
  if (!task.exec) throw new Error("cannot run the dump command, because this kind of task does not support exec");
  signal.throwIfAborted();
  const session = await task.exec({ command, env: [], dir: "", user: "", stdin: false });
  const errors = new ErrorTail();
  try {
    const ended = Promise.all([
      session.exit,
      read(session.stdout),
      readLines(session.stderr, (line) => errors.add(line)),
    ]);
    const [status] = await abortable(ended, signal);
    return { status, errors: errors.text };
  } finally {
    session.close();
    session.stdout.destroy();
    // An agent that is stopping must not exit before the command has ended.
    await within(
      END_TIMEOUT_MS,
      session.exit.catch(() => undefined),
    );
  }
}

async function checkSpace(folder: string): Promise<void> {
  const { bavail, bsize } = await statfs(folder);
  if (bavail * bsize >= RESERVE_BYTES) return;
  throw new Error(
    "this node has too little space for the dump; free space in the node's state directory, or compress the dump",
  );
}
