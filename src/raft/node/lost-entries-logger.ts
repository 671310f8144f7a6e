/** Logs when this member's disk has lost entries, and when they are recovered. */
import type { RaftMachine } from "../core/machine.js";
import type { RaftNodeOptions } from "./options.js";

export class LostEntriesLogger {
  readonly #core: Pick<RaftMachine, "lastIndex" | "lostUpTo">;
  readonly #log: RaftNodeOptions<unknown>["log"];
  #lostUpTo = 0;

  constructor(core: Pick<RaftMachine, "lastIndex" | "lostUpTo">, log: RaftNodeOptions<unknown>["log"]) {
    this.#core = core;
    this.#log = log;
  }

  update(): void {
    const { lastIndex, lostUpTo } = this.#core;
    if (lostUpTo === this.#lostUpTo) return;
    if (lostUpTo > 0) {
      this.#log(
        `raft: the disk has lost entries ${lastIndex + 1} to ${lostUpTo}, which this manager had acknowledged; this manager does not vote until the leader has resent the entries, which happens automatically`,
        "warning",
      );
    } else this.#log(`raft: all entries up to ${this.#lostUpTo}, which the disk had lost, are restored`);
    this.#lostUpTo = lostUpTo;
  }
}
