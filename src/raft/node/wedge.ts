import type { RaftNodeOptions } from "./options.js";

/**
 * Detects a leader that cannot commit anything although its peers hear it. No member notices this fault, so the leader transfers
 * leadership. An applied entry is both committed and on this member's disk, so this also detects a disk that hangs.
 */
export class Wedge {
  #stalledTicks = 0;
  #ticksSinceTransfer = Number.POSITIVE_INFINITY;
  #applied = 0;

  /**
   * Advances the time.
   * @param timeoutTicks the ticks without progress after which leadership is transferred, which happens at most once in twice that time
   * @returns whether to transfer leadership now
   */
  tick(timeoutTicks: number, isLeading: boolean, applied: number, lastIndex: number): boolean {
    this.#ticksSinceTransfer++;
    if (!isLeading || applied !== this.#applied || applied === lastIndex) {
      this.#applied = applied;
      this.#stalledTicks = 0;
      return false;
    }
    this.#stalledTicks++;
    if (this.#stalledTicks < timeoutTicks || this.#ticksSinceTransfer < 2 * timeoutTicks) return false;
    this.#stalledTicks = 0;
    this.#ticksSinceTransfer = 0;
    return true;
  }
}

/** Transfers leadership away from a leader that makes no progress. */
export function giveWay(transfer: () => Promise<unknown>, log: RaftNodeOptions<unknown>["log"]): void {
  log("raft: nothing gets through from this member: leadership goes to another", "warning");
  transfer().catch((error: unknown) => log(`raft: leadership stays: ${(error as Error).message}`, "warning"));
}
