/** SWIM's failure detector: probes one member in each period, directly and then through others and over TCP, and probes on behalf of others. */
import type { Answer, Endpoint, IndirectPing, Message, Peer, Ping } from "../wire/messages.js";
import type { Awareness } from "./awareness.js";
import type { Member, MemberTable } from "./member-table.js";
import type { Membership } from "./membership.js";
import { INDIRECT_PROBES, PROBE_INTERVAL_MS, PROBE_TIMEOUT_MS } from "./timing.js";

export interface ProberOptions {
  readonly self: Peer;
  readonly table: MemberTable;
  readonly membership: Membership;
  readonly awareness: Awareness;
  readonly send: (to: Endpoint, messages: readonly Message[]) => void;
  readonly pingByStream: (to: Endpoint, ping: Ping, timeoutMs: number) => void;
}

/** The limit on probes in progress on behalf of others. A member is asked for about one in a second, whatever the size of the group. */
export const MAX_RELAYS = 64;
/** A nack has to arrive before the asking member's period ends. */
const NACK_AFTER_MS = 0.8 * PROBE_TIMEOUT_MS;

interface Probe {
  readonly target: Member;
  readonly ping: Ping;
  /** When other members are asked; Infinity once they have been. */
  indirectAtMs: number;
  /** The number of members that were asked and have not answered; 1 if there was nobody to ask. */
  silent: number;
}

interface Relay {
  readonly to: Endpoint;
  /** The sequence number of the asking member. */
  readonly sequence: number;
  nackAtMs: number;
  readonly endMs: number;
}

export class Prober {
  readonly #options: ProberOptions;
  /** By the sequence number of this member's ping. */
  readonly #relays = new Map<number, Relay>();
  #sequence = 0;
  /** The probe of this period, until it is answered. */
  #probe: Probe | undefined;
  #periodEndMs: number;

  constructor(options: ProberOptions, nowMs: number) {
    this.#options = options;
    this.#periodEndMs = nowMs;
  }

  get deadlineMs(): number {
    let earliestMs = Math.min(this.#periodEndMs, this.#probe?.indirectAtMs ?? Infinity);
    for (const { nackAtMs } of this.#relays.values()) earliestMs = Math.min(earliestMs, nackAtMs);
    return earliestMs;
  }

  /** Returns a ping with a new sequence number. */
  ping(name: string): Ping {
    this.#sequence = (this.#sequence + 1) >>> 0;
    return { kind: "ping", sequence: this.#sequence, name, source: this.#options.self };
  }

  /** @returns whether a new period has begun */
  tick(nowMs: number): boolean {
    for (const [sequence, relay] of this.#relays) {
      if (relay.nackAtMs <= nowMs) {
        relay.nackAtMs = Infinity;
        this.#options.send(relay.to, [{ kind: "nack", sequence: relay.sequence }]);
      }
      if (relay.endMs <= nowMs) this.#relays.delete(sequence);
    }
    if (nowMs < this.#periodEndMs) {
      if (this.#probe && this.#probe.indirectAtMs <= nowMs) this.#askOthers(this.#probe, nowMs);
      return false;
    }
    if (this.#probe) this.#fail(this.#probe, nowMs);
    this.#begin(nowMs);
    return true;
  }

  /** Ends the probe of this period without a verdict. */
  abandon(): void {
    this.#probe = undefined;
  }

  answered({ kind, sequence }: Answer): void {
    const probe = this.#probe;
    if (probe?.ping.sequence === sequence) {
      if (kind === "nack") probe.silent = Math.max(0, probe.silent - 1);
      else {
        this.#probe = undefined;
        this.#options.awareness.improve();
      }
    }
    const relay = this.#relays.get(sequence);
    if (!relay || kind === "nack") return;
    this.#relays.delete(sequence);
    this.#options.send(relay.to, [{ kind: "ack", sequence: relay.sequence }]);
  }

  /** Probes a member on behalf of another. */
  relay({ sequence, target, wantsNack }: IndirectPing, to: Endpoint, nowMs: number): void {
    if (this.#relays.size === MAX_RELAYS) return;
    const ping = this.ping(target.name);
    const nackAtMs = wantsNack ? nowMs + NACK_AFTER_MS : Infinity;
    this.#relays.set(ping.sequence, { to, sequence, nackAtMs, endMs: nowMs + PROBE_INTERVAL_MS });
    this.#options.send(target, [ping]);
  }

  #begin(nowMs: number): void {
    const { table, awareness, membership, send } = this.#options;
    const target = table.nextToProbe();
    // A member that is alone has no probes by which it could recover.
    if (!target) awareness.improve();
    this.#periodEndMs = nowMs + awareness.scale(PROBE_INTERVAL_MS);
    this.#probe = undefined;
    if (!target) return;
    const ping = this.ping(target.name);
    this.#probe = { target, ping, indirectAtMs: nowMs + awareness.scale(PROBE_TIMEOUT_MS), silent: 1 };
    // Lifeguard's buddy system: a suspect is told so by everyone who probes it.
    send(target, target.state === "suspect" ? [membership.rumourOf(target), ping] : [ping]);
  }

  #askOthers(probe: Probe, nowMs: number): void {
    const { self, table, send, pingByStream } = this.#options;
    const { target, ping } = probe;
    const others = table.sample(INDIRECT_PROBES, ({ name, state }) => state === "alive" && name !== target.name);
    probe.indirectAtMs = Infinity;
    probe.silent = Math.max(1, others.length);
    for (const other of others)
      send(other, [{ kind: "indirectPing", sequence: ping.sequence, target, wantsNack: true, source: self }]);
    // One more datagram is much cheaper than a false suspicion, which the whole group hears of twice.
    send(target, [ping]);
    pingByStream(target, ping, this.#periodEndMs - nowMs);
  }

  #fail({ target, silent }: Probe, nowMs: number): void {
    const { awareness, membership } = this.#options;
    awareness.worsen(silent);
    membership.hear(membership.rumourOf({ ...target, state: "suspect" }), nowMs);
  }
}
