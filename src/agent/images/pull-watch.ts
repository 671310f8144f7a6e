/**
 * Ends the pulls of one engine when none of them advances. An engine runs only a few downloads at once. With the
 * containerd image store of Docker 29.7, manifests wait in that queue too, and nothing says that a pull waits.
 */
import { type Clock, systemClock } from "../../async/clock.js";
import type { PullPhase } from "./pull-progress.js";

/**
 * By this factor the limit is longer while the engine, and not the registry, is waited for. The engine tells neither how long unpacking takes, nor how
 * the downloads of its other clients go.
 */
const ENGINE_FACTOR = 10;

export interface WatchedPull {
  /** Restarts the pull's time limit. @param isData whether layers have grown, which restarts the others' limits too */
  advanced(phase: PullPhase, isData?: boolean): void;
  end(): void;
}

interface Limit {
  phase: PullPhase;
  hasData: boolean;
  restart(): void;
}

export class PullWatch {
  readonly #stalledMs: number;
  readonly #after: Clock["after"];
  /** The limits of the pulls that may be waiting behind others. */
  readonly #limits = new Set<Limit>();

  /** @param stalledMs the limit on the time without data from the registry */
  constructor(stalledMs: number, after = systemClock.after) {
    this.#stalledMs = stalledMs;
    this.#after = after;
  }

  /**
   * Starts the time limit of a pull.
   * @param stalled is called with the reason when the limit is exceeded
   * @param answerMs a limit on the registry's first answer that other pulls do not extend
   * @param mayBeQueued whether the registry lets downloads wait for their turn, which the engine cannot tell from a stall
   */
  watch(stalled: (reason: string) => void, answerMs?: number, mayBeQueued = false): WatchedPull {
    let cancel = () => {};
    const own: Limit = {
      phase: "asking",
      hasData: false,
      restart: () => {
        const { phase } = own;
        const factor = mayBeQueued || phase === "queued" || phase === "unpacking" ? ENGINE_FACTOR : 1;
        const fixedMs = phase === "asking" && !mayBeQueued ? answerMs : undefined;
        const limitMs = fixedMs ?? this.#stalledMs * factor;
        if (fixedMs === undefined) this.#limits.add(own);
        cancel();
        cancel = this.#after(limitMs, () => {
          this.#limits.delete(own);
          // Only now do those that have waited behind it get their turn.
          if (own.hasData) this.#restart((other) => !other.hasData && other.phase !== "queued");
          stalled(stallText(phase, limitMs));
        });
      },
    };
    own.restart();
    return {
      advanced: (phase, isData = phase === "downloading") => {
        own.phase = phase;
        own.hasData ||= isData;
        own.restart();
        if (isData) this.#restart((other) => other !== own && other.phase !== "unpacking");
      },
      end: () => {
        cancel();
        this.#limits.delete(own);
      },
    };
  }

  #restart(isMeant: (limit: Limit) => boolean): void {
    for (const limit of [...this.#limits].filter(isMeant)) limit.restart();
  }
}

function stallText(phase: PullPhase, limitMs: number): string {
  const time = `${limitMs / 1000} seconds`;
  if (phase === "queued") return `the download has not started after ${time}; the engine is busy with other pulls`;
  if (phase === "unpacking") return `the engine has not unpacked the image in ${time}; check the node's disk`;
  return `no data received for ${time}`;
}
