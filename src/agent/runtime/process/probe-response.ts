/**
 * Parses the response to one request for a health check, see launch-scripts.ts. It consists of NUL TOKEN "(" newline, the output of the check, NUL TOKEN ")"
 * status newline. Bytes that belong to no request, from a check that an earlier agent process requested, are skipped. This module does no I/O.
 */
import type { CheckResult } from "../../health/health-text.js";

/** The names of the FIFOs for health check requests and responses in the task's folder. */
export const PROBE_REQUESTS = "probe-orders";
export const PROBE_RESPONSES = "probe-answers";

/** How much of a check's output is kept: as much as Docker keeps. */
const KEPT_OUTPUT_BYTES = 4096;
/** The maximum length of a status and a newline. */
const STATUS_BYTES = 12;

export class ProbeResponseParser {
  readonly #begin: Buffer;
  readonly #end: Buffer;
  #begun = false;
  /** The last bytes that were received, in which a mark may have begun. */
  #rest: Buffer = Buffer.alloc(0);
  readonly #kept: Buffer[] = [];
  #keptBytes = 0;

  constructor(token: string) {
    this.#begin = Buffer.from(`\0${token}(\n`);
    this.#end = Buffer.from(`\0${token})`);
  }

  /** Parses the next part of the answer. @returns the result once the answer is complete */
  take(chunk: Buffer): CheckResult | undefined {
    let data = Buffer.concat([this.#rest, chunk]);
    if (!this.#begun) {
      const at = data.indexOf(this.#begin);
      if (at < 0) {
        this.#rest = data.subarray(Math.max(0, data.length - this.#begin.length + 1));
        return undefined;
      }
      this.#begun = true;
      data = data.subarray(at + this.#begin.length);
    }
    const at = data.indexOf(this.#end);
    if (at < 0) {
      const safe = Math.max(0, data.length - this.#end.length + 1);
      this.#keep(data.subarray(0, safe));
      this.#rest = Buffer.from(data.subarray(safe));
      return undefined;
    }
    this.#keep(data.subarray(0, at));
    const status = /^(\d{1,3})\n/.exec(
      data.toString("latin1", at + this.#end.length, at + this.#end.length + STATUS_BYTES),
    )?.[1];
    this.#rest = Buffer.from(data.subarray(at));
    return status === undefined ? undefined : { status: Number(status), output: this.output };
  }

  /** The output of the check that has arrived so far. */
  get output(): string {
    return Buffer.concat(this.#kept).toString();
  }

  #keep(data: Buffer): void {
    const kept = Buffer.from(data.subarray(0, KEPT_OUTPUT_BYTES - this.#keptBytes));
    if (kept.length === 0) return;
    this.#kept.push(kept);
    this.#keptBytes += kept.length;
  }
}
