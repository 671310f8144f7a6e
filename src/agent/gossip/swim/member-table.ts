/** Stores the other members, and chooses among the live ones, which are those that are alive or suspect. */
import type { MemberRecord } from "../wire/packets.js";

export interface Member extends MemberRecord {
  /** When the member entered its state. */
  readonly sinceMs: number;
}

/** Returns a number in [0, 1). */
export type Random = () => number;

export const MAX_MEMBERS = 8192;
/** How long a member that died or left is remembered, so that old rumours do not revive it. It is longer than a push/pull interval. */
export const RETENTION_MS = 600_000;

export function isLive({ state }: MemberRecord): boolean {
  return state === "alive" || state === "suspect";
}

export class MemberTable {
  readonly #random: Random;
  readonly #members = new Map<string, Member>();
  /** The names of the live members, in no order. */
  readonly #live: string[] = [];
  /** The names of the others, in the order in which they went. */
  readonly #gone = new Set<string>();
  /** The names that are still to be probed in this round, the next one last. */
  readonly #round: string[] = [];

  constructor(random: Random) {
    this.#random = random;
  }

  get liveCount(): number {
    return this.#live.length;
  }

  get(name: string): Member | undefined {
    return this.#members.get(name);
  }

  all(): Member[] {
    return [...this.#members.values()];
  }

  /** Adds or replaces a member. @returns false when the table is full of live members */
  set(member: Member): boolean {
    const { name } = member;
    const before = this.#members.get(name);
    if (!before && this.#members.size === MAX_MEMBERS) {
      const [oldest] = this.#gone;
      if (oldest === undefined) return false;
      this.#forget(oldest);
    }
    this.#members.set(name, member);
    const wasLive = before !== undefined && isLive(before);
    if (isLive(member) && !wasLive) {
      this.#gone.delete(name);
      this.#live.push(name);
      this.#schedule(name);
    } else if (!isLive(member)) {
      if (wasLive) this.#live.splice(this.#live.indexOf(name), 1);
      this.#gone.add(name);
    }
    return true;
  }

  /** Forgets the members that went long ago. */
  reap(nowMs: number): void {
    for (const name of this.#gone) {
      if (nowMs - this.#members.get(name)!.sinceMs < RETENTION_MS) return;
      this.#forget(name);
    }
  }

  /** Returns the next member to probe: each live one has its turn in every round, in an order of that round. */
  nextToProbe(): Member | undefined {
    while (this.#live.length > 0) {
      if (this.#round.length === 0) for (const name of this.#live) this.#schedule(name);
      const member = this.#members.get(this.#round.pop()!);
      if (member && isLive(member)) return member;
    }
    return undefined;
  }

  /** Returns up to `count` different live members at random. */
  sample(count: number, isWanted: (member: Member) => boolean = () => true): Member[] {
    const live = this.#live;
    const chosen: Member[] = [];
    for (let at = 0; at < live.length && chosen.length < count; at++) {
      swap(live, at, at + Math.floor(this.#random() * (live.length - at)));
      const member = this.#members.get(live[at]!)!;
      if (isWanted(member)) chosen.push(member);
    }
    return chosen;
  }

  #schedule(name: string): void {
    const round = this.#round;
    if (round.length === MAX_MEMBERS) return;
    round.push(name);
    swap(round, round.length - 1, Math.floor(this.#random() * round.length));
  }

  #forget(name: string): void {
    this.#gone.delete(name);
    this.#members.delete(name);
  }
}

function swap(names: string[], one: number, other: number): void {
  const name = names[one]!;
  names[one] = names[other]!;
  names[other] = name;
}
