/**
 * An in-process replicated log that commits, loses leadership and restarts under the test's control. It keeps the guarantees of {@link Raft}: entries are
 * applied in order, and if one is lost, so are all later ones.
 */
import { type CommittedEntry, type Leadership, RaftError, type StateMachine } from "../../src/raft/node/raft.js";
import type { Proposal } from "../../src/store/proposer.js";
import type { ProposalLog } from "../../src/store/raft-proposer.js";

interface Waiting {
  readonly entry: CommittedEntry<Proposal>;
  resolve(): void;
  reject(error: Error): void;
}

const SELF = "17";

/** A batch lets some turns of the event loop pass between its transactions. */
const MAX_IDLE_TURNS = 4;

export class ScriptedLog implements ProposalLog {
  readonly id = SELF;
  /** The committed entries. */
  readonly entries: CommittedEntry<Proposal>[] = [];
  readonly #machine: StateMachine<Proposal>;
  #uncommitted: Waiting[] = [];
  #lastIndex: number;
  #term = 1;
  #leads = true;
  /** The number of uncommitted entries at which further proposals are refused as busy. */
  capacity = Number.POSITIVE_INFINITY;
  /** Whether a refused proposal throws synchronously or rejects. */
  refuses: "throws" | "rejects" = "throws";

  constructor(machine: StateMachine<Proposal>, lastIndex = 0) {
    this.#machine = machine;
    this.#lastIndex = lastIndex;
  }

  get leadership(): Leadership {
    return { role: this.#leads ? "leader" : "follower", leader: this.#leads ? SELF : "0", term: this.#term };
  }

  get nextIndex(): number | undefined {
    return this.#leads ? this.#lastIndex + 1 : undefined;
  }

  get waiting(): number {
    return this.#uncommitted.length;
  }

  propose(data: Uint8Array, local: Proposal): Promise<void> {
    if (!this.#leads) return this.#refuse("not-leader");
    if (this.#uncommitted.length >= this.capacity) return this.#refuse("busy");
    this.#lastIndex++;
    const entry = { index: this.#lastIndex, term: this.#term, data, local };
    return new Promise((resolve, reject) => this.#uncommitted.push({ entry, resolve, reject }));
  }

  /** Commits and applies the oldest `count` uncommitted entries. */
  commit(count = this.#uncommitted.length): void {
    const safe = this.#uncommitted.splice(0, count);
    this.#apply(safe.map(({ entry }) => entry));
    for (const { resolve } of safe) resolve();
  }

  /** Keeps committing until no more proposals arrive. */
  async settle(): Promise<void> {
    for (let idleTurns = 0; idleTurns < MAX_IDLE_TURNS; idleTurns++) {
      await new Promise((resolve) => setImmediate(resolve));
      if (this.#uncommitted.length === 0) continue;
      this.commit();
      idleTurns = 0;
    }
  }

  /**
   * Loses leadership to another member.
   * @param survivors how many uncommitted entries the new leader has; the rest are lost
   * @param told whether waiting proposers are notified now; otherwise they never are
   */
  depose(survivors: number, told = true): void {
    const kept = this.#uncommitted.slice(0, survivors);
    const gone = this.#uncommitted.slice(survivors);
    this.#uncommitted = [];
    this.#leads = false;
    this.#lastIndex -= gone.length;
    const unknown = () => new RaftError("outcome-unknown", "this manager ceased to be the leader");
    if (told) for (const { reject } of [...kept, ...gone]) reject(unknown());
    // The new leader commits them after all.
    this.#apply(kept.map(({ entry }) => entry));
  }

  /** Applies an entry from another leader. */
  follow(data: Uint8Array): void {
    this.#lastIndex++;
    this.#apply([{ index: this.#lastIndex, term: this.#term, data, local: undefined }]);
  }

  elect(): void {
    this.#term++;
    this.#leads = true;
    // A leader begins with an empty entry.
    this.follow(new Uint8Array(0));
  }

  #apply(entries: readonly CommittedEntry<Proposal>[]): void {
    this.entries.push(...entries);
    this.#machine.apply(entries);
  }

  #refuse(code: "not-leader" | "busy"): Promise<void> {
    const error = new RaftError(code, `scripted: ${code}`);
    if (this.refuses === "throws") throw error;
    return Promise.reject(error);
  }
}
