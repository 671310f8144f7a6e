/**
 * Tells drift from ordinary changes. While nothing is waiting to be applied, the kernel is as the data plane has left it, so whatever a
 * resync has to write was changed by somebody else.
 */
import type { DataPlaneProblem, DriftKind, Repair } from "./data-plane-protocol.js";

export class Repairs {
  #noted: Repair[] | undefined;
  #found: Repair[] = [];
  #sandboxId = "";

  /**
   * Runs a part of a resync, and keeps what it repairs. A part that fails has repaired nothing.
   * @param isSettled whether every change has been applied
   */
  watch(isSettled: boolean, sandboxId: string, resync: () => readonly DataPlaneProblem[]): readonly DataPlaneProblem[] {
    const noted: Repair[] = [];
    this.#noted = isSettled ? noted : undefined;
    this.#sandboxId = sandboxId;
    try {
      const problems = resync();
      if (problems.length === 0) this.#found.push(...noted);
      return problems;
    } finally {
      this.#noted = undefined;
    }
  }

  get isWatching(): boolean {
    return this.#noted !== undefined;
  }

  /** Records that objects were written although the wanted state was the same as before. @param example one of the writes */
  note(kind: DriftKind, objects: number, example = ""): void {
    if (objects > 0) this.#noted?.push({ kind, objects, example, sandboxId: this.#sandboxId });
  }

  /** Returns the repairs since the last call. */
  take(): readonly Repair[] {
    return this.#found.splice(0);
  }
}
