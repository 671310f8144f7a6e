/** Chooses which states of a service get a line in an output that cannot be redrawn. The module is pure. */
import { readUpdate } from "../../../model/status/update-report.js";
import type { Progress } from "../../../operations/convergence/view.js";

/** After so long without a line, a wait says how far it is. */
export const SIGN_OF_LIFE_MS = 30_000;

type Milestone = "started" | "running" | "completed";

export class Milestones {
  #last: Milestone | undefined;

  /** Whether the service has just begun to change, or has just got all its tasks. The counts in between are no news. */
  isNew(progress: Progress): boolean {
    const before = this.#last;
    this.#last = this.#milestoneOf(progress);
    return this.#last !== before;
  }

  #milestoneOf({ converged, running, completed, wanted, stopping, step, slots }: Progress): Milestone | undefined {
    if (converged) return completed === undefined ? "running" : "completed";
    // The next state follows at once, and names the job that has the step's log.
    if (step !== undefined) return readUpdate({ message: step }).kind === "step-next" ? this.#last : "started";
    if (running !== wanted || running === 0) return "started";
    const isSettled = stopping === 0 && slots.every(({ reason }) => reason === "");
    return isSettled ? "running" : (this.#last ?? "started");
  }
}

export function waitedText(waitedMs: number): string {
  const seconds = Math.round(waitedMs / 1000);
  return `still waiting after ${seconds < 120 ? `${seconds} s` : `${Math.floor(seconds / 60)} min ${seconds % 60} s`}`;
}
