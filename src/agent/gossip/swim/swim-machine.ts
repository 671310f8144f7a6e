/**
 * One member of a SWIM group, as a pure machine: it is given messages, the monotonic time and random numbers, and says what to send. After each
 * input the caller carries out {@link SwimMachine.drain} and sets its timer to {@link SwimMachine.deadlineMs}. See docs/design/swim.md.
 */
import { type Endpoint, encodeMessage, type Message, type Peer, type Ping } from "../wire/messages.js";
import {
  DATAGRAM_ROOM_BYTES,
  encodeDatagram,
  MAX_PARTS,
  PART_OVERHEAD_BYTES,
  type PushPull,
  type StreamMessage,
} from "../wire/packets.js";
import { Awareness } from "./awareness.js";
import { BroadcastQueue } from "./broadcast-queue.js";
import { isLive, type Member, MemberTable, type Random } from "./member-table.js";
import { isSamePlace, Membership } from "./membership.js";
import { Prober } from "./prober.js";
import { SeedSchedule } from "./seed-schedule.js";
import {
  GOSSIP_FANOUT,
  GOSSIP_INTERVAL_MS,
  pushPullIntervalMs,
  retransmitLimit,
  STREAM_TIMEOUT_MS,
  slowdown,
} from "./timing.js";

export interface SwimOptions {
  readonly self: Peer;
  /** Returns the canonical addresses at which members should be, on the port of this one. */
  readonly seeds: () => Iterable<string>;
  readonly random: Random;
  /** The Unix time in milliseconds at which the monotonic time is 0. */
  readonly epochMs: number;
  /** Returns the application's part of a push/pull, if it has one. */
  readonly userState?: () => Uint8Array | undefined;
}

/** Connect, send the request, and give the answer to {@link SwimMachine.receiveAnswer}. A failure needs no report. */
export interface Exchange {
  readonly kind: "exchange";
  readonly to: Endpoint;
  /** To be called once the connection stands, so that a closed port does not cost the encoding of the member table. */
  readonly request: () => StreamMessage;
  readonly timeoutMs: number;
}

export type Output =
  | { readonly kind: "datagram"; readonly to: Endpoint; readonly content: Uint8Array }
  | Exchange
  | { readonly kind: "member"; readonly member: Member }
  | { readonly kind: "user"; readonly payload: Uint8Array; readonly from: string };

/** A tick that is later than this shows that the process was held up. */
const STALL_MS = 250;
/** The number of members that a leaving one tells; they tell the rest. */
const FAREWELLS = 8;
const NO_USER_STATE = new Uint8Array();

export class SwimMachine {
  readonly #options: SwimOptions;
  readonly #awareness = new Awareness();
  readonly #queue = new BroadcastQueue();
  readonly #table: MemberTable;
  readonly #membership: Membership;
  readonly #prober: Prober;
  readonly #seeds: SeedSchedule;
  #outputs: Output[] = [];
  #periods = 0;
  #pushPullAtMs: number;
  #lastGossipMs = -Infinity;
  /** Infinity while there is nothing to tell, or nobody. */
  #gossipAtMs = Infinity;

  constructor(options: SwimOptions, nowMs: number) {
    const { self, random, epochMs } = options;
    const table = new MemberTable(random);
    const awareness = this.#awareness;
    this.#options = options;
    this.#table = table;
    this.#seeds = new SeedSchedule(random);
    this.#membership = new Membership({
      self,
      epochMs,
      table,
      awareness,
      spread: (rumour) => this.#queue.add(`member ${rumour.name}`, encodeMessage(rumour)),
      changed: (member, before) => this.#changed(member, before),
    });
    this.#prober = new Prober(
      {
        self,
        table,
        awareness,
        membership: this.#membership,
        send: (to, messages) => this.#send(to, messages),
        pingByStream: (to, ping, timeoutMs) =>
          this.#outputs.push({ kind: "exchange", to, request: () => ping, timeoutMs }),
      },
      nowMs,
    );
    this.#pushPullAtMs = nowMs + random() * pushPullIntervalMs(1);
  }

  /** When {@link tick} is due. */
  get deadlineMs(): number {
    return Math.min(this.#prober.deadlineMs, this.#membership.deadlineMs, this.#gossipAtMs);
  }

  get incarnation(): number {
    return this.#membership.alive.incarnation;
  }

  /** Returns the other members, including those that died or left recently. */
  members(): Member[] {
    return this.#table.all();
  }

  /** Returns what there is to do since the last call. */
  drain(): Output[] {
    const outputs = this.#outputs;
    this.#outputs = [];
    return outputs;
  }

  tick(nowMs: number): void {
    const lateMs = nowMs - this.deadlineMs;
    if (lateMs > STALL_MS) {
      this.#prober.abandon();
      this.#membership.postpone(lateMs, nowMs);
      this.#awareness.worsen();
    }
    this.#membership.expire(nowMs);
    // Slow work is done at the start of a probe's period, so that an idle member wakes once a second.
    if (this.#prober.tick(nowMs)) this.#maintain(nowMs);
    if (this.#gossipAtMs <= nowMs) this.#gossip(nowMs);
    this.#planGossip(nowMs);
  }

  receiveDatagram(messages: readonly Message[], from: Endpoint, nowMs: number): void {
    for (const message of messages) {
      if (message.kind === "ack" || message.kind === "nack") this.#prober.answered(message);
      else if (message.kind === "user") this.#outputs.push({ ...message, from: from.address });
      else if ("incarnation" in message) this.#membership.hear(message, nowMs);
    }
    // The request comes last, so that its answer carries a refutation. Members send one in a datagram; answering more would amplify an attack.
    const request = messages.find(({ kind }) => kind === "ping" || kind === "indirectPing");
    if (request?.kind === "ping") this.#answerPing(request, from);
    if (request?.kind === "indirectPing") this.#prober.relay(request, request.source ?? from, nowMs);
    this.#planGossip(nowMs);
  }

  /** Takes the message of a connection that another member has opened. @returns the answer, if there is one */
  receiveStream(message: StreamMessage, from: string, nowMs: number): StreamMessage | undefined {
    if (message.kind === "user") this.#outputs.push({ ...message, from });
    if (message.kind === "ping" && this.#isAddressed(message)) return { kind: "ack", sequence: message.sequence };
    if (message.kind !== "pushPull") return undefined;
    this.#merge(message, from, nowMs);
    return this.#state(message.isJoin);
  }

  /** Takes the answer of an {@link Exchange}. */
  receiveAnswer(message: StreamMessage, nowMs: number, from = ""): void {
    if (message.kind === "ack") this.#prober.answered(message);
    if (message.kind === "pushPull") this.#merge(message, from, nowMs);
  }

  /** Queues a user message that fits into a datagram, in place of the one with the same key. */
  broadcast(key: string, payload: Uint8Array, nowMs: number): void {
    this.#queue.add(`user ${key}`, encodeMessage({ kind: "user", payload }));
    this.#planGossip(nowMs);
  }

  /** Exchanges member tables and user states with one member. */
  pushPull(to: Endpoint, isJoin = false): void {
    this.#outputs.push({ kind: "exchange", to, request: () => this.#state(isJoin), timeoutMs: STREAM_TIMEOUT_MS });
  }

  /** Announces that this member leaves for good. The machine must get no input afterwards. */
  leave(): void {
    const content = encodeMessage(this.#membership.rumourOf({ ...this.#membership.alive, state: "left" }));
    for (const to of this.#table.sample(FAREWELLS)) this.#outputs.push({ kind: "datagram", to, content });
  }

  #state(isJoin: boolean): PushPull {
    const members = [{ ...this.#membership.alive, state: "alive" as const }, ...this.#table.all()];
    return { kind: "pushPull", isJoin, members, userState: this.#options.userState?.() ?? NO_USER_STATE };
  }

  #merge({ members, userState }: PushPull, from: string, nowMs: number): void {
    this.#membership.merge(members, nowMs);
    if (userState.length > 0) this.#outputs.push({ kind: "user", payload: userState, from });
    this.#planGossip(nowMs);
  }

  #changed(member: Member, before: Member | undefined): void {
    this.#outputs.push({ kind: "member", member });
    // If the new address is forged, gossip no longer reaches the member, which could then not refute it.
    if (before && !isSamePlace(before, member)) this.#send(before, [this.#membership.rumourOf(member)]);
  }

  #isAddressed({ name }: Ping): boolean {
    return name === "" || name === this.#options.self.name;
  }

  /** Besides the ack, the sender gets what it has to refute. A ping without a name comes from a member that does not know this one. */
  #answerPing(ping: Ping, from: Endpoint): void {
    if (!this.#isAddressed(ping)) return;
    const { sequence, name, source } = ping;
    const answer: Message[] = [{ kind: "ack", sequence }];
    if (name === "") answer.push(this.#membership.alive);
    const known = source && this.#table.get(source.name);
    if (known && (known.state !== "alive" || !isSamePlace(known, source)))
      answer.push(this.#membership.rumourOf(known));
    this.#send(source ?? from, answer);
  }

  #maintain(nowMs: number): void {
    const { groupSize } = this.#membership;
    this.#table.reap(nowMs);
    if (this.#periods++ % slowdown(groupSize) === 0) this.#contactSeeds(nowMs);
    if (nowMs < this.#pushPullAtMs) return;
    this.#pushPullAtMs = nowMs + pushPullIntervalMs(groupSize);
    for (const member of this.#table.sample(1, ({ state }) => state === "alive")) this.pushPull(member);
  }

  #contactSeeds(nowMs: number): void {
    const { self, seeds } = this.#options;
    const present = new Set([self.address]);
    for (const member of this.#table.all()) if (isLive(member)) present.add(member.address);
    const missing = [...seeds()].filter((address) => !present.has(address));
    for (const address of this.#seeds.choose(missing, this.#membership.groupSize, nowMs)) {
      const to = { address, port: self.port };
      this.pushPull(to, true);
      // This datagram joins the two where only UDP is open. Nothing rides on it, since it is probably lost.
      const parts = [this.#membership.alive, this.#prober.ping("")].map(encodeMessage);
      this.#outputs.push({ kind: "datagram", to, content: encodeDatagram(parts) });
    }
  }

  #planGossip(nowMs: number): void {
    if (this.#queue.size === 0 || this.#table.liveCount === 0) this.#gossipAtMs = Infinity;
    else if (this.#gossipAtMs === Infinity) this.#gossipAtMs = Math.max(nowMs, this.#lastGossipMs + GOSSIP_INTERVAL_MS);
  }

  #gossip(nowMs: number): void {
    this.#lastGossipMs = nowMs;
    this.#gossipAtMs = Infinity;
    for (const member of this.#table.sample(GOSSIP_FANOUT)) this.#send(member, []);
  }

  /** Sends messages in one datagram, and fills the rest of it from the queue. */
  #send(to: Endpoint, messages: readonly Message[]): void {
    const parts = messages.map(encodeMessage);
    const roomBytes = parts.reduce((room, { length }) => room - length - PART_OVERHEAD_BYTES, DATAGRAM_ROOM_BYTES);
    parts.push(...this.#queue.take(roomBytes, MAX_PARTS - parts.length, retransmitLimit(this.#membership.groupSize)));
    if (parts.length > 0) this.#outputs.push({ kind: "datagram", to, content: encodeDatagram(parts) });
  }
}
