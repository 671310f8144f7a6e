/** Repeats one route check of one task. */
import { CheckOutcome, type CheckResult } from "../../../api/generated/tswarm/v1/route_checks.js";
import type { Clock } from "../../../async/clock.js";
import { passes } from "../../../model/ingress/check-results.js";
import {
  type CheckAnswer,
  type CheckState,
  checkIntervalMs,
  isInDoubt,
  judgeAnswer,
  SHORT_INTERVAL_MS,
} from "../../../model/ingress/check-verdict.js";

export interface CheckLoopOptions {
  readonly clock: Clock;
  /** @returns undefined if the node could not ask, which says nothing about the task */
  ask(signal: AbortSignal): Promise<CheckAnswer | undefined>;
  onAnswer(): void;
}

/** A single shared error, because creating one takes longer than a check. */
const ENDED = new Error("the wait of a route check has ended");

/** So many failures make a task fail that has passed. */
const MAX_CHECKS_AT_ONCE = 3;

export class CheckLoop {
  /** Resolves after the first attempt. */
  readonly asked: Promise<void>;
  readonly #options: CheckLoopOptions;
  readonly #stop = new AbortController();
  #wake = new AbortController();
  #state: CheckState;
  #sinceMs: number;
  #askedMs = Number.NEGATIVE_INFINITY;
  #suspectedMs = Number.NEGATIVE_INFINITY;
  /** Those who wait for the result of a check that has yet to begin. */
  readonly #waiting: (() => void)[] = [];

  constructor(result: CheckResult, options: CheckLoopOptions) {
    this.#options = options;
    this.#state = { result, failures: 0 };
    this.#sinceMs = result.hasPassed ? Number.NEGATIVE_INFINITY : options.clock.steady();
    // An agent that adopts many tasks spreads their checks.
    this.asked = this.#check(passes(result) ? Math.random() * SHORT_INTERVAL_MS : 0);
    void this.#repeat();
  }

  get result(): CheckResult {
    return this.#state.result;
  }

  /** Brings the next check forward, because visitors' requests fail. */
  suspect(): void {
    this.#suspectedMs = this.#options.clock.steady();
    this.#wake.abort(ENDED);
  }

  /** Checks at once, and again while a task that has passed is in doubt. Resolves also when the loop is stopped. */
  async checkNow(): Promise<void> {
    for (let left = MAX_CHECKS_AT_ONCE; left > 0 && !this.#stop.signal.aborted; left--) {
      await new Promise<void>((resolve) => {
        this.#waiting.push(resolve);
        this.#wake.abort(ENDED);
      });
      if (!isInDoubt(this.#state)) return;
    }
  }

  stop(): void {
    this.#stop.abort(ENDED);
    this.#wake.abort(ENDED);
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  async #repeat(): Promise<void> {
    await this.asked;
    while (!this.#stop.signal.aborted)
      await this.#check(checkIntervalMs(this.#state, this.#options.clock.steady() - this.#sinceMs));
  }

  async #check(afterMs: number): Promise<void> {
    const { clock, ask } = this.#options;
    const { signal } = this.#stop;
    const lastMs = this.#askedMs;
    const isSuspect = (): boolean => this.#suspectedMs > lastMs;
    const dueMs = clock.steady() + afterMs;
    const leftMs = (): number => (isSuspect() ? Math.min(dueMs, lastMs + SHORT_INTERVAL_MS) : dueMs) - clock.steady();
    while (leftMs() > 0 && !signal.aborted && this.#waiting.length === 0) {
      this.#wake = new AbortController();
      await clock.pause(leftMs(), this.#wake.signal);
    }
    this.#askedMs = clock.steady();
    const waiting = this.#waiting.splice(0);
    const answer = signal.aborted ? undefined : await ask(signal);
    if (answer && !signal.aborted) this.#judge(answer, isSuspect());
    for (const resolve of waiting) resolve();
  }

  #judge(answer: CheckAnswer, isSuspect: boolean): void {
    const { clock, onAnswer } = this.#options;
    const { outcome, hasPassed } = this.result;
    // The task's status already says that it does not listen yet.
    if (outcome === CheckOutcome.CHECK_PENDING && answer.failure === CheckOutcome.CHECK_REFUSED) return;
    this.#state = judgeAnswer(this.#state, answer, isSuspect);
    if (this.result.hasPassed && !hasPassed) this.#sinceMs = clock.steady();
    onAnswer();
  }
}
