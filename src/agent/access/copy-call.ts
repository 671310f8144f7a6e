/** Copies files from and to a task of this node for a remote caller. */
import { posix } from "node:path";
import { Readable } from "node:stream";
import type { CopyInput, CopyOutput, TaskPath } from "../../api/generated/tswarm/v1/access.js";
import { Gatherer } from "../../async/gather.js";
import { abortable } from "../../async/timeout.js";
import { invalidArgument, unavailable, unimplemented } from "../../rpc/status-error.js";
import type { CallStream } from "../calls/call-handler.js";
import type { TaskArchives, TaskController } from "../runtime/contract.js";

/** Docker locks a container during a copy, so a caller that has fallen asleep must not keep one open. */
const STALL_MS = 60_000;

export async function findPath(task: TaskController, path: string): Promise<TaskPath> {
  return (await archivesOf(task)).find(absolute(path));
}

/** Serves one copy. @throws StatusError, TaskError */
export async function serveCopy(
  { requests, send, over }: CallStream<CopyInput, CopyOutput>,
  taskOf: (taskId: string) => TaskController,
): Promise<void> {
  const inputs = requests[Symbol.asyncIterator]();
  const first: IteratorResult<CopyInput, unknown> = await inputs.next();
  const begin = first.done || first.value.part?.$case !== "begin" ? undefined : first.value.part.value;
  if (!begin)
    throw invalidArgument(
      "cannot copy, because the client did not say which task and path to use; if the client is tsctl, report this as a bug",
    );
  const path = absolute(begin.path);
  const archives = await archivesOf(taskOf(begin.taskId));
  const end = new AbortController();
  const stall = setTimeout(() => end.abort(unavailable(`nothing was copied for ${STALL_MS / 1000} s`)), STALL_MS);
  const signal = AbortSignal.any([over, end.signal]);
  async function* received() {
    for (let next = await inputs.next(); !next.done; next = await inputs.next()) {
      const { part } = next.value;
      stall.refresh();
      if (part?.$case === "dataEnd") return;
      if (part?.$case === "data") yield part.value;
    }
    end.abort(invalidArgument("the archive is incomplete"));
  }
  const output = new Gatherer((value) => send({ part: { $case: "data", value } }));
  const sendData = (piece: Buffer) => {
    stall.refresh();
    return output.add(piece);
  };
  try {
    const work = begin.toTask
      ? archives.unpack(path, Readable.from(received(), { objectMode: false }), signal)
      : archives.pack(path, sendData, signal).then(() => output.flush());
    await abortable(work, signal);
  } finally {
    clearTimeout(stall);
    end.abort();
  }
}

function archivesOf(task: TaskController): Promise<TaskArchives> {
  if (!task.archives) throw unimplemented("this runtime does not support copying files");
  return task.archives();
}

/** As in Docker, a relative path begins at the root. */
function absolute(path: string): string {
  if (path.includes("\0")) throw invalidArgument("the path contains a NUL character");
  return posix.resolve("/", path);
}
