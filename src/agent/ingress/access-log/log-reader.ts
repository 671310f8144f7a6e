/** Implements tswarm.v1.AccessLog on a node. It reads only the files, so a slow caller holds up nothing but itself. */
import { type FileHandle, open } from "node:fs/promises";
import {
  AccessLogFilter,
  AccessLogLines,
  AccessLogService,
  type ReadAccessLogRequest,
} from "../../../api/generated/tswarm/v1/access_log.js";
import { timestampMs } from "../../../api/time.js";
import { pause } from "../../../async/timeout.js";
import { matches, parseLine, timeOfLine } from "../../../model/ingress/access-log.js";
import { failedPrecondition } from "../../../rpc/status-error.js";
import { type CallHandler, streamHandler } from "../../calls/call-handler.js";
import { olderFile } from "./log-file.js";
import type { RequestRecorder } from "./request-recorder.js";

interface OpenFile {
  readonly handle: FileHandle;
  /** It stays when the file is renamed. An inode's number alone comes again. */
  readonly id: string;
  readonly size: number;
}

interface Position {
  /** Empty before the oldest file. */
  readonly id: string;
  readonly offset: number;
}

type IsWanted = (line: string) => boolean;

/** Far more than the longest line. */
const CHUNK_BYTES = 128 * 1024;
const FOLLOW_MS = 200;
const LINE_BREAK = 10;
/** HAProxy's threads report in nearly the order of time. */
const MAX_OUT_OF_ORDER_MS = 1000;
const OVERTAKEN = "lines may be missing, because the node rotated its access log before they were read";

export function accessLogCalls(recorder: Pick<RequestRecorder, "path" | "problem">): readonly CallHandler[] {
  const { path } = recorder;
  return [
    streamHandler(AccessLogService.readLines, async ({ requests, send, over }) => {
      for await (const request of requests) {
        try {
          for await (const lines of readAccessLog(path, request, over, () => recorder.problem)) await send(lines);
        } catch (error) {
          const { code } = error as NodeJS.ErrnoException;
          throw typeof code === "string" ? failedPrecondition(`cannot read ${path}: ${code}`) : error;
        }
        return;
      }
    }),
  ];
}

/** @param problem says why the node cannot write lines at present, if so */
export async function* readAccessLog(
  path: string,
  request: ReadAccessLogRequest,
  signal: AbortSignal,
  problem: () => string = () => "",
): AsyncGenerator<AccessLogLines> {
  const isWanted = selection(request);
  const [, id, offset] = /^(.*):(\d+)$/.exec(request.position) ?? [];
  let position: Position | undefined = id === undefined ? undefined : { id, offset: Number(offset) };
  const response = (fields: Partial<AccessLogLines>) =>
    AccessLogLines.create({ ...fields, position: `${position!.id}:${position!.offset}` });
  let told: string | undefined;
  while (!signal.aborted) {
    const files = await openFiles(path);
    try {
      position ??= await startOf(files, request, isWanted, signal);
      const index = files.findIndex((file) => file.id === position!.id);
      if (index < 0 && position.id !== "") {
        position = { id: "", offset: 0 };
        yield response({ warning: OVERTAKEN });
      }
      for (const file of files.slice(Math.max(index, 0))) {
        // A file that has shrunk was emptied.
        if (file.id !== position.id || file.size < position.offset) position = { id: file.id, offset: 0 };
        while (position.offset < file.size && !signal.aborted) {
          const chunk = await read(file, position.offset, Math.min(CHUNK_BYTES, file.size - position.offset));
          const end: number = chunk.lastIndexOf(LINE_BREAK) + 1;
          // The rest of the last line is still being written.
          if (end === 0 && chunk.length < CHUNK_BYTES) break;
          position = { id: file.id, offset: position.offset + (end || CHUNK_BYTES) };
          const lines = chunk.toString("utf8", 0, end).split("\n").slice(0, -1).filter(isWanted);
          if (lines.length > 0) yield response({ text: `${lines.join("\n")}\n` });
        }
      }
    } finally {
      await Promise.all(files.map(({ handle }) => handle.close()));
    }
    // The first such response also gives the caller a position, where no line has matched.
    if (told !== problem()) {
      told = problem();
      yield response({ warning: told });
    }
    if (!request.follows) return;
    await pause(FOLLOW_MS, signal);
  }
}

/** Lines that tell of a gap pass every filter. */
function selection({ since, filter = AccessLogFilter.create() }: ReadAccessLogRequest): IsWanted {
  const first = since ? new Date(timestampMs(since)).toISOString() : "";
  const isFiltered = AccessLogFilter.encode(filter).finish().length > 0;
  return (text) => {
    if (timeOfLine(text) < first) return false;
    if (!isFiltered) return true;
    const line = parseLine(text);
    return line !== undefined && ("warning" in line || matches(line, filter));
  };
}

/** Reads backwards until it has passed the tail, or the time. */
async function startOf(
  files: readonly OpenFile[],
  { tail, since }: ReadAccessLogRequest,
  isWanted: IsWanted,
  signal: AbortSignal,
): Promise<Position> {
  const tooOld = since ? new Date(timestampMs(since) - MAX_OUT_OF_ORDER_MS).toISOString() : "";
  let left = tail ?? Number.POSITIVE_INFINITY;
  for (const file of tail === undefined && !since ? [] : files.toReversed()) {
    for (let end = file.size; end > 0 && !signal.aborted;) {
      const start = Math.max(0, end - CHUNK_BYTES);
      const chunk = await read(file, start, end - start);
      let lineEnd = chunk.lastIndexOf(LINE_BREAK);
      while (lineEnd >= 0) {
        const before = lineEnd === 0 ? -1 : chunk.lastIndexOf(LINE_BREAK, lineEnd - 1);
        if (before < 0 && start > 0) break;
        const line = chunk.toString("utf8", before + 1, lineEnd);
        const isOld = line.startsWith("{") && timeOfLine(line) < tooOld;
        if (left === 0 || isOld) return { id: file.id, offset: start + lineEnd + 1 };
        if (tail !== undefined && isWanted(line)) left--;
        lineEnd = before;
      }
      // The line that began before the chunk is read again, unless it is as long as a chunk.
      end = start + lineEnd + 1 < end ? start + lineEnd + 1 : start;
    }
  }
  return { id: "", offset: 0 };
}

/** Returns the older file first. It is opened last, so that a rotation in between leaves none out. */
async function openFiles(path: string): Promise<readonly OpenFile[]> {
  const files: OpenFile[] = [];
  try {
    for (const name of [path, olderFile(path)]) {
      const handle = await open(name).catch((error: NodeJS.ErrnoException) => {
        if (error.code !== "ENOENT") throw error;
      });
      if (!handle) continue;
      const { ino, birthtimeNs, size } = await handle.stat({ bigint: true });
      const id = `${ino}-${birthtimeNs}`;
      if (id === files[0]?.id) await handle.close();
      else files.unshift({ handle, id, size: Number(size) });
    }
    return files;
  } catch (error) {
    await Promise.all(files.map(({ handle }) => handle.close()));
    throw error;
  }
}

async function read({ handle }: OpenFile, offset: number, length: number): Promise<Buffer> {
  const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafe(length), 0, length, offset);
  return buffer.subarray(0, bytesRead);
}
