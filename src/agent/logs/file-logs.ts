/** Provides the logs of tasks whose output is in files, with one source for each output stream. */
import { type LogMessage, LogStream } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { timestampOfNanos } from "../../api/time.js";
import type { MergeLane } from "../../model/logs/ordered-merge.js";
import { type LogRequest, type LogSource, type TaskLogs, unreadableNotice } from "../runtime/task-logs.js";
import type { OutputFile } from "./output-file.js";
import { type OutputLine, OutputReader, type ReadFrom } from "./output-reader.js";
import type { OutputRecorder } from "./output-recorder.js";
import { splitTail } from "./tail-split.js";

export class FileLogs implements TaskLogs {
  readonly #outputs: OutputRecorder;

  constructor(outputs: OutputRecorder) {
    this.#outputs = outputs;
  }

  start(): Promise<void> {
    return this.#outputs.start();
  }

  stop(): Promise<void> {
    return this.#outputs.stop();
  }

  poll(): Promise<void> {
    return this.#outputs.resync();
  }

  knows(taskId: string): boolean {
    return this.#outputs.file(taskId, "stdout") !== undefined;
  }

  open({ task, nodeId, streams, lines, sinceNanos, follow, openLane, wake }: LogRequest): readonly LogSource[] {
    const fileOf = (stream: LogStream) =>
      this.#outputs.file(task.id, stream === LogStream.LOG_STREAM_STDERR ? "stderr" : "stdout");
    let split: Promise<readonly number[]> | undefined;
    return streams.map(
      (stream, at) =>
        new FileSource({
          task,
          nodeId,
          stream,
          file: () => fileOf(stream),
          lane: openLane(),
          from: async () => {
            if (lines !== undefined) split ??= splitTail(streams.map(fileOf), lines);
            return { lines: (await split)?.[at], sinceNanos };
          },
          follow,
          wake,
        }),
    );
  }
}

export interface FileSourceOptions {
  readonly task: Task;
  readonly nodeId: string;
  readonly stream: LogStream;
  /** Returns the output file; undefined while there is none. */
  readonly file: () => OutputFile | undefined;
  readonly lane: MergeLane<LogMessage>;
  readonly from: () => Promise<ReadFrom>;
  readonly follow: boolean;
  /** Called when the file has grown. */
  readonly wake: () => void;
}

/** Reads one output stream of one task from its file. */
class FileSource implements LogSource {
  readonly #options: FileSourceOptions;
  #reader: OutputReader | undefined;
  #unsubscribe: () => void = () => {};
  /** The offset to stop at when the reader does not follow: output that is written later is not waited for. */
  #untilOffset: number | undefined;
  /** Whether the task has ended; its last bytes may not have been noticed yet. */
  #isTaskOver = false;
  #hasFinalSize = false;

  constructor(options: FileSourceOptions) {
    this.#options = options;
  }

  get taskId(): string {
    return this.#options.task.id;
  }

  get isClosed(): boolean {
    return this.#options.lane.isClosed;
  }

  taskIsOver(): void {
    this.#isTaskOver = true;
  }

  async fill(): Promise<void> {
    const { lane, task, nodeId } = this.#options;
    if (lane.isFilled || lane.isClosed) return;
    try {
      await this.#fill();
    } catch (error) {
      lane.offer([unreadableNotice(task, nodeId, (error as Error).message)]);
      lane.close();
    }
  }

  async #fill(): Promise<void> {
    const { lane, follow } = this.#options;
    const reader = await this.#open();
    if (!reader) {
      if (!follow || this.#isTaskOver) lane.close();
      else lane.rest();
      return;
    }
    if (this.#isTaskOver && !this.#hasFinalSize) {
      this.#hasFinalSize = true;
      await reader.refresh();
    }
    while (reader.hasMore(this.#untilOffset)) {
      const lines = await reader.next(this.#untilOffset);
      if (lines.length > 0) return lane.offer(lines.map((line) => this.#message(line)));
    }
    if (follow && !this.#isTaskOver) return lane.rest();
    const rest = await reader.rest();
    if (rest) lane.offer([this.#message(rest)]);
    lane.close();
  }

  takeLost(): number {
    const lost = this.#reader?.lostBytes ?? 0;
    if (this.#reader) this.#reader.lostBytes = 0;
    return lost;
  }

  async close(): Promise<void> {
    this.#unsubscribe();
    const reader = this.#reader;
    this.#reader = undefined;
    await reader?.close();
  }

  async #open(): Promise<OutputReader | undefined> {
    if (this.#reader) return this.#reader;
    const { file, from, follow, wake } = this.#options;
    const output = file();
    this.#reader = output && (await OutputReader.open(output, await from()));
    if (!output || !this.#reader) return undefined;
    if (follow) this.#unsubscribe = output.onGrowth(wake);
    else this.#untilOffset = output.sizeBytes;
    return this.#reader;
  }

  #message({ data, nanos }: OutputLine): LogMessage {
    const { task, nodeId, stream } = this.#options;
    const context = { serviceId: task.serviceId, nodeId, taskId: task.id };
    return { context, timestamp: timestampOfNanos(nanos), stream, data, attrs: [] };
  }
}
