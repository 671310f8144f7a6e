/** Sends snapshots to the peers that need one: one at a time to each peer, and few at a time in total. Each uses a connection of its own. */
import { type ServiceError, status } from "@grpc/grpc-js";
import type { Message } from "../../api/generated/raftpb/raft.js";
import type { MemberId } from "../core/member-id.js";
import { memberText, type PeerSettings } from "./peer.js";
import { isMemberRemovedError, PeerChannel } from "./peer-channel.js";
import { type UploadOptions, uploadSnapshot, uploadToSwarmKit } from "./snapshot-upload.js";
import type { TransportHandler } from "./transport.js";

interface Delivery {
  readonly id: MemberId;
  readonly message: Message;
  readonly abort: AbortController;
  isUnderWay: boolean;
}

/** The address of a peer, and whether it speaks SwarmKit's protocol as far as is known. */
export type Destination = { readonly address: string; readonly isSwarmKit: boolean } | undefined;

export type SnapshotSenderEvents = Pick<
  TransportHandler,
  "openSnapshot" | "snapshotWith" | "snapshotSent" | "removedByPeers"
>;

export class SnapshotSender {
  readonly #settings: PeerSettings;
  readonly #handler: SnapshotSenderEvents;
  readonly #destinationOf: (id: MemberId) => Destination;
  /** The deliveries in the order in which they start. */
  readonly #deliveries = new Map<MemberId, Delivery>();
  #inFlight = 0;
  #isStopped = false;

  constructor(settings: PeerSettings, handler: SnapshotSenderEvents, destinationOf: (id: MemberId) => Destination) {
    this.#settings = settings;
    this.#handler = handler;
    this.#destinationOf = destinationOf;
  }

  /**
   * Queues a snapshot for a member.
   * @param message a MsgSnap without data; it is dropped while one of the same or a later term is being sent to the same member
   */
  send(message: Message): void {
    const id = message.to;
    const present = this.#deliveries.get(id);
    if (this.#isStopped || (present?.isUnderWay && present.message.term >= message.term)) return;
    present?.abort.abort(new Error("superseded by another snapshot"));
    // The new delivery goes to the end of the queue.
    this.#deliveries.delete(id);
    this.#deliveries.set(id, { id, message, abort: new AbortController(), isUnderWay: false });
    this.#next();
  }

  /** Cancels the delivery to a member that was removed or has a new address. */
  cancel(id: MemberId): void {
    const present = this.#deliveries.get(id);
    if (!present) return;
    const reason = new Error("the member was removed or changed its address");
    present.abort.abort(reason);
    if (present.isUnderWay) return;
    this.#deliveries.delete(id);
    this.#report(id, reason);
  }

  stop(): void {
    this.#isStopped = true;
    for (const id of [...this.#deliveries.keys()]) this.cancel(id);
  }

  #next(): void {
    for (const delivery of this.#deliveries.values()) {
      if (this.#inFlight >= this.#settings.limits.snapshots) return;
      if (!delivery.isUnderWay) void this.#run(delivery);
    }
  }

  async #run(delivery: Delivery): Promise<void> {
    const { id } = delivery;
    delivery.isUnderWay = true;
    this.#inFlight++;
    let error: unknown;
    try {
      // The caller of send must not get a callback before its call has returned.
      await undefined;
      await this.#deliver(delivery);
    } catch (reason) {
      error = reason;
    }
    this.#inFlight--;
    // The result of a replaced delivery is not reported.
    if (this.#deliveries.get(id) === delivery) {
      this.#deliveries.delete(id);
      this.#report(id, error);
    }
    this.#next();
  }

  #report(id: MemberId, error: unknown): void {
    if (this.#isStopped) return;
    if (error !== undefined) {
      this.#settings.log(
        `raft: the snapshot of the cluster state was not delivered to ${memberText(this.#settings, id)}: ${(error as Error).message}; that manager cannot catch up until it receives a snapshot`,
        "warning",
      );
      if (isServiceError(error) && isMemberRemovedError(error)) this.#handler.removedByPeers(id);
    }
    this.#handler.snapshotSent(id, error === undefined);
  }

  async #deliver({ id, message, abort }: Delivery): Promise<void> {
    const to = this.#destinationOf(id);
    if (!to) throw new Error("unknown member");
    const { credentials, clock, limits } = this.#settings;
    const channel = new PeerChannel(to.address, credentials());
    const options: UploadOptions = {
      client: channel.client,
      clock,
      stallMs: limits.snapshotStallMs,
      signal: abort.signal,
    };
    try {
      if (!to.isSwarmKit) {
        try {
          await uploadSnapshot(message, this.#open(), options);
          return;
        } catch (error) {
          if (!isServiceError(error) || error.code !== status.UNIMPLEMENTED) throw error;
        }
      }
      await this.#handler.snapshotWith?.(id);
      await uploadToSwarmKit(message, this.#open(), options);
    } finally {
      channel.close();
    }
  }

  #open(): NonNullable<ReturnType<TransportHandler["openSnapshot"]>> {
    const snapshot = this.#handler.openSnapshot();
    if (!snapshot) throw new Error("no snapshot is available");
    return snapshot;
  }
}

function isServiceError(error: unknown): error is ServiceError {
  return error instanceof Error && "code" in error && "details" in error;
}
