/** The events of a story, and the rules that it has broken. */
import type { Site } from "./site.js";

export class Trace {
  /** Each reads "rule 1, its kind: details". */
  readonly violations: string[] = [];
  readonly trace: string[] = [];
  readonly #clock: Pick<Site, "now">;
  readonly #beganMs: number;

  constructor(clock: Pick<Site, "now">) {
    this.#clock = clock;
    this.#beganMs = clock.now();
  }

  note(text: string): void {
    this.trace.push(`${((this.#clock.now() - this.#beganMs) / 1000).toFixed(2)} ${text}`);
  }

  broken(rule: number, text: string): void {
    this.violations.push(`rule ${rule}, ${text}`);
    this.note(`BROKEN: rule ${rule}, ${text}`);
  }
}
