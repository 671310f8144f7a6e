/** A leadership transfer, as the outgoing leader sees it. */
import type { RaftMachine } from "../core/machine.js";
import { type MemberId, NOBODY } from "../core/member-id.js";
import { timedOut } from "./errors.js";
import { RaftError } from "./raft.js";

interface Waiter {
  resolve(leader: MemberId): void;
  reject(error: RaftError): void;
  ticksLeft: number;
}

export class LeadershipTransfer {
  readonly #core: Pick<RaftMachine, "transferLeadership" | "status" | "role" | "leader">;
  readonly #self: MemberId;
  #waiters: Waiter[] = [];

  constructor(core: Pick<RaftMachine, "transferLeadership" | "status" | "role" | "leader">, self: MemberId) {
    this.#core = core;
    this.#self = self;
  }

  /**
   * Starts a leader transfer.
   * @param isReachable selects the candidates when no target is given: the reachable member with the longest log becomes leader
   * @param isLastResort selects the candidates that become leader only when there are no others
   */
  begin(
    to: MemberId | undefined,
    isReachable: (id: MemberId) => boolean,
    timeoutTicks: number,
    isLastResort: (id: MemberId) => boolean = () => false,
  ): Promise<MemberId> {
    const target =
      to ?? this.#mostUpToDate((id) => isReachable(id) && !isLastResort(id)) ?? this.#mostUpToDate(isReachable);
    if (target === undefined) {
      return Promise.reject(new RaftError("busy", "no other voting manager is reachable to take over"));
    }
    if (!this.#core.transferLeadership(target)) {
      return Promise.reject(
        new RaftError(
          "busy",
          `leadership was not transferred, because the chosen manager (Raft member ${target}) does not vote yet, or is already the leader; choose another manager`,
        ),
      );
    }
    return new Promise((resolve, reject) => this.#waiters.push({ resolve, reject, ticksLeft: timeoutTicks }));
  }

  /** Checks who leads now, and resolves the pending transfers when it is another member. */
  resync(): void {
    const { leader } = this.#core;
    if (this.#waiters.length === 0 || leader === NOBODY || leader === this.#self) return;
    for (const waiter of this.#waiters.splice(0)) waiter.resolve(leader);
  }

  tick(): void {
    if (this.#waiters.length === 0) return;
    const isAbandoned = this.#core.role === "leader" && this.#core.status().transferee === NOBODY;
    const expired = this.#waiters.filter((waiter) => isAbandoned || --waiter.ticksLeft <= 0);
    this.#waiters = this.#waiters.filter((waiter) => !expired.includes(waiter));
    for (const waiter of expired) waiter.reject(timedOut("the leadership transfer"));
  }

  end(reason: () => RaftError): void {
    for (const waiter of this.#waiters.splice(0)) waiter.reject(reason());
  }

  #mostUpToDate(isReachable: (id: MemberId) => boolean): MemberId | undefined {
    const candidates = this.#core
      .status()
      .followers.filter(({ id, isLearner }) => id !== this.#self && !isLearner && isReachable(id));
    return candidates.sort((a, b) => b.match - a.match)[0]?.id;
  }
}
