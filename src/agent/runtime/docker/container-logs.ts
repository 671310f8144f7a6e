/** Serves the logs of containers, which are read from the engine only while a client wants them. */
import { type LogMessage, LogStream } from "../../../api/generated/docker/swarmkit/v1/logbroker.js";
import { nanosOf } from "../../../api/time.js";
import type { MergeLane } from "../../../model/logs/ordered-merge.js";
import { ResumePoint } from "../../../model/logs/resume-point.js";
import type { EngineClient } from "../../engine/engine-client.js";
import type { EngineContainers } from "../../engine/engine-containers.js";
import { ignoreGone, isStatus, NO_ANSWER } from "../../engine/engine-error.js";
import type { ContainerDetails } from "../../engine/engine-types.js";
import { type LogRequest, type LogSource, type TaskLogs, taskNotice, unreadableNotice } from "../task-logs.js";
import { EngineLog, type LogPart } from "./engine-log.js";
import type { EngineLine } from "./log-frame-parser.js";

export class ContainerLogs implements TaskLogs {
  readonly #client: EngineClient;
  readonly #containers: EngineContainers;

  constructor(client: EngineClient, containers: EngineContainers) {
    this.#client = client;
    this.#containers = containers;
  }

  async poll(): Promise<void> {}

  knows(): boolean {
    return true;
  }

  open(request: LogRequest): readonly LogSource[] {
    return [new ContainerLogSource(request, this.#client, this.#containers)];
  }
}

/** How long to wait for the first lines of a followed log. It is short because the merge holds back all other sources meanwhile. */
const FIRST_LINES_MS = 250;
/** The timeout for a log that is not followed: an engine that has more lines to send does not pause for so long. */
const IDLE_TIMEOUT_MS = 60_000;
/** The delay before an interrupted log is requested again, which keeps a restarting engine from being polled in a tight loop. */
const RETRY_DELAY_MS = 1000;
/** By how much the two streams of a container may be out of order: a log that is read again is read from so long before its newest line. */
const OVERLAP_NANOS = 500_000_000n;

const NO_READABLE_LOG = "its log driver does not support reading; use --log-driver json-file, local or journald";
const STOPPED_SENDING = "the Docker Engine stopped sending it";
const LOG_IS_GONE = 'its log is gone, because its container was removed, for example by "docker system prune"';

/** The engine counts the newest lines from the end of the whole log. So for a part that ends earlier, this finds the time at which they begin. */
async function withTailBeforeEnd(client: EngineClient, part: LogPart): Promise<LogPart> {
  const { lines, untilNanos } = part;
  if (!lines || untilNanos === undefined) return part;
  const whole = { ...part, lines: undefined };
  const log = await EngineLog.open(client, whole, () => {});
  let times: readonly bigint[] = [];
  try {
    for (let read = log.read(); read.length > 0 || !log.hasEnded; read = log.read()) {
      times = [...times, ...read.map(({ timestamp }) => nanosOf(timestamp))].slice(-lines);
      if (read.length === 0 && !(await log.more(IDLE_TIMEOUT_MS))) throw new Error(STOPPED_SENDING);
    }
  } finally {
    log.close();
  }
  if (log.failure) throw log.failure;
  return { ...whole, sinceNanos: times.length < lines ? part.sinceNanos : times[0]! };
}

/** Both output streams of one container, in the order in which it wrote them. */
class ContainerLogSource implements LogSource {
  readonly #request: LogRequest;
  readonly #client: EngineClient;
  readonly #containers: EngineContainers;
  readonly #lane: MergeLane<LogMessage>;
  readonly #resumePoint = new ResumePoint();
  #log: EngineLog | undefined;
  #newestNanos = 0n;
  /** True when new lines have arrived since the log was last opened. */
  #hasNewLines = false;
  #hasBegun = false;
  /** True when the container had not been started at the time of the request: everything that it writes is new. */
  #isNew = false;
  /** True when the task had a container, which was removed before any of its log was read. */
  #isGone = false;
  #isOver = false;
  #isTaskOver = false;
  #retryTimer: NodeJS.Timeout | undefined;

  constructor(request: LogRequest, client: EngineClient, containers: EngineContainers) {
    this.#request = request;
    this.#client = client;
    this.#containers = containers;
    this.#lane = request.openLane();
  }

  get taskId(): string {
    return this.#request.task.id;
  }

  get isClosed(): boolean {
    return this.#lane.isClosed;
  }

  taskIsOver(): void {
    this.#isTaskOver = true;
  }

  takeLost(): number {
    return 0;
  }

  async fill(): Promise<void> {
    const lane = this.#lane;
    if (lane.isFilled || lane.isClosed) return;
    if (this.#isOver) return lane.close();
    try {
      this.#log ??= await this.#open();
      if (this.#log) await this.#fillFrom(this.#log);
      else if (this.#isGone) this.#end(taskNotice(this.#request.task, this.#request.nodeId, LOG_IS_GONE));
      // There is no container yet, or none any more.
      else if (this.#request.follow && !this.#isTaskOver) lane.rest();
      else lane.close();
    } catch (error) {
      if (this.#request.follow && isStatus(error, NO_ANSWER, 503)) this.#tryLater();
      // The container was removed after it was inspected, or is being removed.
      else if (isStatus(error, 404, 409)) lane.close();
      else this.#giveUp(isStatus(error, 501) ? NO_READABLE_LOG : (error as Error).message);
    }
  }

  async close(): Promise<void> {
    this.#isOver = true;
    clearTimeout(this.#retryTimer);
    this.#log?.close();
  }

  async #fillFrom(log: EngineLog): Promise<void> {
    const { follow } = this.#request;
    for (;;) {
      const lines = log.read();
      const messages = this.#messages(lines).filter((message) => this.#resumePoint.take(message));
      if (messages.length > 0) {
        this.#hasNewLines = true;
        this.#newestNanos = nanosOf(messages.at(-1)!.timestamp);
        return this.#lane.offer(messages);
      }
      if (lines.length > 0) continue;
      if (log.hasEnded) return this.#ended(log);
      if (follow && this.#hasBegun) return this.#lane.rest();
      const isMore = await log.more(follow ? FIRST_LINES_MS : IDLE_TIMEOUT_MS);
      if (!follow && !isMore) throw new Error(STOPPED_SENDING);
      this.#hasBegun = true;
    }
  }

  /**
   * Handles the end of the engine's answer, which may come before the end of the log: an engine that stops ends the logs of containers that
   * keep running, and it may leave out the rest of a log whose container ends while it is read. A followed log is then read again from
   * where it ended.
   */
  async #ended({ failure, isFollowed }: EngineLog): Promise<void> {
    this.#log = undefined;
    if (!this.#request.follow && failure) throw failure;
    if (!failure && !isFollowed) return this.#lane.close();
    this.#resumePoint.broke();
    if (!this.#hasNewLines) return this.#tryLater();
    this.#hasNewLines = false;
    await this.fill();
  }

  #tryLater(): void {
    this.#lane.rest();
    clearTimeout(this.#retryTimer);
    this.#retryTimer = setTimeout(this.#request.wake, RETRY_DELAY_MS);
  }

  /** Reports the reason once, and does not retry. */
  #giveUp(reason: string): void {
    const { nodeId, task } = this.#request;
    this.#end(unreadableNotice(task, nodeId, reason));
  }

  #end(notice: LogMessage): void {
    this.#isOver = true;
    this.#lane.offer([notice]);
  }

  /** Reads the state of the task's container. @returns undefined when there is none */
  async #container(): Promise<ContainerDetails | undefined> {
    const [id] = await this.#containers.of(this.taskId);
    if (id === undefined) return undefined;
    const found = await this.#containers.inspect(id).catch(ignoreGone);
    return found && this.#containers.runs.seenBy(this.taskId, found);
  }

  /** The times between which the container's log is this task's. Other tasks may have run in it before and after. */
  get #period(): { readonly sinceNanos: bigint; readonly untilNanos: bigint | undefined } {
    const { sinceMs = 0, untilMs } = this.#containers.runs.of(this.taskId) ?? {};
    const nanos = (ms: number): bigint => BigInt(Math.floor(ms)) * 1_000_000n;
    return { sinceNanos: nanos(sinceMs), untilNanos: untilMs === undefined ? undefined : nanos(untilMs) - 1n };
  }

  async #open(): Promise<EngineLog | undefined> {
    const container = await this.#container();
    const hasRun = Boolean(this.#request.task.status?.runtimeStatus?.value.containerId);
    this.#isGone = !container && hasRun && this.#newestNanos === 0n && !this.#hasBegun;
    // The log of a container that was never started ends at once, although more will follow.
    if (!container || container.State.Status === "created") {
      this.#isNew = true;
      return undefined;
    }
    const { streams, lines, sinceNanos, follow, wake } = this.#request;
    const period = this.#period;
    const readNanos = this.#newestNanos - OVERLAP_NANOS;
    const part = {
      containerId: container.Id,
      hasTerminal: container.Config.Tty,
      streams,
      lines: readNanos > 0n || this.#isNew ? undefined : lines,
      sinceNanos: [readNanos, sinceNanos, period.sinceNanos].reduce((a, b) => (a > b ? a : b)),
      untilNanos: period.untilNanos,
      follow: follow && container.State.Running && period.untilNanos === undefined,
    };
    return EngineLog.open(this.#client, await withTailBeforeEnd(this.#client, part), wake);
  }

  #messages(lines: readonly EngineLine[]): LogMessage[] {
    const { task, nodeId } = this.#request;
    const context = { serviceId: task.serviceId, nodeId, taskId: task.id };
    const { untilNanos } = this.#period;
    const own = untilNanos === undefined ? lines : lines.filter(({ timestamp }) => nanosOf(timestamp) <= untilNanos);
    return own.map(({ isError, timestamp, data }) => ({
      context,
      timestamp,
      stream: isError ? LogStream.LOG_STREAM_STDERR : LogStream.LOG_STREAM_STDOUT,
      data,
      attrs: [],
    }));
  }
}
