/** Writes the output of a command in a task to a file, so that restic never sees the output of one that fails. */
import { createWriteStream } from "node:fs";
import { statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { pipeline } from "node:stream/promises";
import type { TaskController } from "../runtime/contract.js";
import { readLines } from "../volumes/transfer/script-runner.js";

/** What a dump leaves free, because the node's volumes and a manager's log are usually on the same disk. */
const RESERVE_BYTES = 256 << 20;
const CHECK_EVERY_BYTES = 16 << 20;
/** How long the command may write nothing. It may be waiting for a lock of its database. */
const SILENCE_MINUTES = 30;
const MAX_MESSAGE_LENGTH = 300;

export interface DumpRequest {
  readonly task: TaskController;
  readonly command: readonly string[];
  readonly path: string;
  readonly onBytes: (bytes: number) => void;
  /** Called with one line for what the operator should know about a dump that may succeed. */
  readonly onWarning?: (line: string) => void;
}

/** @returns the size of the file @throws Error with one line, also when the command has written nothing */
export async function writeDump({ task, command, path, onBytes }: DumpRequest, signal: AbortSignal): Promise<number> {
  if (!task.exec) throw new Error("the task's runtime cannot run a dump command");
  const session = await task.exec({ command, env: [], dir: "", user: "", stdin: false });
  let reject: (error: Error) => void;
  const stopped = new Promise<never>((_, onRejected) => {
    reject = onRejected;
  });
  const silence = setTimeout(
    () => reject(new Error(`the dump command has written nothing for ${SILENCE_MINUTES} minutes`)),
    SILENCE_MINUTES * 60_000,
  );
  const onAbort = () => reject(signal.reason);
  signal.addEventListener("abort", onAbort);
  if (signal.aborted) onAbort();
  let bytes = 0;
  let lastLine = "";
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
  try {
    const ended = Promise.all([
      session.exit,
      pipeline(session.stdout, counted, createWriteStream(path, { mode: 0o644 })),
      readLines(session.stderr, (line) => {
        lastLine = line.replace(/\p{Cc}/gu, " ").trim() || lastLine;
      }),
    ]);
    const [status] = await Promise.race([ended, stopped]);
    const said = lastLine === "" ? "" : `: ${lastLine.slice(0, MAX_MESSAGE_LENGTH)}`;
    if (status !== 0) throw new Error(`the dump command exited with status ${status}${said}`);
    if (bytes === 0) throw new Error(`the dump command wrote nothing to its standard output${said}`);
    return bytes;
  } finally {
    clearTimeout(silence);
    signal.removeEventListener("abort", onAbort);
    session.close();
    session.stdout.destroy();
  }
}

async function checkSpace(folder: string): Promise<void> {
  const { bavail, bsize } = await statfs(folder);
  if (bavail * bsize >= RESERVE_BYTES) return;
  throw new Error(
    "this node has too little space for the dump: free space in its state directory, or compress the dump",
  );
}
