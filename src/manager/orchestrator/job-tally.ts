/** Tracks the progress of a replicated job: how many of its slots are in which phase, updated slot by slot. */
import type { Slot } from "./slot.js";

export interface JobSize {
  readonly completions: number;
  readonly concurrent: number;
}

export type JobPhase =
  /** The slot has not started in this iteration. */
  | "open"
  | "running"
  | "complete"
  /** The slot has failed and will not be retried. */
  | "failed";

export class JobTally {
  readonly #phases = new Map<Slot, JobPhase>();
  readonly #counts: Record<JobPhase, number> = { open: 0, running: 0, complete: 0, failed: 0 };
  /** Every slot with a lower number has started. */
  #lowestOpen = 1;

  /** Records the current phase of a slot. */
  see(slot: Slot, phase: JobPhase): void {
    const before = this.#phases.get(slot);
    if (before !== undefined) this.#counts[before]--;
    if (phase === "open") {
      this.#phases.delete(slot);
      this.#lowestOpen = Math.min(this.#lowestOpen, Math.max(slot.number, 1));
    } else {
      this.#phases.set(slot, phase);
      this.#counts[phase]++;
    }
  }

  forget(slot: Slot): void {
    this.see(slot, "open");
  }

  clear(): void {
    this.#phases.clear();
    for (const phase of ["running", "complete", "failed"] as const) this.#counts[phase] = 0;
    this.#lowestOpen = 1;
  }

  /**
   * Returns the lowest slot numbers that have yet to start.
   * @param highest the highest slot number of the job
   * @param count how many numbers to return at most
   */
  lowestOpen(slotOf: (number: number) => Slot | undefined, highest: number, count: number): readonly number[] {
    const found: number[] = [];
    for (let number = this.#lowestOpen; number <= highest && found.length < count; number++) {
      const slot = slotOf(number);
      if (!slot || !this.#phases.has(slot)) found.push(number);
      else if (found.length === 0) this.#lowestOpen = number + 1;
    }
    return found;
  }

  /** How many slots to start now. Values that were lowered meanwhile do not stop running slots. */
  missing({ completions, concurrent }: JobSize): number {
    const { running, complete, failed } = this.#counts;
    return Math.max(0, Math.min(concurrent - running, completions - complete - failed - running));
  }
}
