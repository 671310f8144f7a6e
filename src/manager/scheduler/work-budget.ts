/**
 * Limits how much one slice of work may do before other work gets its turn, in units of roughly 0.1 µs. The units are counted, not timed, so
 * that decisions do not depend on how fast the machine is.
 */
export class WorkBudget {
  #left: number;

  constructor(units: number) {
    this.#left = units;
  }

  static unlimited(): WorkBudget {
    return new WorkBudget(Number.POSITIVE_INFINITY);
  }

  get isSpent(): boolean {
    return this.#left <= 0;
  }

  /**
   * Deducts units from the budget.
   * @returns whether there was anything left to spend from
   */
  spend(units: number): boolean {
    if (this.#left <= 0) return false;
    this.#left -= units;
    return true;
  }
}
