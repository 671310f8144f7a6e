/** Receives the snapshot that a leader sends to a member whose log is too far behind. */
import type { Message } from "../../api/generated/raftpb/raft.js";
import { NOBODY } from "../core/member-id.js";
import type { LogStorage } from "../storage/log-storage.js";
import { SnapshotSplitter } from "./snapshot-splitter.js";
import { encodeMembership } from "./stored-snapshot.js";

/** The error for a rejected snapshot, whose message is sent to the sender. */
export class SnapshotRefusedError extends Error {
  override readonly name = "SnapshotRefusedError";
}

export interface ReceiverView {
  readonly id: string;
  readonly term: number;
  readonly commit: number;
  step(message: Message): void;
}

interface IncomingSnapshot {
  readonly message: Message;
  superseded: boolean;
}

export class SnapshotReceiver {
  readonly #storage: LogStorage;
  readonly #core: ReceiverView;
  #current: IncomingSnapshot | undefined;
  #ended = false;

  constructor(storage: LogStorage, core: ReceiverView) {
    this.#storage = storage;
    this.#core = core;
  }

  /**
   * Receives a snapshot and writes it to the storage; nothing is left there after an error.
   * @throws SnapshotRefusedError, SnapshotFormatError, and any error from the storage
   */
  async receive(message: Message, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const metadata = message.snapshot?.metadata;
    if (message.to !== this.#core.id) throw new SnapshotRefusedError(`the snapshot is for member ${message.to}`);
    if (!metadata || metadata.index === 0 || message.from === NOBODY) {
      throw new SnapshotRefusedError("the snapshot has no metadata");
    }
    if (!this.#isWanted(message)) {
      // The core's response tells the sender how far this member's log reaches.
      this.#core.step(message);
      return;
    }
    const reception = this.#begin(message, metadata.index);
    try {
      const sink = await this.#storage.createSnapshot(metadata);
      try {
        await this.#copy(reception, chunks, (bytes) => sink.write(bytes));
      } catch (error) {
        await sink.abort();
        throw error;
      }
      if (!this.#isWanted(message)) {
        await sink.abort();
      } else {
        await sink.commit();
      }
      if (!this.#ended) this.#core.step(message);
    } finally {
      if (this.#current === reception) this.#current = undefined;
    }
  }

  end(): void {
    this.#ended = true;
  }

  /** Starts to receive a snapshot. There is only one at a time, and a snapshot that is newer or from a newer leader replaces the current one. */
  #begin(message: Message, index: number): IncomingSnapshot {
    const current = this.#current;
    if (current) {
      const isNewer = message.term > current.message.term || index > (current.message.snapshot?.metadata?.index ?? 0);
      if (!isNewer) throw new SnapshotRefusedError("another snapshot is being received");
      current.superseded = true;
    }
    this.#current = { message, superseded: false };
    return this.#current;
  }

  async #copy(
    reception: IncomingSnapshot,
    chunks: AsyncIterable<Uint8Array>,
    write: (bytes: Uint8Array) => Promise<void>,
  ): Promise<void> {
    const splitter = new SnapshotSplitter();
    for await (const chunk of chunks) {
      if (this.#ended) throw new SnapshotRefusedError("this manager is stopping");
      if (reception.superseded) throw new SnapshotRefusedError("a newer snapshot is being received");
      for (const piece of splitter.push(chunk)) {
        await write(piece.kind === "store" ? piece.bytes : encodeMembership(piece.membership));
      }
    }
    splitter.end();
  }

  #isWanted(message: Message): boolean {
    return message.term >= this.#core.term && message.snapshot!.metadata!.index > this.#core.commit;
  }
}
