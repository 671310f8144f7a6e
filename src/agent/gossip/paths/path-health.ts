/**
 * Judges one path by the probes that were sent through it and the answers. It counts unanswered probes as well as time, so a node that was stalled
 * itself accuses nobody. The class is pure.
 */
import { exponentialBackoffMs } from "../../../async/exponential-backoff.js";

export type PathState =
  /** No probe has been answered yet. The path is used. */
  | "unknown"
  | "reachable"
  | "unreachable"
  /** It answers again, and is used once it has done so for a while. */
  | "recovering";

/** A path is broken after this many unanswered probes in a row. With 2 % loss in each direction, chance does that once in 10^11 times. */
const MISSES = 8;
/** It must also have been silent for this long. With the interval of probes, that is less than the second after which TCP repeats a SYN. */
const SILENCE_MS = 600;
/** The same for a path that has never answered, because the other node may not have this node's row yet. */
const FIRST_SILENCE_MS = 3000;
/** A probe counts as missed after this long. */
const OVERDUE_MS = 200;
/** The delay of answers that lengthens both limits, at most. */
const MAX_LAG_MS = 1000;
/** How much of the longest delay is remembered after each answer. */
const LAG_DECAY = 0.9;
/** How long a path must answer before it is used again. The time doubles with each failure, up to the maximum. */
const HOLD = { firstMs: 1000, maxMs: 32_000 };
/** Failures are forgotten when a path has been in use for this long. */
const STABLE_MS = 60_000;
/** The number of unanswered probes whose late answers still count. */
const MAX_PENDING = 32;

export class PathHealth<Probe extends { readonly sentMs: number }> {
  #state: PathState = "unknown";
  #sinceMs: number;
  /** The probes since the last one that was answered, oldest first. */
  #pending: Probe[] = [];
  /** When the first of them was sent; undefined when there is none. */
  #silentSinceMs: number | undefined;
  #lagMs = 0;
  #failures = 0;
  #hasAnswered = false;

  constructor(nowMs: number) {
    this.#sinceMs = nowMs;
  }

  get state(): PathState {
    return this.#state;
  }

  /** When the path entered its state. */
  get sinceMs(): number {
    return this.#sinceMs;
  }

  get hasAnswered(): boolean {
    return this.#hasAnswered;
  }

  /** Whether new connections may use the path. */
  get isUsed(): boolean {
    return this.#state === "unknown" || this.#state === "reachable";
  }

  get pending(): readonly Probe[] {
    return this.#pending;
  }

  silentMs(nowMs: number): number {
    return nowMs - (this.#silentSinceMs ?? nowMs);
  }

  /** Whether a probe was missed, and the path is not known to be broken yet. */
  isInDoubt(nowMs: number): boolean {
    return this.#state !== "unreachable" && this.silentMs(nowMs) > OVERDUE_MS + 2 * this.#lagMs;
  }

  /** Whether it takes more probes to decide on a path that is in doubt. */
  get needsProbes(): boolean {
    return this.#pending.length < MISSES;
  }

  sent(probe: Probe): void {
    this.#silentSinceMs ??= probe.sentMs;
    if (this.#pending.push(probe) > MAX_PENDING) this.#pending.shift();
  }

  /** Forgets a probe whose answer could not have been received. */
  discard(probe: Probe): void {
    const [first] = this.#pending;
    this.#pending = this.#pending.filter((other) => other !== probe);
    if (first === probe && this.#state !== "unreachable") this.#silentSinceMs = this.#pending[0]?.sentMs;
  }

  /**
   * Records the answer to a pending probe.
   * @param checkedMs the last time at which the answer had not arrived yet
   */
  answered(probe: Probe, checkedMs: number, nowMs: number): void {
    this.#pending = this.#pending.slice(this.#pending.indexOf(probe) + 1);
    this.#silentSinceMs = this.#pending[0]?.sentMs;
    this.#lagMs = Math.min(MAX_LAG_MS, Math.max(checkedMs - probe.sentMs, this.#lagMs * LAG_DECAY));
    const holdMs = exponentialBackoffMs(HOLD, this.#failures - 1);
    if (!this.#hasAnswered) this.#enter("reachable", nowMs);
    else if (this.#state === "unreachable") this.#enter("recovering", nowMs);
    else if (this.#state === "recovering" && nowMs - this.#sinceMs >= holdMs) this.#enter("reachable", nowMs);
    this.#hasAnswered = true;
  }

  /** Decides whether the path is broken. All answers that have arrived must have been recorded. */
  judge(nowMs: number): void {
    const limitMs = this.#hasAnswered ? SILENCE_MS + 3 * this.#lagMs : FIRST_SILENCE_MS;
    if (this.#state === "unreachable" || this.needsProbes || this.silentMs(nowMs) < limitMs) return;
    if (this.#state === "reachable" && nowMs - this.#sinceMs >= STABLE_MS) this.#failures = 0;
    if (this.#hasAnswered) this.#failures++;
    this.#enter("unreachable", nowMs);
  }

  #enter(state: PathState, nowMs: number): void {
    this.#state = state;
    this.#sinceMs = nowMs;
  }
}
