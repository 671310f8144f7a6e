/**
 * Tracks which machine speaks for each member. A copy of a manager's machine has the same id and log, and if both were accepted, one
 * member would have two votes. The first machine is kept for as long as its stream is open.
 */
import type { TimerClock } from "../../async/clock.js";
import { failedPrecondition, unavailable } from "../../rpc/status-error.js";
import type { MemberId } from "../core/member-id.js";
import type { Sender } from "./incoming-messages.js";

/**
 * The time after the start of this member in which the others reconnect. Meanwhile, a member at the address in the log takes precedence, unless
 * that address does not answer. It spans a connect timeout and several of the longest reconnect backoffs.
 */
const STARTUP_GRACE_MS = 5000;

export interface MemberAddressResolver {
  /** Returns the address of a member according to the log; undefined when it is not known. */
  readonly resolveAddress: (id: MemberId) => string | undefined;
  /** Whether the member does not answer at that address. This is checked when the member connects from another one. */
  readonly isAway?: (id: MemberId) => boolean;
}

export class Senders {
  readonly #clock: TimerClock;
  readonly #members: MemberAddressResolver;
  readonly #present = new Map<MemberId, Sender>();
  #startedMs = 0;

  constructor(clock: TimerClock, members: MemberAddressResolver) {
    this.#clock = clock;
    this.#members = members;
  }

  /** Forgets all senders, because this member starts or stops. */
  begin(): void {
    this.#present.clear();
    this.#startedMs = this.#clock.now();
  }

  /**
   * Accepts the sender of a stream.
   * @returns a function that must be called when the stream has ended
   * @throws StatusError when the sender is a copy
   */
  admit(sender: Sender): () => void {
    const { id, address, instance } = sender;
    const first = this.#present.get(id);
    if (first && first.instance !== instance && first.address !== address) {
      throw failedPrecondition(
        `member ${id} is at ${first.address}, and this machine at ${address} has its identity; ` +
          'two machines cannot be the same manager, so this machine is refused; if this machine is a clone, run "tsctl leave --force" here, then join again',
      );
    }
    const { resolveAddress, isAway = () => false } = this.#members;
    const known = resolveAddress(id);
    const isEarly = this.#clock.now() - this.#startedMs < STARTUP_GRACE_MS && !isAway(id);
    if (!first && isEarly && address !== "" && known !== undefined && known !== address) {
      throw unavailable(
        `member ${id} was at ${known} and now connects from ${address}; the new address is not accepted yet, in case this machine is a clone and the original reconnects; try again in a few seconds`,
      );
    }
    this.#present.set(id, sender);
    return () => {
      if (this.#present.get(id) === sender) this.#present.delete(id);
    };
  }
}
