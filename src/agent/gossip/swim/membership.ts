/** Applies rumours to the member table by SWIM's rules of precedence, refutes those about this member, and ends suspicions. */
import type { Accusation, Alive, Peer, Rumour } from "../wire/messages.js";
import type { MemberRecord } from "../wire/packets.js";
import type { Awareness } from "./awareness.js";
import { isLive, type Member, type MemberTable } from "./member-table.js";
import { Suspicion } from "./suspicion.js";

export interface MembershipOptions {
  readonly self: Peer;
  /** The Unix time in milliseconds at which the monotonic time is 0. */
  readonly epochMs: number;
  readonly table: MemberTable;
  readonly awareness: Awareness;
  /** Is called with each rumour that is news. */
  readonly spread: (rumour: Rumour) => void;
  /** Is called when a member appears, or changes its state or address. */
  readonly changed: (member: Member, before: Member | undefined) => void;
}

/**
 * Returns the highest incarnation that is believed. A forged 2^32 - 1 could never be refuted, so the limit is the Unix time in seconds: whatever
 * is believed now can be outbid a second later. Real incarnations are small, so a wrong clock does no harm.
 */
export function maxIncarnation(unixMs: number): number {
  return Math.min(0xffff_fffe, 2 ** 20 + Math.floor(unixMs / 1000));
}

export class Membership {
  readonly #options: MembershipOptions;
  readonly #suspicions = new Map<string, Suspicion>();
  #incarnation = 1;

  constructor(options: MembershipOptions) {
    this.#options = options;
  }

  /** The number of live members, with this one. */
  get groupSize(): number {
    return this.#options.table.liveCount + 1;
  }

  /** What this member says of itself. */
  get alive(): Alive {
    return { kind: "alive", incarnation: this.#incarnation, ...this.#options.self };
  }

  /** When the next suspicion ends. */
  get deadlineMs(): number {
    let earliestMs = Infinity;
    for (const { deadlineMs } of this.#suspicions.values()) earliestMs = Math.min(earliestMs, deadlineMs);
    return earliestMs;
  }

  /** Returns the rumour that tells what this member believes of another. */
  rumourOf({ name, address, port, incarnation, state }: MemberRecord): Rumour {
    if (state === "alive") return { kind: "alive", name, address, port, incarnation };
    const from = state === "left" ? name : this.#options.self.name;
    return { kind: state === "suspect" ? "suspect" : "dead", name, incarnation, from };
  }

  /** Applies a rumour, and passes it on if it is news. */
  hear(rumour: Rumour, nowMs: number): void {
    if (this.#apply(rumour, nowMs)) this.#options.spread(rumour);
  }

  /** Applies the other side of a push/pull. */
  merge(records: readonly MemberRecord[], nowMs: number): void {
    // What a member learns by joining is news to nobody else.
    const isJoining = this.groupSize === 1;
    for (const record of records) {
      // After a partition each side holds the other for dead, so a death is only a suspicion here, which can be refuted in time.
      const rumour = this.rumourOf(record.state === "dead" ? { ...record, state: "suspect" } : record);
      if (this.#apply(rumour, nowMs) && !isJoining) this.#options.spread(rumour);
    }
  }

  /** Declares the suspects dead whose time is over. */
  expire(nowMs: number): void {
    for (const [name, { deadlineMs }] of this.#suspicions) {
      if (deadlineMs > nowMs) continue;
      this.#suspicions.delete(name);
      this.hear(this.rumourOf({ ...this.#options.table.get(name)!, state: "dead" }), nowMs);
    }
  }

  postpone(stalledMs: number, nowMs: number): void {
    for (const suspicion of this.#suspicions.values()) suspicion.postpone(stalledMs, nowMs);
  }

  /** @returns whether the rumour is news about another member */
  #apply(rumour: Rumour, nowMs: number): boolean {
    if (rumour.incarnation > maxIncarnation(this.#options.epochMs + nowMs)) return false;
    if (rumour.name === this.#options.self.name) {
      this.#refute(rumour);
      return false;
    }
    const known = this.#options.table.get(rumour.name);
    if (rumour.kind !== "alive") return known !== undefined && this.#accuse(known, rumour, nowMs);
    if (known && rumour.incarnation <= known.incarnation) return false;
    return this.#store(rumour, "alive", rumour.incarnation, nowMs);
  }

  #accuse(known: Member, { kind, name, incarnation, from }: Accusation, nowMs: number): boolean {
    if (incarnation < known.incarnation || !isLive(known)) return false;
    if (kind === "dead") return this.#store(known, from === name ? "left" : "dead", incarnation, nowMs);
    const suspicion = this.#suspicions.get(name);
    if (suspicion && incarnation === known.incarnation) return suspicion.confirm(from, nowMs);
    this.#store(known, "suspect", incarnation, nowMs);
    this.#suspicions.set(name, new Suspicion(from, this.groupSize, nowMs));
    return true;
  }

  #store({ name, address, port }: Peer, state: Member["state"], incarnation: number, nowMs: number): boolean {
    const before = this.#options.table.get(name);
    const sinceMs = before?.state === state ? before.sinceMs : nowMs;
    const member = { name, address, port, state, incarnation, sinceMs };
    if (!this.#options.table.set(member)) return false;
    this.#suspicions.delete(name);
    if (before?.state !== state || !isSamePlace(before, member)) this.#options.changed(member, before);
    return true;
  }

  /** Outbids what is wrong about this member. That includes what is left from before a restart, at which the incarnation begins anew. */
  #refute(rumour: Rumour): void {
    const isCurrent = rumour.incarnation >= this.#incarnation;
    if (rumour.kind === "alive") {
      const isTrue = rumour.incarnation === this.#incarnation && isSamePlace(rumour, this.#options.self);
      if (!isCurrent || isTrue) return;
    } else if (isCurrent) this.#options.awareness.worsen();
    // Whoever sends an old accusation has missed its refutation, which is therefore repeated.
    if (isCurrent) this.#incarnation = rumour.incarnation + 1;
    this.#options.spread(this.alive);
  }
}

export function isSamePlace(one: Peer, other: Peer): boolean {
  return one.address === other.address && one.port === other.port;
}
