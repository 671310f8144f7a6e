/** Notices afterwards that the machine was paused, by a timer that has fired far too late. */
import { uptime } from "node:os";
import type { Pause } from "../../api/generated/tswarm/v1/host_report.js";
import type { Log } from "../../log/log.js";

const INTERVAL_MS = 2000;
/** After about this long, the managers take a silent node for dead. */
const MIN_PAUSE_MS = 5000;
/**
 * While the agent is at work, a shorter delay may be its own: a long computation, or a write to a busy disk. Its CPU time does not tell,
 * because a virtual machine may charge a pause to the process that was running.
 */
const MIN_PAUSE_AT_WORK_MS = 15_000;
const REMEMBER_MS = 10 * 60_000;

/** The readings of two clocks, or their differences. */
export interface Times {
  /** Since the boot, including the time for which the machine was suspended. */
  readonly elapsedMs: number;
  /** The time for which the agent has not been waiting for events. */
  readonly activeMs: number;
}

/** Returns for how long at least the machine was paused between two ticks; 0 if it was not. Pure. */
export function pausedMs({ elapsedMs, activeMs }: Times): number {
  const lateMs = elapsedMs - INTERVAL_MS;
  return lateMs - activeMs >= MIN_PAUSE_MS || lateMs >= MIN_PAUSE_AT_WORK_MS ? lateMs : 0;
}

export class PauseWatch {
  readonly #log: Log;
  #timer: NodeJS.Timeout | undefined;
  #last: { readonly durationMs: number; readonly endMs: number; readonly count: number } | undefined;

  constructor(log: Log) {
    this.#log = log;
  }

  /** The last pause; undefined when there has been none lately. */
  get pause(): Pause | undefined {
    if (!this.#last) return undefined;
    const { durationMs, endMs, count } = this.#last;
    const ageMs = Math.round(performance.now() - endMs);
    return ageMs < REMEMBER_MS ? { durationMs, ageMs, count } : undefined;
  }

  start(): void {
    let before = readTimes();
    this.#timer = setInterval(() => {
      const now = readTimes();
      const since = (clock: keyof Times) => Math.round(now[clock] - before[clock]);
      const durationMs = pausedMs({ elapsedMs: since("elapsedMs"), activeMs: since("activeMs") });
      before = now;
      if (durationMs === 0) return;
      this.#last = { durationMs, endMs: performance.now(), count: (this.pause?.count ?? 0) + 1 };
      this.#log(
        `this host was paused for at least ${Math.floor(durationMs / 1000)} seconds, for example by a suspend or a VM snapshot; other nodes may have seen this node as down during the pause`,
        "warning",
      );
    }, INTERVAL_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}

function readTimes(): Times {
  return { elapsedMs: uptime() * 1000, activeMs: performance.eventLoopUtilization().active };
}
