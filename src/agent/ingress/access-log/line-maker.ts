/**
 * Turns HAProxy's datagrams into lines of the access log. It runs for every request, so it copies bytes, and reads only what it has not seen before.
 * It does no I/O.
 */

import { type Cause, isRefusal, type Refusal } from "../../../model/ingress/access-log.js";
import { readFailedConnection, requestOffset, type Sighting } from "../haproxy/failed-connections.js";
import { type Outcome, parseOutcome, WHOLE_LINE } from "../haproxy/log-rules.js";

export type OnRefusal = (cause: Refusal, serviceId: string, hostHeader: string, sighting?: Sighting) => void;

/** A request that a service has not answered, or with a server error. */
export interface FailedRequest extends Pick<Outcome, "serviceId" | "status" | "isTrial"> {
  /** Whether its client left first. */
  readonly hasLeft: boolean;
  readonly method: string;
  /** Without the query string. */
  readonly path: string;
  readonly durationMs: number;
}

/** With the end of its lines. */
type KnownOutcome = Outcome & { readonly end: Buffer };

/** A route without a task or a login service is a problem by itself, which ends without a request. */
const FAILURES: ReadonlySet<Cause> = new Set([
  "client-left",
  "no-connection",
  "no-response",
  "response-timeout",
  "invalid-response",
]);
const MAX_OUTCOMES = 10_000;
const FIRST_BYTES = 64 * 1024;
const SPACE = 0x20;
const QUOTE = 0x22;
const SLASH = 0x2f;
const BACKSLASH = 0x5c;

export class LineMaker {
  readonly #node: string;
  readonly #names: ReadonlyMap<string, string>;
  readonly #onRefusal: OnRefusal;
  readonly #onFailure: (request: FailedRequest) => void;
  /** False for those that are left out. */
  readonly #outcomes = new Map<string, KnownOutcome | false>();
  #last: { readonly ms: string; readonly start: Buffer } | undefined;
  #text = Buffer.alloc(0);
  #length = 0;
  #lines = 0;

  /** @param serviceNames by id */
  constructor(
    nodeName: string,
    serviceNames: Readonly<Record<string, string>>,
    onRefusal: OnRefusal,
    onFailure: (request: FailedRequest) => void,
  ) {
    this.#node = JSON.stringify(nodeName);
    this.#names = new Map(Object.entries(serviceNames));
    this.#onRefusal = onRefusal;
    this.#onFailure = onFailure;
  }

  /** @param length that of the datagram without its line break */
  add(datagram: Buffer, length: number): void {
    let members = 0;
    while (members < length && datagram[members] !== QUOTE) members++;
    const head = datagram.toString("latin1", 0, members);
    const timeEnd = head.indexOf(" ");
    const start = members < length && datagram[members - 1] === SPACE && this.#startOf(head.slice(0, timeEnd));
    if (!start) {
      const offset = requestOffset(head);
      const { cause, sighting } = readFailedConnection(head);
      if (offset !== undefined) this.add(datagram.subarray(offset), length - offset);
      else if (cause) this.#onRefusal(cause, "", "", sighting);
      return;
    }
    const outcome = this.#outcomeOf(head.slice(timeEnd + 1, -1));
    if (!outcome) return;
    const { status, cause, serviceId, wasHeld, end } = outcome;
    const hasFailed = cause === "" ? status >= 500 : FAILURES.has(cause) && !wasHeld;
    const text = datagram.toString(
      "latin1",
      members,
      cause === "" && !hasFailed ? members + WHOLE_LINE.length : length,
    );
    if (hasFailed) this.#onFailure(failedRequest(outcome, text));
    if (cause !== "" && isRefusal(cause)) this.#onRefusal(cause, serviceId, /"host":"([^"]*)"/.exec(text)?.[1] ?? "");
    if (!text.startsWith(WHOLE_LINE)) return;
    // HAProxy makes up a status for a client that has left.
    const changed = cause === "client-left" && Buffer.from(text.replace(/,"status":-?\d+/, ',"status":0'));
    if (changed) this.#write(start, changed, 0, changed.length, end);
    else this.#write(start, datagram, members, length, end);
  }

  /** Returns the lines that were made since the last call. */
  take(): { readonly text: Buffer; readonly lines: number } {
    const taken = { text: Buffer.from(this.#text.subarray(0, this.#length)), lines: this.#lines };
    this.#length = 0;
    this.#lines = 0;
    return taken;
  }

  /** Returns the line that stands where others are missing. */
  gap(nowMs: number, warning: string): Buffer {
    return Buffer.from(`${this.#startOf(String(nowMs))}"warning":${JSON.stringify(warning)}}\n`);
  }

  #write(start: Buffer, source: Buffer, from: number, to: number, end: Buffer): void {
    const needed = this.#length + start.length + to - from + end.length;
    if (needed > this.#text.length) this.#text = Buffer.concat([this.#text], Math.max(FIRST_BYTES, 2 * needed));
    const text = this.#text;
    text.set(start, this.#length);
    let length = this.#length + start.length;
    for (let at = from; at < to; at++) {
      const byte = source[at]!;
      // HAProxy writes each slash as "\/", which is valid, but in the way of people and their patterns.
      if (byte !== BACKSLASH || source[at + 1] !== SLASH) text[length++] = byte;
    }
    text.set(end, length);
    this.#length = length + end.length;
    this.#lines++;
  }

  #startOf(ms: string): Buffer | undefined {
    if (ms === this.#last?.ms) return this.#last.start;
    if (!/^\d{1,14}$/.test(ms)) return undefined;
    this.#last = { ms, start: Buffer.from(`{"time":"${new Date(Number(ms)).toISOString()}","node":${this.#node},`) };
    return this.#last.start;
  }

  #outcomeOf(text: string): KnownOutcome | false {
    const known = this.#outcomes.get(text);
    if (known !== undefined) return known;
    if (this.#outcomes.size >= MAX_OUTCOMES) this.#outcomes.clear();
    const outcome = parseOutcome(text);
    const { serviceId = "", taskId: task, cause } = outcome ?? {};
    const last = JSON.stringify({ service: this.#names.get(serviceId) ?? serviceId, task, cause });
    const made = outcome ? { ...outcome, end: Buffer.from(`,${last.slice(1)}\n`) } : false;
    this.#outcomes.set(text, made);
    return made;
  }
}

/** @param members only the host, from a worker that an earlier release has started and that still runs */
function failedRequest({ serviceId, status, cause, isTrial }: Outcome, members: string): FailedRequest {
  const [, method = "", path = ""] = /"method":"([^"]*)","path":"([^"?]*)/.exec(members) ?? [];
  const durationMs = Number(/"durationMs":(\d+)/.exec(members)?.[1] ?? 0);
  return {
    serviceId,
    status,
    hasLeft: cause === "client-left",
    method,
    path: path.replaceAll("\\/", "/"),
    durationMs,
    ...(isTrial && { isTrial }),
  };
}
