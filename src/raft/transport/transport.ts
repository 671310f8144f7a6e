import type { Message, SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import type { MemberId } from "../core/member-id.js";

export interface PeerStatus {
  readonly id: MemberId;
  readonly address: string;
  /** Whether there is an open stream or connection to the peer. */
  readonly connected: boolean;
  readonly queuedMessages: number;
  readonly queuedBytes: number;
  readonly droppedMessages: number;
  readonly protocol: "stream" | "rpc" | "none";
  /** Whether the peer is one of SwarmKit's managers. This is known from the first connection on, also while the peer is away. */
  readonly isSwarmKit?: boolean;
  /** Whether the last attempt to connect to the peer has failed. */
  readonly isAway?: boolean;
  /** The peer's reason for rejecting this member permanently, in words that are shown to people. */
  readonly refusal?: string | undefined;
}

/** Sends messages to other members. Its methods never block or throw: a message that cannot be sent is dropped and reported. */
export interface Transport {
  /** Sends messages. Those to unknown members are dropped. A MsgSnap has no data: the transport reads them from the handler. */
  send(messages: readonly Message[]): void;
  /** Adds a peer, or changes its address. */
  setPeer(id: MemberId, address: string): void;
  /** Removes a peer. Its queued messages are still sent for a short time, because a removed member should learn of its removal. */
  removePeer(id: MemberId): void;
  /** Sets a new address for this member itself. All connections are reopened, because the old address may no longer exist. */
  setAddress(address: string): void;
  peers(): readonly PeerStatus[];
  stop(): Promise<void>;
}

/** The functions of a member that its transport calls. */
export interface TransportHandler {
  /** Handles messages of one peer, in order. `address` is the one that the peer announces for itself. */
  receive(from: MemberId, address: string | undefined, messages: readonly Message[]): void;
  /**
   * Receives a snapshot: stores the chunks (parts of docker.swarmkit.v1.Snapshot), and steps the message once they are durable. Rejects
   * when the snapshot is not wanted or could not be stored, which the sender is told.
   */
  receiveSnapshot(message: Message, chunks: AsyncIterable<Uint8Array>): Promise<void>;
  /** Returns the newest snapshot that can be sent; undefined when there is none. Its metadata may be newer than those in the MsgSnap. */
  openSnapshot(): { readonly metadata: SnapshotMetadata; readonly chunks: AsyncIterable<Uint8Array> } | undefined;
  /** Resolves when the newest snapshot lists a member, which SwarmKit demands of a snapshot that it receives. It makes one if necessary. */
  snapshotWith?(id: MemberId): Promise<void>;
  /** Reports an unreachable peer, at most about once per tick and peer. */
  unreachable(id: MemberId): void;
  /** Reports whether a snapshot was delivered. */
  snapshotSent(id: MemberId, delivered: boolean): void;
  /** Whether this id belongs to a removed member. Its messages are rejected with an error that tells it so. */
  isRemoved(id: MemberId): boolean;
  /**
   * Reports that a peer rejects this member because it was removed.
   * @param by the peer that says so; when it is unknown, a single report is enough
   */
  removedByPeers(by?: MemberId): void;
}

/** Creates the transport of one member, once the member's id is known. */
export type TransportFactory = (
  self: { readonly id: MemberId; readonly address: string },
  handler: TransportHandler,
) => Transport;
