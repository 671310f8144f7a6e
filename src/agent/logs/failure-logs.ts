/** Keeps the last lines of failed tasks in a file each, which outlives the task, its container and the agent. */
import { mkdir, readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { FailureLog, FailureLogsService } from "../../api/generated/tswarm/v1/failure_logs.js";
import { timestampMs } from "../../api/time.js";
import { attempt } from "../../async/attempt.js";
import { within } from "../../async/timeout.js";
import type { Log } from "../../log/log.js";
import { hasCrashed, namedFailure } from "../../model/failure-series.js";
import { isNotice } from "../../model/logs/log-protocol.js";
import { type CallHandler, unaryHandler } from "../calls/call-handler.js";
import type { TaskLogs } from "../runtime/task-logs.js";
import { replaceStateFile } from "../state-file.js";
import { type KeptFailure, surplusFailures } from "./failure-retention.js";
import { lastMessages } from "./last-messages.js";

/** The folder in the state folder. */
export const FAILURE_LOGS_FOLDER = "failure-logs";

export interface FailureLogsOptions {
  readonly stateDir: string;
  readonly tasks: () => readonly Task[];
  readonly logsOf: (task: Task) => TaskLogs;
  /** Asks the leader which of these services do not exist. @throws Error when it does not answer */
  readonly findRemoved: (serviceIds: readonly string[]) => Promise<readonly string[]>;
  readonly log: Log;
}

const MAX_LINES = 30;
const MAX_LINE_BYTES = 1000;
/** How long the removal of a task waits for its lines. */
const READ_TIMEOUT_MS = 10_000;
const SWEEP_INTERVAL_MS = 2000;
/** How often the leader is asked about the same services. */
const ASK_INTERVAL_MS = 30_000;

export class FailureLogs {
  readonly handler: CallHandler = unaryHandler(FailureLogsService.get, async ({ serviceId, taskId }) => ({
    log: await this.get(serviceId, taskId),
  }));
  readonly #options: FailureLogsOptions;
  readonly #folder: string;
  readonly #kept = new Map<string, KeptFailure>();
  readonly #saving = new Map<string, Promise<void>>();
  #asked = { ids: "", atMs: 0 };
  /** Set only while something is kept. */
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;

  constructor(options: FailureLogsOptions) {
    this.#options = options;
    this.#folder = join(options.stateDir, FAILURE_LOGS_FOLDER);
  }

  /** Finds the files of earlier agents, and removes those that are damaged. */
  async start(): Promise<void> {
    for (const name of await readdir(this.#folder).catch(() => [])) {
      const found = await this.#read(name);
      if (found?.taskId === name) this.#add(found);
      else await this.#delete(name);
    }
  }

  /** Saves the failures that the last agent has recorded, but had no time to save. */
  catchUp(): void {
    const newestMs = Math.max(0, ...[...this.#kept.values()].map(({ time }) => timestampMs(time)));
    for (const task of this.#options.tasks()) if (timestampMs(task.status?.timestamp) > newestMs) this.note(task);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    clearTimeout(this.#timer);
    await Promise.all(this.#saving.values());
  }

  /** Must be called when a task's status has changed. */
  note(task: Task): void {
    const { id } = task;
    if (!hasCrashed(task) || task.serviceId === "" || this.#kept.has(id) || this.#saving.has(id)) return;
    const saved = this.#save(task)
      .catch((error: Error) => this.#options.log(`cannot keep the log of task ${id}: ${error.message}`, "warning"))
      .finally(() => this.#saving.delete(id));
    this.#saving.set(id, saved);
  }

  /** Resolves when a task's own log is no longer needed; undefined if it is not being read. */
  saving(taskId: string): Promise<void> | undefined {
    return this.#saving.get(taskId);
  }

  async get(serviceId: string, taskId: string): Promise<FailureLog | undefined> {
    await this.#saving.get(taskId);
    return this.#kept.get(taskId)?.serviceId === serviceId ? this.#read(taskId) : undefined;
  }

  async #save(task: Task): Promise<void> {
    const messages = await within(READ_TIMEOUT_MS, lastMessages(this.#options.logsOf(task), task, MAX_LINES));
    if (!messages) throw new Error(`it was not read within ${READ_TIMEOUT_MS / 1000} s`);
    const output = messages.filter((message) => !isNotice(message));
    // The log is gone, or its driver cannot be read.
    if (output.length === 0 && messages.length > 0) return;
    const failure: FailureLog = {
      taskId: task.id,
      serviceId: task.serviceId,
      slot: task.slot,
      time: task.status?.timestamp,
      exitCode: task.status?.runtimeStatus?.value.exitCode ?? 0,
      lines: output.slice(-MAX_LINES).map(({ data }) => lineOf(data)),
      firstTaskId: namedFailure(task)?.taskId ?? "",
    };
    await mkdir(this.#folder, { recursive: true, mode: 0o700 });
    await replaceStateFile(join(this.#folder, task.id), FailureLog.encode(failure).finish());
    this.#add(failure);
    await this.#trim();
  }

  #add({ lines: _, ...failure }: FailureLog): void {
    this.#kept.set(failure.taskId, failure);
    this.#sweepLater();
  }

  #sweepLater(): void {
    if (this.#isStopped || this.#kept.size === 0) return;
    this.#timer ??= setTimeout(async () => {
      await this.#trim();
      await this.#dropRemoved();
      this.#timer = undefined;
      this.#sweepLater();
    }, SWEEP_INTERVAL_MS).unref();
  }

  async #trim(): Promise<void> {
    for (const { taskId } of surplusFailures([...this.#kept.values()], Date.now())) await this.#delete(taskId);
  }

  /** A service without a task on this node may have been removed, or may go on failing on another node. */
  async #dropRemoved(): Promise<void> {
    const present = new Set(this.#options.tasks().map(({ serviceId }) => serviceId));
    const kept = [...this.#kept.values()];
    const absent = [...new Set(kept.map(({ serviceId }) => serviceId))].filter((id) => !present.has(id));
    const question = { ids: absent.join(), atMs: performance.now() };
    if (question.ids === this.#asked.ids && question.atMs - this.#asked.atMs < ASK_INTERVAL_MS) return;
    this.#asked = question;
    // Without an answer, the logs stay until the next question, or until they are too old.
    const removed = absent.length > 0 ? await this.#options.findRemoved(absent).catch((): string[] => []) : [];
    for (const { serviceId, taskId } of kept) if (removed.includes(serviceId)) await this.#delete(taskId);
  }

  async #read(name: string): Promise<FailureLog | undefined> {
    const bytes = await readFile(join(this.#folder, name)).catch(() => undefined);
    return bytes && attempt(() => FailureLog.decode(bytes));
  }

  async #delete(name: string): Promise<void> {
    this.#kept.delete(name);
    await rm(join(this.#folder, name), { force: true }).catch((error: Error) =>
      this.#options.log(`cannot delete the kept log of task ${name}: ${error.message}`, "warning"),
    );
  }
}

function lineOf(data: Buffer): string {
  // A byte that is not UTF-8 becomes three, so the text is measured.
  const bytes = Buffer.from(data.toString("utf8", 0, 2 * MAX_LINE_BYTES).trimEnd());
  return bytes.length > MAX_LINE_BYTES ? `${bytes.toString("utf8", 0, MAX_LINE_BYTES)}…` : bytes.toString();
}
