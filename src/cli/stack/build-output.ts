/** Holds back the output of `docker build` for as long as the build only finds its steps in the cache. */
import { systemClock, type TimerClock } from "../../async/clock.js";
import type { Terminal } from "../terminal.js";

/** A build that takes longer shows its progress, whatever it is doing. */
const HOLD_MS = 10_000;
const MAX_HELD = 1 << 20;
/** The legacy builder says that it runs a step. BuildKit puts the seconds before each line that a step prints. */
const RUNS_STEP = /^(?: ---> Running in |#\d+ \d+\.\d+ )/m;
const WARNING = /^(?:\[Warning\]|WARNING:|#\d+ WARN:).*\n/gm;

export class BuildOutput {
  /** Undefined once the output is shown. */
  #held: string | undefined = "";
  readonly #cancelTimer: () => void;

  /** @param heading is printed before the output, if that is shown */
  constructor(
    private readonly terminal: Pick<Terminal, "writeError">,
    private readonly heading: string,
    clock: Pick<TimerClock, "after"> = systemClock,
  ) {
    this.#cancelTimer = clock.after(HOLD_MS, () => this.show());
  }

  add(text: string): void {
    if (this.#held === undefined) {
      this.terminal.writeError(text);
      return;
    }
    this.#held += text;
    if (RUNS_STEP.test(this.#held) || this.#held.length > MAX_HELD) this.show();
  }

  /** Prints what was held back, and from now on all that follows. */
  show(): void {
    this.#cancelTimer();
    if (this.#held !== undefined) this.terminal.writeError(this.heading + this.#held);
    this.#held = undefined;
  }

  /** Of an output that is still held back, only the warnings are printed. */
  end(): void {
    this.#cancelTimer();
    for (const line of new Set(this.#held?.match(WARNING))) this.terminal.writeError(line);
  }
}
