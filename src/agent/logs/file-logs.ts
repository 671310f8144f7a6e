/** Provides the logs of tasks whose output is in files, with one source for each output stream. */
import { LogStream } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import { FileSource } from "./file-source.js";
import type { OutputRecorder } from "./output-recorder.js";
import { splitTail } from "./tail-split.js";
import type { LogRequest, LogSource, TaskLogs } from "./task-logs.js";

export class FileLogs implements TaskLogs {
  readonly #outputs: OutputRecorder;

  constructor(outputs: OutputRecorder) {
    this.#outputs = outputs;
  }

  poll(): Promise<void> {
    return this.#outputs.look();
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
