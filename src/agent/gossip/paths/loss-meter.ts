/**
 * Measures how many probes a working path loses. A probe counts only if the next one, which takes the same route, is answered. So an outage, a restart
 * or a task that has ended adds one loss at most. No clock is involved, so late answers and a stalled agent add none. The class is pure.
 */

export interface Loss {
  readonly probes: number;
  readonly lost: number;
}

interface Probe {
  readonly sandboxId: string;
  readonly address: string;
  readonly token: number;
}

interface Trial {
  readonly probe: Probe;
  next?: Probe;
  isAnswered: boolean;
}

/** The probes that the rate is taken from. With two a second, that is a minute and a half. */
const WINDOW = 180;
/** The loss is over after this many answers in a row. With 15 % loss, chance does that once in 17,000 times. */
const CLEAN_RUN = 60;
const MAX_TRIALS = 16;

export class LossMeter {
  #trials: Trial[] = [];
  /** Whether each probe was lost, from the first that was. It is empty on a good path. */
  #outcomes: boolean[] = [];

  get loss(): Loss | undefined {
    const probes = this.#outcomes.length;
    return probes === 0 ? undefined : { probes, lost: this.#outcomes.filter(Boolean).length };
  }

  /** @param isSample whether its route has answered before, and the route of the next probe does not depend on its fate */
  sent(probe: Probe, isSample: boolean): void {
    const last = this.#trials.at(-1);
    if (last) last.next ??= probe;
    if (isSample && this.#trials.push({ probe, isAnswered: false }) > MAX_TRIALS) this.#trials.shift();
  }

  /** @param failedSandboxIds those that may have missed answers */
  record(tokens: ReadonlySet<number>, failedSandboxIds: ReadonlySet<string>): void {
    this.#trials = this.#trials.filter((trial) => {
      const { probe, next } = trial;
      if (failedSandboxIds.has(probe.sandboxId)) return false;
      trial.isAnswered ||= tokens.has(probe.token);
      if (!next || !tokens.has(next.token)) return true;
      if (next.address === probe.address && next.sandboxId === probe.sandboxId) this.#count(!trial.isAnswered);
      return false;
    });
  }

  #count(isLost: boolean): void {
    if (this.#outcomes.push(isLost) > WINDOW) this.#outcomes.shift();
    if (!this.#outcomes.slice(-CLEAN_RUN).includes(true)) this.#outcomes = [];
  }
}
