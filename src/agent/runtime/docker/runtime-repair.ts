/** Registers the OCI runtime again when the engine has lost it, as after a configuration tool has rewritten daemon.json. */
import type { Clock } from "../../../async/clock.js";
import type { Log } from "../../../log/log.js";
import { OCI_RUNTIME } from "../../../model/nodes/oci-runtime.js";
import { unsupportedEngine } from "../../../model/nodes/unsupported-engines.js";
import type { EngineInfo } from "../../engine/engine-types.js";

export interface RuntimeRepairOptions {
  /** Returns what registers the runtime, and says what it has done or throws; undefined while the node must not do so. */
  readonly registration: () => (() => Promise<string>) | undefined;
  /** The path of this node's runtime. */
  readonly path: string;
  readonly clock: Clock;
  /** Called when {@link RuntimeRepair.problem} has changed. */
  readonly onChange: () => void;
  readonly log: Log;
}

/** A tool that finds its file changed rewrites it and restarts the engine, so repairs without an end would restart all containers at each of its runs. */
const MAX_REPAIRS_PER_DAY = 3;
const DAY_MS = 86_400_000;
/** The pauses between attempts double from the first to the last. */
const FIRST_PAUSE_MS = 5000;
const LAST_PAUSE_MS = 300_000;

export class RuntimeRepair {
  readonly #options: RuntimeRepairOptions;
  /** When the latest repairs began. */
  #repairsMs: readonly number[] = [];
  /** Ends the attempts; undefined while the engine has the runtime. */
  #loss: AbortController | undefined;
  #isStopped = false;
  #problem: string | undefined;

  constructor(options: RuntimeRepairOptions) {
    this.#options = options;
  }

  /** Why the runtime stays missing, and what to do. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Takes the engine's newest description. A runtime of another state folder is left alone. */
  observe(info: EngineInfo): void {
    if (Object.hasOwn(info.Runtimes ?? {}, OCI_RUNTIME) || unsupportedEngine(info)) {
      this.#loss?.abort();
      this.#loss = undefined;
      this.#problem = undefined;
    } else if (!this.#loss && !this.#isStopped && this.#options.registration()) {
      this.#loss = new AbortController();
      void this.#repair(this.#loss.signal);
    }
  }

  /** Starts no more attempts. One in progress finishes in its own process. */
  stop(): void {
    this.#isStopped = true;
    this.#loss?.abort();
  }

  async #repair(signal: AbortSignal): Promise<void> {
    const { registration, path, clock, log } = this.#options;
    const recent = this.#repairsMs.filter((atMs) => clock.steady() - atMs < DAY_MS);
    if (recent.length >= MAX_REPAIRS_PER_DAY) {
      this.#repairsMs = [];
      const entry = JSON.stringify({ [OCI_RUNTIME]: { path } });
      this.#report(
        `the Docker Engine has lost the runtime ${OCI_RUNTIME} ${recent.length + 1} times in a day; another tool probably overwrites daemon.json; add "runtimes": ${entry} to that tool's template; then run "tswarmd engine-setup"`,
      );
      return;
    }
    this.#repairsMs = [...recent, clock.steady()];
    for (let pauseMs = FIRST_PAUSE_MS; !signal.aborted; pauseMs = Math.min(2 * pauseMs, LAST_PAUSE_MS)) {
      try {
        const done = await registration()?.();
        if (done)
          log(
            `containers: the Docker Engine had lost the runtime ${OCI_RUNTIME}: ${done}; if a configuration tool rewrites daemon.json, make the tool keep this runtime`,
            "warning",
          );
      } catch (error) {
        const reason = (error as Error).message;
        if (!signal.aborted) this.#report(`the runtime ${OCI_RUNTIME} cannot be registered again: ${reason}`);
      }
      await clock.pause(pauseMs, signal);
    }
  }

  #report(problem: string): void {
    if (problem === this.#problem) return;
    this.#problem = problem;
    this.#options.log(`containers: ${problem}`, "warning");
    this.#options.onChange();
  }
}
