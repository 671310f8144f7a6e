/** A leadership transfer that a follower asks for. Unlike a call to the leader, this also works when the leader is one of SwarmKit's managers. */
import type { RaftMachine } from "../core/machine.js";
import { timedOut } from "./errors.js";
import type { RaftError } from "./raft.js";

/** The request may be lost, and the leader abandons a transfer after an election timeout. It is sent this often, once in each. */
const ATTEMPTS = 5;

interface Waiter {
  resolve(): void;
  reject(error: RaftError): void;
  readonly intervalTicks: number;
  ticks: number;
}

export class LeadershipRequest {
  readonly #core: Pick<RaftMachine, "askForLeadership">;
  #waiters: Waiter[] = [];

  constructor(core: Pick<RaftMachine, "askForLeadership">) {
    this.#core = core;
  }

  /** Resolves when this member leads. @throws RaftError timeout */
  begin(electionTicks: number): Promise<void> {
    this.#core.askForLeadership();
    return new Promise((resolve, reject) =>
      this.#waiters.push({ resolve, reject, intervalTicks: electionTicks, ticks: 0 }),
    );
  }

  tick(): void {
    this.#waiters = this.#waiters.filter((waiter) => {
      const isOver = ++waiter.ticks >= ATTEMPTS * waiter.intervalTicks;
      if (isOver) waiter.reject(timedOut("the leadership transfer"));
      else if (waiter.ticks % waiter.intervalTicks === 0) this.#core.askForLeadership();
      return !isOver;
    });
  }

  granted(): void {
    for (const waiter of this.#waiters.splice(0)) waiter.resolve();
  }

  end(reason: () => RaftError): void {
    for (const waiter of this.#waiters.splice(0)) waiter.reject(reason());
  }
}
