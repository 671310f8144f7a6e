/** Reads the log lines between a route's `since` and `until` once, for the page or for a file. */
import type { LogMessage, LogSelector } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import { humanDuration, timestampOf } from "../../api/time.js";
import { TAIL_ALL, tailOf } from "../../model/logs/log-protocol.js";
import { ClientError } from "../../operations/failure.js";
import { ClusterLogReader } from "../../operations/logs/cluster-log-reader.js";
import { type LogLine, logLine, type NewLine, notice } from "./log-lines.js";
import { cut } from "./objects.js";
import { searchOf } from "./paging.js";
import type { ViewContext } from "./view.js";

interface RangeRequest extends ViewContext {
  readonly selector: LogSelector;
  readonly send: (lines: readonly LogLine[]) => Promise<void>;
  readonly signal: AbortSignal;
}

const MAX_SHOWN_LINES = 1500;
const MAX_FILE_LINES = 100_000;
const MAX_FILE_LINE_LENGTH = 65_536;
const MAX_CHARACTERS = 16_000_000;
const MAX_NOTICES = 100;
const TIMEOUT_MS = 30_000;
const BATCH_LINES = 500;
/** Each download is in memory until the browser has it. */
const MAX_DOWNLOADS = 3;

let downloads = 0;

export async function sendDownload(request: RangeRequest): Promise<void> {
  if (downloads >= MAX_DOWNLOADS) throw new ClientError("too many logs are being downloaded; try again in a minute");
  downloads++;
  await sendRange(request, MAX_FILE_LINES, MAX_FILE_LINE_LENGTH).finally(() => downloads--);
}

/** Sends the first lines of a range that has a start, and otherwise the last. An empty list marks the end. @throws ClientError */
export async function sendRange(request: RangeRequest, maxLines = MAX_SHOWN_LINES, maxLength?: number): Promise<void> {
  const lines = await readRange(request, maxLines, maxLength);
  for (let from = 0; from < lines.length; from += BATCH_LINES) {
    await request.send(lines.slice(from, from + BATCH_LINES).map((line, at) => ({ ...line, number: from + at })));
  }
  await request.send([]);
}

async function readRange(request: RangeRequest, maxLines: number, maxLength?: number): Promise<readonly NewLine[]> {
  const { route, connection, selector, snapshot, now } = request;
  const [sinceMs = 0, untilMs = Number.POSITIVE_INFINITY] = [route.since, route.until].map(parseTime);
  if (sinceMs > untilMs) throw new ClientError("the time range ends before it begins");
  const matches = searchOf(route);
  const enough = new AbortController();
  const timeout = AbortSignal.timeout(TIMEOUT_MS);
  const signal = AbortSignal.any([request.signal, enough.signal, timeout]);
  const lines: NewLine[] = [];
  const warnings: string[] = [];
  let characters = 0;
  let isCut = false;
  const show = async (messages: readonly LogMessage[]) => {
    let dropped = 0;
    for (const message of signal.aborted ? [] : messages) {
      const line = logLine(snapshot(), message, maxLength);
      // The leader merges the lines of all tasks by their times.
      if (line.timeMs > untilMs) enough.abort();
      if (line.timeMs > untilMs || !matches(() => [line.task, line.text])) continue;
      lines.push(line);
      characters += line.text.length;
    }
    while (lines.length - dropped > maxLines || characters > MAX_CHARACTERS) {
      characters -= (route.since ? lines.pop() : lines[dropped++])!.text.length;
      isCut = true;
    }
    lines.splice(0, dropped);
    if (isCut && route.since) enough.abort();
  };
  const warn = (text: string) => warnings.length < MAX_NOTICES && warnings.push(cut(text));
  const tail = route.since || route.until || route.q ? TAIL_ALL : tailOf(maxLines + 1);
  const since = sinceMs > 0 ? timestampOf(sinceMs) : undefined;
  await new ClusterLogReader(connection, selector, { follow: false, tail, since, signal }, { show, warn, now }).run();
  const remedy = 'choose a shorter time range, or use "tsctl service logs"';
  if (timeout.aborted)
    warnings.push(`reading was stopped after ${humanDuration(TIMEOUT_MS)}, so later lines are missing: ${remedy}`);
  if (isCut) warnings.push(`these are only the ${route.since ? "first" : "last"} ${lines.length} lines: ${remedy}`);
  return [...lines, ...warnings.map((text) => notice(text, lines.at(-1)?.timeMs ?? now()))];
}

function parseTime(text: string | undefined): number | undefined {
  if (!text) return undefined;
  const timeMs = /^\d{4}-\d\d-\d\dT.*(Z|[+-]\d\d:\d\d)$/.test(text) ? Date.parse(text) : Number.NaN;
  if (Number.isNaN(timeMs)) throw new ClientError(`"${cut(text)}" is not a time such as 2026-01-31T12:00:00Z`);
  return timeMs;
}
