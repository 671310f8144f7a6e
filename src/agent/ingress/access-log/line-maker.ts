/** Turns HAProxy's datagrams into lines of the access log. It runs for every request, so it reads only what it has not seen before. It does no I/O. */
import { isRefusal, type Refusal } from "../../../model/access-log.js";
import { type Outcome, parseOutcome, WHOLE_LINE } from "../haproxy/log-rules.js";

export type OnRefusal = (cause: Refusal, serviceId: string, hostHeader: string) => void;

const MAX_OUTCOMES = 10_000;

export class LineMaker {
  readonly #node: string;
  readonly #names: Readonly<Record<string, string>>;
  readonly #onRefusal: OnRefusal;
  /** With the end of their lines; false for those that are left out. */
  readonly #outcomes = new Map<string, (Outcome & { readonly end: string }) | false>();
  #last = { ms: "", start: "" };

  /** @param serviceNames by id */
  constructor(nodeName: string, serviceNames: Readonly<Record<string, string>>, onRefusal: OnRefusal) {
    this.#node = JSON.stringify(nodeName);
    this.#names = serviceNames;
    this.#onRefusal = onRefusal;
  }

  /** @returns the line with its line break; empty for a datagram that makes none */
  take(datagram: string): string {
    const timeEnd = datagram.indexOf(" ");
    const outcomeEnd = datagram.indexOf(' "', timeEnd);
    const start = outcomeEnd > timeEnd ? this.#startOf(datagram.slice(0, timeEnd)) : "";
    if (start === "") {
      // HAProxy has a fixed text for a connection that fails before its first request.
      if (datagram.includes("SSL handshake")) this.#onRefusal("tls-handshake", "", "");
      return "";
    }
    const outcome = this.#outcomeOf(datagram.slice(timeEnd + 1, outcomeEnd));
    if (!outcome) return "";
    const members = datagram.slice(outcomeEnd + 1);
    const { cause, serviceId, end } = outcome;
    if (cause !== "" && isRefusal(cause))
      this.#onRefusal(cause, serviceId, /"host":"([^"]*)"/.exec(members)?.[1] ?? "");
    if (!members.startsWith(WHOLE_LINE)) return "";
    // HAProxy makes up a status for a client that has left.
    return start + (cause === "client-left" ? members.replace(/,"status":-?\d+/, ',"status":0') : members) + end;
  }

  /** Returns the line that stands where others are missing. */
  gap(nowMs: number, warning: string): string {
    return `${this.#startOf(String(nowMs))}"warning":${JSON.stringify(warning)}}\n`;
  }

  #startOf(ms: string): string {
    if (ms === this.#last.ms) return this.#last.start;
    if (!/^\d{1,14}$/.test(ms)) return "";
    this.#last = { ms, start: `{"time":"${new Date(Number(ms)).toISOString()}","node":${this.#node},` };
    return this.#last.start;
  }

  #outcomeOf(text: string): (Outcome & { readonly end: string }) | false {
    const known = this.#outcomes.get(text);
    if (known !== undefined) return known;
    if (this.#outcomes.size >= MAX_OUTCOMES) this.#outcomes.clear();
    const outcome = parseOutcome(text);
    const service =
      outcome && (Object.hasOwn(this.#names, outcome.serviceId) ? this.#names[outcome.serviceId] : outcome.serviceId);
    const end = `,${JSON.stringify({ service, task: outcome?.taskId, cause: outcome?.cause }).slice(1)}\n`;
    const made = outcome ? { ...outcome, end } : false;
    this.#outcomes.set(text, made);
    return made;
  }
}

/** Joins lines. HAProxy writes each slash as "\/", which is valid, but in the way of people and their patterns. */
export function joinLines(lines: readonly string[]): Buffer {
  return Buffer.from(lines.join("").replaceAll("\\/", "/"));
}
