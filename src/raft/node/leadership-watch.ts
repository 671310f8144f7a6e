/** Announces leadership changes to this member's users. They learn of their own leadership only once it can be used. */
import type { Log } from "../../log/log.js";
import type { RaftMachine } from "../core/machine.js";
import { NOBODY } from "../core/member-id.js";
import { Listeners } from "./listeners.js";
import type { Leadership } from "./raft.js";

export class LeadershipWatch {
  readonly #core: Pick<RaftMachine, "role" | "leader" | "term" | "lastIndex">;
  readonly #listeners: Listeners<readonly [Leadership]>;
  #current: Leadership;
  /** The term that this member leads, or will lead once the entry that opened it is applied. */
  #ownTerm = 0;
  #opensAt = 0;
  #leaderlessTicks = 0;

  constructor(core: Pick<RaftMachine, "role" | "leader" | "term" | "lastIndex">, log: Log) {
    this.#core = core;
    this.#listeners = new Listeners("leadership", log);
    this.#current = { role: "follower", leader: NOBODY, term: core.term };
  }

  get current(): Leadership {
    return this.#current;
  }

  /** Whether this member leads, has announced it, and knows all entries that were committed in earlier terms. */
  get isLeading(): boolean {
    return this.#current.role === "leader" && this.#core.role === "leader" && this.#core.term === this.#current.term;
  }

  /** The ticks since this member last knew of a leader; 0 while there is one. A new leader may have been found since the last tick. */
  get leaderlessTicks(): number {
    return this.#core.leader === NOBODY ? this.#leaderlessTicks : 0;
  }

  tick(): void {
    this.#leaderlessTicks = this.#core.leader === NOBODY ? this.#leaderlessTicks + 1 : 0;
  }

  listen(listener: (leadership: Leadership) => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Reads the core's current role, leader and term. @returns what has changed, if anything has */
  update(applied: number): { readonly before: Leadership; readonly now: Leadership } | undefined {
    const { role, leader, term, lastIndex } = this.#core;
    if (role === "leader" && this.#ownTerm !== term) {
      this.#ownTerm = term;
      // Nothing has been proposed in this term yet, so the last entry is the empty one that opens it (section 8).
      this.#opensAt = lastIndex;
    }
    const leads = role === "leader" && applied >= this.#opensAt;
    const shown: Leadership["role"] = leads ? "leader" : role === "follower" ? "follower" : "candidate";
    const knownLeader = role === "leader" && !leads ? NOBODY : leader;
    const before = this.#current;
    if (before.role === shown && before.leader === knownLeader && before.term === term) return undefined;
    const now: Leadership = { role: shown, leader: knownLeader, term };
    this.#current = now;
    return { before, now };
  }

  announce(): void {
    this.#listeners.tell(this.#current);
  }

  /** Announces that this member does not lead and knows no leader, because it has stopped. */
  end(): void {
    if (this.#current.role === "follower" && this.#current.leader === NOBODY) return;
    this.#current = { role: "follower", leader: NOBODY, term: this.#current.term };
    this.announce();
  }
}
