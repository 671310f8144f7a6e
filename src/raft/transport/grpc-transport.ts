/** Sends messages to other members over gRPC. Incoming messages are handled in ./raft-services.ts. */

import { randomBytes } from "node:crypto";
import type { ChannelCredentials } from "@grpc/grpc-js";
import { type Message, MessageType } from "../../api/generated/raftpb/raft.js";
import type { TimerClock } from "../../async/clock.js";
import type { Log } from "../../log/log.js";
import type { MemberId } from "../core/member-id.js";
import { systemRaftClock } from "../node/clock.js";
import { batchHead } from "./batch-writer.js";
import { DEFAULT_LIMITS, type TransportLimits } from "./limits.js";
import { Peer, type PeerSettings } from "./peer.js";
import { SnapshotSender } from "./snapshot-sender.js";
import type { PeerStatus, Transport, TransportHandler } from "./transport.js";

/**
 * The length of the random id that distinguishes the runs of a member. It is short, as every batch has it; 48 bits make a collision between two
 * runs negligible.
 */
const INSTANCE_BYTES = 6;

export interface GrpcTransportOptions {
  /** Returns the credentials for each new connection. They identify the calling node. */
  readonly credentials: () => ChannelCredentials;
  /** Returns the name by which people know a member, for the log. */
  readonly hostnameOf?: (id: MemberId) => string | undefined;
  readonly log: Log;
  readonly limits?: Partial<TransportLimits>;
  readonly clock?: TimerClock;
  /** Returns a random number in [0, 1). */
  readonly random?: () => number;
}

export class GrpcTransport implements Transport {
  readonly #self: MemberId;
  readonly #handler: TransportHandler;
  readonly #settings: PeerSettings;
  readonly #snapshotSender: SnapshotSender;
  readonly #peers = new Map<MemberId, Peer>();
  /** The removed peers that still get their queued messages. */
  readonly #draining = new Set<Peer>();
  readonly #instance = randomBytes(INSTANCE_BYTES).toString("base64url");
  #onAllClosed: (() => void) | undefined;
  #isStopped = false;

  constructor(
    self: { readonly id: MemberId; readonly address: string },
    handler: TransportHandler,
    options: GrpcTransportOptions,
  ) {
    const { credentials, log, limits, clock = systemRaftClock, random = Math.random } = options;
    this.#self = self.id;
    this.#handler = handler;
    this.#settings = {
      credentials,
      head: batchHead(self.id, self.address, this.#instance),
      limits: { ...DEFAULT_LIMITS, ...limits },
      clock,
      random,
      hostnameOf: options.hostnameOf,
      log,
    };
    const events = {
      openSnapshot: () => handler.openSnapshot(),
      snapshotWith: async (id: MemberId) => handler.snapshotWith?.(id),
      snapshotSent: (id: MemberId, delivered: boolean) => this.#later(() => handler.snapshotSent(id, delivered)),
      removedByPeers: (by?: MemberId) => this.#later(() => handler.removedByPeers(by)),
    };
    this.#snapshotSender = new SnapshotSender(this.#settings, events, (id) => {
      const peer = this.#peers.get(id);
      return peer && { address: peer.address, isSwarmKit: peer.protocol === "rpc" };
    });
  }

  send(messages: readonly Message[]): void {
    const touched: Peer[] = [];
    for (const message of messages) {
      const peer = this.#peers.get(message.to);
      if (!peer) continue;
      if (message.type === MessageType.MsgSnap) {
        this.#snapshotSender.send(message);
        continue;
      }
      peer.push(message);
      // There are few peers, so a linear search is cheaper than a set.
      if (!touched.includes(peer)) touched.push(peer);
    }
    for (const peer of touched) peer.flush();
  }

  setPeer(id: MemberId, address: string): void {
    if (this.#isStopped || id === this.#self) return;
    const known = this.#peers.get(id);
    if (known) {
      if (known.address !== address) this.#snapshotSender.cancel(id);
      known.move(address);
      return;
    }
    const peer = new Peer(id, address, this.#settings, {
      unreachable: () => this.#later(() => this.#handler.unreachable(id)),
      removedByPeer: () => this.#later(() => this.#handler.removedByPeers(id)),
      gone: () => this.#peerClosed(peer),
    });
    this.#peers.set(id, peer);
    peer.connect();
  }

  removePeer(id: MemberId): void {
    const peer = this.#peers.get(id);
    if (!peer) return;
    this.#snapshotSender.cancel(id);
    this.#peers.delete(id);
    this.#draining.add(peer);
    peer.retire();
  }

  setAddress(address: string): void {
    this.#settings.head = batchHead(this.#self, address, this.#instance);
    for (const peer of this.#peers.values()) peer.redial();
  }

  /** Reconnects to a peer at once instead of after the backoff, because the peer is alive: it has just connected to this member. */
  nudge(id: MemberId): void {
    this.#peers.get(id)?.nudge();
  }

  peers(): readonly PeerStatus[] {
    return [...this.#peers.values()].map((peer) => peer.status);
  }

  /** Stops the transport after a short time in which queued messages are still sent. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#snapshotSender.stop();
    for (const id of [...this.#peers.keys()]) this.removePeer(id);
    if (this.#draining.size === 0) return;
    await new Promise<void>((resolve) => {
      this.#onAllClosed = resolve;
    });
  }

  /** Runs a callback later. The handler and the transport call each other, and neither must be called from within a call to the other. */
  #later(action: () => void): void {
    queueMicrotask(() => {
      if (!this.#isStopped) action();
    });
  }

  #peerClosed(peer: Peer): void {
    this.#draining.delete(peer);
    if (this.#draining.size === 0) this.#onAllClosed?.();
  }
}
