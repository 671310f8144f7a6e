/** Implements `tsctl cp SOURCE DESTINATION`. */
import { realpath, stat } from "node:fs/promises";
import { posix } from "node:path";
import { getSystemErrorMap } from "node:util";
import { TASK_ACCESS } from "../../api/access-services.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type CopyInput,
  type CopyOutput,
  TaskPath_Kind as Kind,
  TaskPath,
} from "../../api/generated/tswarm/v1/access.js";
import { Gatherer } from "../../async/gather.js";
import { abortable } from "../../async/timeout.js";
import { type Connection, type Exchange, hasStatus } from "../../operations/connection.js";
import { taskName } from "../../operations/objects.js";
import { Status } from "../../operations/rpc-status.js";
import { progressText } from "../backup-target/run-display.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, ExitCode, UsageError } from "../failure.js";
import type { Action, Invocation } from "../invocation.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { StepLines, tell } from "../volume/follow-operation.js";
import { extract } from "./copy/extract.js";
import { isPacked, listEntries, pack } from "./copy/pack.js";
import { type CopyPlan, planCopy } from "./copy/plan.js";
import { findAnyTask } from "./running.js";

/** An argument: a path of this machine, or with `task` one in a task. */
interface Place {
  readonly task?: string;
  readonly path: string;
}

/** What both directions work with. */
interface Copy {
  readonly invocation: Invocation;
  readonly connection: Connection;
  readonly task: Task;
  readonly source: TaskPath;
  readonly plan: CopyPlan;
  readonly signal: AbortSignal;
}

const PROGRESS_EVERY_MS = 500;

const copyFiles: Action = async (invocation) => {
  const { args, terminal } = invocation;
  const [from, to] = parsePlaces(args[0] ?? "", args[1] ?? "");
  const connection = await invocation.connect();
  const argument = from.task ?? to.task ?? "";
  const task = await findAnyTask(connection, argument, terminal.writeError);
  const shown = (place: Place, path = place.path) => (place.task ? `${taskName(task)}:${path}` : path);
  const find = async (place: Place, path = place.path) => {
    const request = { nodeId: task.nodeId, taskId: task.id, path };
    const found = await (place.task ? connection.call(TASK_ACCESS.findPath, request) : findLocal(path));
    return { ...found, path, shown: shown(place, path) };
  };
  const interrupt = new AbortController();
  let restore = () => {};
  try {
    const [source, destination] = await Promise.all([find(from), find(to)]);
    const plan = planCopy(source, destination);
    if (destination.kind === Kind.MISSING && (await find(to, plan.folder)).kind !== Kind.FOLDER) {
      throw new CommandError(`no such folder: ${shown(to, plan.folder)}`);
    }
    // A reader of the progress that goes away must not end the command with status 0.
    terminal.outlastHangUp?.();
    restore = terminal.onInterrupt(() => interrupt.abort());
    const skipped = await (to.task ? upload : download)({
      invocation,
      connection,
      task,
      source,
      plan,
      signal: interrupt.signal,
    });
    printWarnings(
      terminal,
      skipped.map((name) => `${visible(name)} is neither a file nor a folder, and was left out`),
    );
    tell(invocation, `Copied ${source.shown} to ${shown(to, posix.join(plan.folder, plan.name))}`);
    return undefined;
  } catch (error) {
    if (interrupt.signal.aborted) throw new CommandError("interrupted: the copy is incomplete", ExitCode.interrupted);
    const { errno, path = to.path, syscall } = error as NodeJS.ErrnoException;
    if (syscall && errno) throw new CommandError(`${visible(path)}: ${getSystemErrorMap().get(errno)?.[1]}`);
    if (hasStatus(error, Status.UNAVAILABLE)) {
      throw new CommandError(`the copy of ${shown(from)} has not finished: ${error.message}`);
    }
    throw error;
  } finally {
    restore();
  }
};

export const CP_COMMAND: CommandDefinition = {
  configure(command) {
    command.option("-q, --quiet", "Suppress progress output");
  },
  helpText: `
Either SOURCE or DESTINATION is TASK:PATH, where TASK is an ID, SERVICE.SLOT, or a SERVICE, which stands for any of its running tasks. If DESTINATION is a folder, SOURCE is copied into it. Otherwise DESTINATION is the name of the copy. FOLDER/. stands for a folder's contents. The image needs no tar.

Examples:
  tsctl cp shop_web:/app/log .
  tsctl cp dump.sql shop_db.1:/tmp
  tsctl cp ./site/. shop_web.1:/www`,
  run: copyFiles,
};

/** As in Docker, a local path with a colon begins with a slash or a dot. @throws UsageError */
export function parsePlaces(source: string, destination: string): readonly [Place, Place] {
  const parse = (text: string): Place => {
    const [, task, path = text] = /^([^./:][^/:]*):(.*)$/s.exec(text) ?? [];
    if (path === "") throw new UsageError(`no path in ${JSON.stringify(text)}; use PATH or TASK:PATH`);
    if (text === "-")
      throw new UsageError(
        'cp does not accept - for standard input or output; name a path, or pipe the data through "tsctl exec"',
      );
    return task ? { task, path } : { path };
  };
  const from = parse(source);
  const to = parse(destination);
  if (from.task && to.task)
    throw new UsageError(
      "cannot copy from one task to another; copy to this machine first, and from here to the other task; if you meant a local path that contains a colon, write it as ./PATH",
    );
  if (!from.task && !to.task)
    throw new UsageError("no task specified: write the source or the destination as TASK:PATH");
  return [from, to];
}

async function findLocal(path: string): Promise<TaskPath> {
  const found = await stat(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT") throw error;
  });
  if (!found) return TaskPath.create();
  const kind = found.isDirectory() ? Kind.FOLDER : found.isFile() ? Kind.FILE : Kind.SPECIAL;
  return { kind, realPath: await realpath(path), sizeBytes: found.size };
}

/** @returns what was left out */
async function download(copy: Copy): Promise<readonly string[]> {
  const { invocation, source, plan, signal } = copy;
  const call = await begin(copy, source.realPath, false);
  const cancel = () => call.close();
  signal.addEventListener("abort", cancel);
  async function* data() {
    for await (const { part } of call.responses) if (part) yield part.value;
  }
  const isFolder = source.kind === Kind.FOLDER;
  return extract(plan, isFolder, withProgress(invocation, data(), isFolder ? 0 : source.sizeBytes)).finally(cancel);
}

/** @returns what was left out */
async function upload(copy: Copy): Promise<readonly string[]> {
  const { invocation, source, plan, signal } = copy;
  const entries = await abortable(listEntries(source.realPath, plan.name), signal);
  const totalBytes = entries.reduce((sum, { stats }) => sum + (stats.isFile() ? stats.size : 0), 0);
  const call = await begin(copy, plan.folder, true);
  let isOver = false;
  const send = async () => {
    const input = new Gatherer((value) => call.send({ nodeId: "", part: { $case: "data", value } }));
    for await (const piece of withProgress(invocation, pack(entries), totalBytes)) {
      if (isOver) return;
      await input.add(piece);
    }
    await input.flush();
    await call.send({ nodeId: "", part: { $case: "dataEnd", value: {} } });
  };
  try {
    // The node answers only with its status.
    await abortable(Promise.all([call.responses[Symbol.asyncIterator]().next(), send()]), signal);
  } finally {
    isOver = true;
    call.close();
  }
  return entries.filter((entry) => !isPacked(entry)).map(({ path }) => path.toString());
}

async function begin(
  { connection, task }: Copy,
  path: string,
  toTask: boolean,
): Promise<Exchange<CopyInput, CopyOutput>> {
  const call = await connection.exchange(TASK_ACCESS.copy);
  await call.send({ nodeId: task.nodeId, part: { $case: "begin", value: { taskId: task.id, path, toTask } } });
  return call;
}

/** @param totalBytes 0 when it is not known */
async function* withProgress(
  { terminal, flags }: Invocation,
  parts: AsyncIterable<Buffer>,
  totalBytes: number,
): AsyncGenerator<Buffer> {
  const lines = flags.quiet === true ? undefined : new StepLines(terminal);
  const begunMs = terminal.now();
  let bytes = 0;
  let shownMs = begunMs;
  // An archive is larger than its files.
  const show = () =>
    lines?.show(0, `copying${progressText({ bytes: Math.min(bytes, totalBytes || bytes), totalBytes })}`);
  for await (const part of parts) {
    bytes += part.length;
    if (terminal.now() - shownMs >= PROGRESS_EVERY_MS) {
      shownMs = terminal.now();
      show();
    }
    yield part;
  }
  if (shownMs > begunMs) show();
}
