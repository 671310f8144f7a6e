/** Lifeguard's local health: a member that has signs of being slow or cut off itself waits longer for the answers of others. */

const MAX_SCORE = 7;

export class Awareness {
  /** 0 is healthy. */
  #score = 0;

  scale(durationMs: number): number {
    return durationMs * (this.#score + 1);
  }

  /** Notes a probe that was answered. */
  improve(): void {
    this.#score = Math.max(0, this.#score - 1);
  }

  /** Notes signs of trouble: nacks that are missing, a suspicion of this member, or a timer that was late. */
  worsen(signs = 1): void {
    this.#score = Math.min(MAX_SCORE, this.#score + signs);
  }
}
