/** Handles what the transport receives for this member. */
import { type Message, MessageType, type SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import type { RaftMachine } from "../core/machine.js";
import type { MemberId } from "../core/member-id.js";
import type { LogStorage } from "../storage/log-storage.js";
import type { TransportHandler } from "../transport/transport.js";
import type { Contacts } from "./contacts.js";
import type { Roster } from "./roster.js";
import { SnapshotReceiver, SnapshotRefusedError } from "./snapshot-receiver.js";

export interface InboxDependencies {
  readonly self: MemberId;
  readonly core: RaftMachine;
  readonly storage: LogStorage;
  readonly contacts: Contacts;
  readonly roster: Roster;
  /** The ids that were removed before this member joined. Its log may not contain these removals yet. */
  readonly removedBefore: ReadonlySet<MemberId>;
  /** Returns the newest snapshot's metadata; the index is 0 when there is none. */
  newestSnapshot(): SnapshotMetadata;
  takeSnapshot(): Promise<unknown>;
  heardFrom(id: MemberId, address: string): void;
  wake(): void;
  /** Called when the other members report that this one was removed. */
  removed(): void;
  failed(error: unknown): void;
}

/**
 * Collects reports of peers that this member was removed. A single peer may be wrong or belong to another cluster, so only the
 * leader or a majority of the peers is believed.
 */
export class RemovalNotices {
  readonly #from = new Set<MemberId>();

  /** Withdraws a peer's report, because that peer communicates with this member as usual. */
  heard(from: MemberId): void {
    if (this.#from.size > 0) this.#from.delete(from);
  }

  /** Records a report. @param from the peer that has sent it; undefined when the transport cannot tell @returns whether to believe it */
  told(from: MemberId | undefined, leader: MemberId, peers: readonly MemberId[]): boolean {
    if (from === undefined || from === leader) return true;
    this.#from.add(from);
    return peers.filter((id) => this.#from.has(id)).length > Math.floor(peers.length / 2);
  }
}

export class Inbox implements TransportHandler {
  readonly #deps: InboxDependencies;
  readonly #receiver: SnapshotReceiver;
  readonly #notices = new RemovalNotices();
  #openSnapshots = 0;
  #ended = false;

  constructor(dependencies: InboxDependencies) {
    this.#deps = dependencies;
    const { core, self, storage } = dependencies;
    this.#receiver = new SnapshotReceiver(storage, {
      id: self,
      get term() {
        return core.term;
      },
      get commit() {
        return core.commit;
      },
      step: (message) => {
        core.step(message);
        dependencies.wake();
      },
    });
  }

  /** The number of snapshots that are being read to be sent to peers. */
  get openSnapshots(): number {
    return this.#openSnapshots;
  }

  receive(from: MemberId, address: string | undefined, messages: readonly Message[]): void {
    if (this.#ended || this.isRemoved(from)) return;
    const { core, contacts, self, heardFrom, wake } = this.#deps;
    contacts.heard(from);
    this.#notices.heard(from);
    if (address !== undefined && address !== "") heardFrom(from, address);
    try {
      for (const message of messages) {
        // A MsgSnap is valid only with its data, which arrive in another way, and a peer can send messages only in its own name.
        if (message.type === MessageType.MsgSnap || message.from !== from || message.to !== self) continue;
        core.step(message);
      }
    } catch (error) {
      this.#deps.failed(error);
    }
    wake();
  }

  async receiveSnapshot(message: Message, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    if (this.#ended) throw new SnapshotRefusedError("this manager has stopped");
    if (this.isRemoved(message.from)) throw new SnapshotRefusedError(`member ${message.from} was removed`);
    this.#deps.contacts.heard(message.from);
    await this.#receiver.receive(message, chunks);
  }

  openSnapshot() {
    const metadata = this.#deps.newestSnapshot();
    if (this.#ended || metadata.index === 0) return undefined;
    return { metadata, chunks: this.#read(metadata.index) };
  }

  async snapshotWith(id: MemberId): Promise<void> {
    const isListed = () => this.#deps.newestSnapshot().confState?.voters.includes(id) ?? false;
    if (!isListed()) await this.#deps.takeSnapshot();
    // That snapshot was already being made when the member was added. The leader sends again after a failure.
    if (!isListed())
      throw new Error(
        "the newest Raft snapshot was made before the new manager joined, and cannot be sent to it; the leader tries again by itself",
      );
  }

  unreachable(id: MemberId): void {
    if (this.#ended) return;
    this.#deps.core.reportUnreachable(id);
  }

  snapshotSent(id: MemberId, delivered: boolean): void {
    if (this.#ended) return;
    this.#deps.core.reportSnapshot(id, delivered);
    this.#deps.wake();
  }

  isRemoved(id: MemberId): boolean {
    return this.#deps.roster.isRemoved(id) || this.#deps.removedBefore.has(id);
  }

  removedByPeers(by?: MemberId): void {
    if (this.#ended) return;
    const { core, roster, self, removed } = this.#deps;
    const peers = roster.raftMembers().flatMap(({ raftId }) => (raftId === self ? [] : [raftId]));
    if (this.#notices.told(by, core.leader, peers)) removed();
  }

  end(): void {
    this.#ended = true;
    this.#receiver.end();
  }

  async *#read(index: number): AsyncGenerator<Uint8Array> {
    this.#openSnapshots++;
    try {
      yield* this.#deps.storage.readSnapshot(index);
    } finally {
      this.#openSnapshots--;
    }
  }
}
