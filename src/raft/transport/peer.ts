/** The connection to another member, with the outbox of messages for it. It reconnects whenever the connection breaks. */

import { type ChannelCredentials, status } from "@grpc/grpc-js";
import type { Message } from "../../api/generated/raftpb/raft.js";
import type { TimerClock } from "../../async/clock.js";
import { exponentialBackoffMs } from "../../async/exponential-backoff.js";
import type { Log } from "../../log/log.js";
import type { MemberId } from "../core/member-id.js";
import type { TransportLimits } from "./limits.js";
import { MessageStream, type StreamEnd } from "./message-stream.js";
import { Outbox } from "./outbox.js";
import { isMemberRemovedError, PeerChannel } from "./peer-channel.js";
import { ReportLimiter } from "./report-limiter.js";
import { SwarmKitCalls } from "./swarmkit-calls.js";
import type { PeerStatus } from "./transport.js";

/** The settings that all peers of one transport share. */
export interface PeerSettings {
  readonly credentials: () => ChannelCredentials;
  /** The start of each batch, as batchHead creates it. A change applies to new connections. */
  head: Buffer;
  readonly limits: TransportLimits;
  readonly clock: TimerClock;
  readonly random: () => number;
  readonly hostnameOf?: ((id: MemberId) => string | undefined) | undefined;
  readonly log: Log;
}

/** Names a member for the log: by its host where that is known. */
export function memberText({ hostnameOf }: PeerSettings, id: MemberId): string {
  const hostname = hostnameOf?.(id);
  return hostname ? `manager ${hostname}` : `member ${id}`;
}

export interface PeerEvents {
  unreachable(): void;
  removedByPeer(): void;
  /** Called once, when the peer is closed after {@link Peer.retire}. */
  gone(): void;
}

/** With the default limits a handshake gets 16 s at most. */
const MAX_DOUBLINGS = 3;

export class Peer {
  readonly id: MemberId;
  readonly #settings: PeerSettings;
  readonly #events: PeerEvents;
  readonly #outbox: Outbox;
  readonly #unreachable: ReportLimiter;
  #address: string;
  #channel: PeerChannel | undefined;
  #stream: MessageStream | undefined;
  #calls: SwarmKitCalls | undefined;
  #isConnected = false;
  #isSwarmKit = false;
  #openedAt = 0;
  #attempt = 0;
  /** The number of attempts in a row that have run out of time before the peer answered. */
  #timeouts = 0;
  #refusal: string | undefined;
  #cancelBackoff: () => void = () => {};
  #cancelDrainTimer: () => void = () => {};
  #isDraining = false;
  #isClosed = false;

  constructor(id: MemberId, address: string, settings: PeerSettings, events: PeerEvents) {
    this.id = id;
    this.#address = address;
    this.#settings = settings;
    this.#events = events;
    this.#outbox = new Outbox(settings.limits);
    this.#unreachable = new ReportLimiter(settings.clock, settings.limits.reportIntervalMs, () => events.unreachable());
  }

  get address(): string {
    return this.#address;
  }

  get protocol(): PeerStatus["protocol"] {
    if (this.#calls) return "rpc";
    return this.#isConnected ? "stream" : "none";
  }

  get status(): PeerStatus {
    return {
      id: this.id,
      address: this.#address,
      connected: this.#isConnected,
      queuedMessages: this.#outbox.messages,
      queuedBytes: this.#outbox.bytes,
      droppedMessages: this.#outbox.dropped,
      protocol: this.protocol,
      isSwarmKit: this.#isSwarmKit,
      isAway: !this.#isConnected && this.#attempt > 0,
      refusal: this.#refusal,
    };
  }

  connect(): void {
    const { head, clock } = this.#settings;
    const limits = { ...this.#settings.limits, connectTimeoutMs: this.#connectTimeoutMs };
    const channel = new PeerChannel(this.#address, this.#settings.credentials());
    this.#channel = channel;
    this.#stream = new MessageStream(
      { client: channel.client, bytesRead: () => channel.bytesRead, head, outbox: this.#outbox, limits, clock },
      {
        opened: () => this.#opened(),
        drained: () => this.#drained(),
        ended: (end) => this.#streamEnded(end),
      },
    );
  }

  /** Queues a message, which is sent with the next {@link flush}. */
  push(message: Message): void {
    if (!this.#isDraining && !this.#outbox.push(message)) this.#unreachable.report();
  }

  flush(): void {
    if (this.#stream) this.#stream.flush();
    else this.#calls?.flush();
  }

  move(address: string): void {
    if (address === this.#address) return;
    this.#address = address;
    this.redial();
  }

  /** Closes the connection and opens another one. */
  redial(): void {
    if (this.#isDraining) return;
    this.#disconnect();
    this.#attempt = 0;
    this.connect();
  }

  /** Reconnects at once, unless there is a connection already. */
  nudge(): void {
    if (this.#channel || this.#isClosed) return;
    this.#cancelBackoff();
    this.connect();
  }

  /** Sends the queued messages for a short time, then closes the connection. */
  retire(): void {
    if (this.#isDraining) return;
    this.#isDraining = true;
    this.#cancelDrainTimer = this.#settings.clock.after(this.#settings.limits.drainMs, () => this.close());
    if (this.#outbox.messages === 0) this.#drained();
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#isDraining = true;
    this.#cancelDrainTimer();
    this.#unreachable.stop();
    this.#disconnect();
    this.#outbox.clear();
    this.#events.gone();
  }

  /** The timeout doubles whenever it has passed, because a manager that is short of processor time may always need longer than the first one. */
  get #connectTimeoutMs(): number {
    return this.#settings.limits.connectTimeoutMs * 2 ** Math.min(this.#timeouts, MAX_DOUBLINGS);
  }

  #opened(): void {
    this.#isConnected = true;
    this.#timeouts = 0;
    this.#openedAt = this.#settings.clock.now();
    if (this.#isDraining && this.#outbox.messages === 0) this.#drained();
  }

  #drained(): void {
    if (!this.#isDraining) return;
    if (this.#stream?.isOpen) this.#stream.finish();
    else if (!this.#calls?.isBusy) this.close();
  }

  #streamEnded(end: StreamEnd): void {
    if (end.code !== status.UNIMPLEMENTED || this.#isConnected) {
      this.#failed(end);
      return;
    }
    const { limits, log } = this.#settings;
    if (!this.#isSwarmKit)
      log(
        `raft: ${this.#name} is not a tswarm manager, so the two managers communicate with the protocol of Docker's swarm mode; no action is needed`,
      );
    this.#isSwarmKit = true;
    this.#stream = undefined;
    this.#calls = new SwarmKitCalls(
      { client: this.#channel!.client, outbox: this.#outbox, limits },
      {
        answered: () => this.#answered(),
        refused: (error) => {
          log(`raft: ${this.#name} rejected a message: ${error.details}`, "warning");
          this.#unreachable.report();
        },
        drained: () => this.#drained(),
        ended: (error) => this.#failed(error),
      },
    );
    this.#calls.flush();
  }

  #answered(): void {
    if (!this.#isConnected) this.#opened();
  }

  #failed(end: StreamEnd): void {
    const { clock, limits, random, log } = this.#settings;
    const wasConnected = this.#isConnected;
    this.#timeouts = !wasConnected && end.code === status.DEADLINE_EXCEEDED ? this.#timeouts + 1 : 0;
    const isRepeated = this.#refusal !== undefined && this.#refusal === end.details;
    this.#refusal = end.code === status.FAILED_PRECONDITION ? end.details : undefined;
    if (this.#isDraining) {
      this.close();
      return;
    }
    // A broken connection and an unreachable peer are logged once, not at every attempt.
    const shouldLog = !isRepeated && (wasConnected || this.#attempt === 0);
    const what = wasConnected ? `lost the connection to ${this.#name}` : `${this.#name} is unreachable`;
    const cause = isMemberRemovedError(end) ? "it reports that this manager was removed from the cluster" : end.details;
    if (shouldLog) log(`raft: ${what}: ${cause}`, "warning");
    if (wasConnected && clock.now() - this.#openedAt > limits.lastPauseMs) this.#attempt = 0;
    this.#disconnect();
    this.#outbox.clear();
    if (isMemberRemovedError(end)) this.#events.removedByPeer();
    this.#unreachable.report();
    // The event handlers may have closed this peer.
    if (this.#isClosed) return;
    const range = { firstMs: limits.firstPauseMs, maxMs: limits.lastPauseMs };
    const pauseMs = exponentialBackoffMs(range, this.#attempt++, random());
    this.#cancelBackoff = clock.after(pauseMs, () => this.connect());
  }

  #disconnect(): void {
    this.#cancelBackoff();
    this.#stream?.close();
    this.#calls?.close();
    this.#channel?.close();
    this.#stream = undefined;
    this.#calls = undefined;
    this.#channel = undefined;
    this.#isConnected = false;
  }

  get #name(): string {
    return `${memberText(this.#settings, this.id)} at ${this.#address}`;
  }
}
