/** Runs a command in a task of this node for a remote caller. */
import type { Readable, Writable } from "node:stream";
import type { ExecInput, ExecOutput } from "../../api/generated/tswarm/v1/access.js";
import { invalidArgument, unimplemented } from "../../rpc/status-error.js";
import type { CallStream } from "../calls/call-handler.js";
import type { ExecSession, TaskController } from "../runtime/contract.js";

/** Serves one exec call. @param taskOf finds the task. @throws StatusError when there is no such task */
export async function serveExec(
  { requests, send, over }: CallStream<ExecInput, ExecOutput>,
  taskOf: (taskId: string) => Pick<TaskController, "exec">,
): Promise<void> {
  const inputs = requests[Symbol.asyncIterator]();
  const first: IteratorResult<ExecInput, unknown> = await inputs.next();
  const begin = first.done || first.value.part?.$case !== "begin" ? undefined : first.value.part.value;
  if (!begin) throw invalidArgument("the first message must specify the command");
  const { taskId, terminal, ...spec } = begin;
  const task = taskOf(taskId);
  if (!task.exec) throw unimplemented("this runtime does not support exec");
  const session = await task.exec({ ...spec, ...(terminal ? { terminal } : {}) });
  // When the command is cancelled, its exit status may never be awaited.
  session.exit.catch(() => undefined);
  const disconnected = new Promise<void>((resolve) => over.addEventListener("abort", () => resolve(), { once: true }));
  try {
    if (over.aborted) return;
    await send({ part: { $case: "started", value: {} } });
    // The input ends the call only when something is wrong with it.
    const inputFailed = new Promise<never>((_, reject) => feed(session, inputs).catch(reject));
    await Promise.race([passOutput(session, send), inputFailed, disconnected]);
  } finally {
    session.close();
  }
}

async function passOutput(session: ExecSession, send: (output: ExecOutput) => Promise<void>): Promise<void> {
  const pass = async (output: Readable, $case: "stdout" | "stderr") => {
    for await (const value of output as AsyncIterable<Buffer>) await send({ part: { $case, value } });
  };
  await Promise.all([pass(session.stdout, "stdout"), pass(session.stderr, "stderr")]);
  await send({ part: { $case: "exitStatus", value: await session.exit } });
}

async function feed(session: ExecSession, inputs: AsyncIterator<ExecInput>): Promise<void> {
  for (let next = await inputs.next(); !next.done; next = await inputs.next()) {
    const { part } = next.value;
    if (part?.$case === "data") await write(session.stdin, part.value);
    else if (part?.$case === "dataEnd") session.stdin.end();
    else if (part?.$case === "size") await session.resize(part.value);
    else if (part?.$case === "signal") await session.signal(part.value);
  }
}

/** Writes input. Resolves when more can be written, or when the command reads no more. */
async function write(stdin: Writable, data: Buffer): Promise<void> {
  if (stdin.destroyed || stdin.writableEnded) return;
  await new Promise<void>((resolve) => stdin.write(data, () => resolve()));
}
