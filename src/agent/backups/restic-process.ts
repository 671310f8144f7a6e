/** Runs restic once, and ends it when it stalls or its retries are hopeless. */
import type { Readable, Writable } from "node:stream";
import type { Repository } from "../../api/generated/tswarm/v1/restic.js";
import { jsonOf } from "../../model/text/decode.js";
import type { ScriptRunner } from "../volumes/transfer/script-runner.js";
import {
  isHopeless,
  isIgnoredFailure,
  ResticError,
  resticFailure,
  retriedRequest,
  shownLocation,
} from "./restic-errors.js";
import { type Confinement, GRACE_SECONDS, IO_LINE, resticInput, resticScript } from "./restic-scripts.js";

/** A line of restic's JSON output. */
export interface ResticMessage {
  readonly message_type?: string;
  readonly message?: string;
  readonly bytes_done?: number;
  readonly total_bytes?: number;
  readonly snapshot_id?: string;
  readonly during?: string;
  readonly item?: string;
  /** Before restic 0.17 the error of a system call has its number, and others are empty. */
  readonly error?: { readonly message?: string; readonly Err?: unknown };
}

export interface ResticCommand {
  readonly args: readonly string[];
  /** How long restic may go without moving data. */
  readonly stallMs: number;
  /** Reads the standard output to its end; by default it is dropped. */
  readonly read?: (output: Readable) => Promise<void>;
  /** Called for a file that restic cannot read. @returns the error that ends the command; undefined to go on */
  readonly onUnreadable?: (message: ResticMessage) => ResticError | undefined;
  /** Called with each line of the standard error. @returns true for one that the caller has understood, and that is no cause of a failure */
  readonly onLine?: ((line: string) => boolean) | undefined;
  /** Called now and then with the bytes that restic has read. */
  readonly onRead?: ((bytes: number) => void) | undefined;
}

/** Less than this is what restic's own reports and locks amount to. */
const MIN_PROGRESS_BYTES = 256 * 1024;
/** How long one request may be retried. restic 0.17 and later would go on for 15 minutes. */
const MAX_RETRY_MS = 60_000;
const MAX_LINES = 100;
/** The snapshot lacks files. */
const INCOMPLETE = 3;

/** Resolves when restic has succeeded. @throws ResticError; the reason of the signal */
export async function runRestic(
  scripts: ScriptRunner,
  confinement: Confinement,
  repository: Repository,
  { args, stallMs, read, onUnreadable, onLine: takes, onRead }: ResticCommand,
  signal: AbortSignal,
): Promise<void> {
  signal.throwIfAborted();
  const name = `repository ${shownLocation(repository.location)}`;
  const lines: string[] = [];
  const retriedSince = new Map<string, number>();
  const kill = new AbortController();
  let input: Writable | undefined;
  let reading: Promise<void> | undefined;
  let killTimer: NodeJS.Timeout | undefined;
  let verdict: Error | undefined;
  let movedBytes = 0;
  let hasSkipped = false;

  /** Lets restic remove its lock. What it reports from now on is only the result of that. */
  const stop = (error: Error) => {
    verdict ??= error;
    input?.end();
    killTimer ??= setTimeout(() => kill.abort(verdict), (GRACE_SECONDS + 2) * 1000);
  };
  const giveUp = () => {
    const text = `${name} does not respond; check the server and this node's connection to it`;
    stop(resticFailure(repository, lines, new ResticError(text, "unreachable")));
  };
  const stall = setTimeout(giveUp, stallMs);
  const onText = (line: string) => {
    if (line.trim() === "" || takes?.(line)) return;
    if (lines.push(line) > MAX_LINES) lines.splice(MAX_LINES / 2, 1);
    const request = retriedRequest(line);
    if (request === undefined) return;
    const since = retriedSince.get(request) ?? performance.now();
    if (retriedSince.set(request, since).size > MAX_LINES) retriedSince.delete(retriedSince.keys().next().value!);
    if (isHopeless(line) || performance.now() - since > MAX_RETRY_MS) giveUp();
  };
  const onLine = (line: string) => {
    const io = IO_LINE.exec(line);
    if (io && Number(io[1]) + Number(io[2]) >= movedBytes + MIN_PROGRESS_BYTES) {
      movedBytes = Number(io[1]) + Number(io[2]);
      stall.refresh();
      onRead?.(Number(io[1]));
    }
    if (line.startsWith("tswarm: io")) return;
    const message = parseMessage(line);
    if (message?.message_type !== "error" || !onUnreadable) {
      for (const part of (message?.message ?? line).split("\n")) onText(part);
    } else if (message.during !== "scan") {
      const error = onUnreadable(message);
      if (error) stop(error);
      else hasSkipped = true;
    }
  };
  const connect = (toScript: Writable, output: Readable) => {
    input = toScript;
    input.write(resticInput(repository, args));
    if (verdict) input.end();
    if (!read) output.resume();
    reading = read?.(output).catch(stop);
  };
  const onAbort = () => stop(signal.reason);
  signal.addEventListener("abort", onAbort);
  try {
    const { isBackground } = confinement;
    const script = { text: resticScript(confinement), isPrivileged: true, isBackground, connect, onLine };
    const status = await scripts.run(script, kill.signal);
    await reading;
    if (verdict) throw verdict;
    if (!lines.some(isIgnoredFailure) && (status === 0 || (status === INCOMPLETE && hasSkipped))) return;
    throw resticFailure(repository, lines, new ResticError(`restic failed on ${name} with status ${status}`), status);
  } finally {
    signal.removeEventListener("abort", onAbort);
    clearTimeout(stall);
    clearTimeout(killTimer);
    input?.destroy();
  }
}

/** @returns undefined for a line of text */
export function parseMessage(line: string): ResticMessage | undefined {
  // restic 0.12 clears the terminal's line first.
  const start = line.indexOf('{"message_type"');
  return start < 0 ? undefined : (jsonOf(line.slice(start)) as ResticMessage | undefined);
}
