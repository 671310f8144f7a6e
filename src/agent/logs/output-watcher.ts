/**
 * Detects that a task writes output. While the task is quiet, the kernel's notifications are awaited; once it writes, its files
 * are polled instead until they stop growing, so a task that writes all the time costs no more than the polling.
 */
import { type FSWatcher, watch } from "node:fs";

/** The adaptive polling interval that all output files share: it grows with the number of tasks that are writing. */
export class AdaptivePollInterval {
  #writing = 0;

  /** Must be called when a task begins to write (1), and when it is quiet again (−1). */
  add(by: 1 | -1): void {
    this.#writing += by;
  }

  /** The time between two checks of the files of one task. */
  get gapMs(): number {
    return Math.min(MAX_INTERVAL_MS, Math.max(MIN_INTERVAL_MS, this.#writing * INTERVAL_PER_TASK_MS));
  }
}

/** The bounds of the polling interval, which are also the best and the worst precision of log timestamps: finer ones would cost more CPU time. */
const MIN_INTERVAL_MS = 10;
const MAX_INTERVAL_MS = 1000;
/** The interval grows by this much for each writing task, which keeps the total at about 250 polls a second. */
const INTERVAL_PER_TASK_MS = 4;
/** The polling interval of an idle task when inotify is unavailable. It trades the precision of timestamps against the cost of polling every task. */
const FALLBACK_INTERVAL_MS = 1000;

export interface OutputWatcherOptions {
  /** The task's folder. */
  readonly folder: string;
  /**
   * Polls the task's output files.
   * @returns whether one has grown
   */
  readonly look: () => Promise<boolean>;
  readonly pace: AdaptivePollInterval;
  /** Called when no inotify watch can be added for this folder. */
  readonly onBlind: (error: Error) => void;
}

export class OutputWatcher {
  readonly #options: OutputWatcherOptions;
  #watcher: FSWatcher | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isWriting = false;
  #isClosed = false;

  constructor(options: OutputWatcherOptions) {
    this.#options = options;
  }

  /** Starts to watch. @returns after the first check */
  async start(): Promise<void> {
    await this.#enterIdle();
  }

  close(): void {
    this.#isClosed = true;
    this.#setWriting(false);
    this.#unwatch();
    clearTimeout(this.#timer);
  }

  async #enterIdle(): Promise<void> {
    const isWatching = this.#watch();
    // This finds what was written before the watch was in place.
    const hasGrown = await this.#options.look();
    if (this.#isClosed) return;
    if (hasGrown) this.#startPolling();
    else {
      this.#setWriting(false);
      if (!isWatching) this.#pollIn(FALLBACK_INTERVAL_MS);
    }
  }

  #startPolling(): void {
    if (this.#isWriting && this.#timer) return;
    this.#unwatch();
    this.#setWriting(true);
    this.#pollIn(0);
  }

  #pollIn(ms: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void this.#pollNow(), ms).unref();
  }

  async #pollNow(): Promise<void> {
    const hasGrown = await this.#options.look();
    this.#timer = undefined;
    if (this.#isClosed) return;
    if (hasGrown) {
      this.#setWriting(true);
      this.#pollIn(this.#options.pace.gapMs);
    } else {
      await this.#enterIdle();
    }
  }

  #setWriting(isWriting: boolean): void {
    if (isWriting === this.#isWriting) return;
    this.#isWriting = isWriting;
    this.#options.pace.add(isWriting ? 1 : -1);
  }

  /** Asks the kernel for notifications. @returns false when there will be none */
  #watch(): boolean {
    if (this.#watcher || this.#isClosed) return this.#watcher !== undefined;
    const { folder, onBlind } = this.#options;
    try {
      const watcher = watch(folder, { persistent: false }, (_event, name) => {
        if (this.#watcher === watcher && OUTPUT_FILES.has(name ?? "")) this.#startPolling();
      });
      watcher.on("error", () => this.#unwatch());
      this.#watcher = watcher;
      return true;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") onBlind(error as Error);
      return false;
    }
  }

  #unwatch(): void {
    this.#watcher?.close();
    this.#watcher = undefined;
  }
}

const OUTPUT_FILES: ReadonlySet<string> = new Set(["stdout", "stderr"]);
