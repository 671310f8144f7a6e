/** The networks and entries of one other member, of which the one with the later Lamport time counts. The class is pure. */
import { NetworkEvent_Type, TableEvent_Type } from "../../../api/generated/docker/libnetwork/networkdb.js";
import { entryPath, type NetworkChange, REAP_SECONDS, type TableChange } from "./messages.js";

interface Stored {
  readonly entry: TableChange;
  readonly sinceMs: number;
}

interface Attachment {
  /** Undefined while only its entries show that the member is on the network. */
  event: NetworkChange | undefined;
  sinceMs: number;
  readonly stored: Map<string, Stored>;
  live: readonly TableChange[] | undefined;
}

/** The memory that is left for the entries of all members together. */
export interface Room {
  bytes: number;
}

/** What an entry or a network takes besides its value, with the longest names. */
const RECORD_BYTES = 512;
const MAX_NAME_LENGTH = 128;
const NO_VALUE = Buffer.alloc(0);
const NONE: readonly TableChange[] = [];

export class MemberEntries {
  readonly #room: Room;
  readonly #networks = new Map<string, Attachment>();

  constructor(room: Room) {
    this.#room = room;
  }

  /** What the member has said last about each network. */
  get events(): readonly NetworkChange[] {
    return [...this.#networks.values()].flatMap(({ event }) => event ?? []);
  }

  isOn(networkId: string): boolean {
    const attachment = this.#networks.get(networkId);
    return attachment !== undefined && !isLeft(attachment);
  }

  /** Returns the entries on a network, as the same array until one of them changes. */
  entriesOf(networkId: string): readonly TableChange[] {
    const attachment = this.#networks.get(networkId);
    if (!attachment) return NONE;
    attachment.live ??= this.recordsOf(networkId).filter((entry) => !isDeleted(entry));
    return attachment.live;
  }

  /** Returns the entries on a network with the deleted ones. */
  recordsOf(networkId: string): readonly TableChange[] {
    return Array.from(this.#networks.get(networkId)?.stored.values() ?? [], ({ entry }) => entry);
  }

  /** @returns whether the change is news */
  apply(change: NetworkChange | TableChange, nowMs: number): boolean {
    const attachment = this.#networks.get(change.networkId) ?? this.#attach(change.networkId, nowMs);
    if (!attachment) return false;
    if (change.kind === "table") return !isLeft(attachment) && this.#put(attachment, change, nowMs);
    if (attachment.event && attachment.event.lTime >= change.lTime) return false;
    attachment.event = change;
    attachment.sinceMs = nowMs;
    if (!isLeft(attachment)) return true;
    for (const [path, { entry }] of attachment.stored) {
      if (!isDeleted(entry)) this.#store(attachment, path, { entry: tombstone(entry), sinceMs: nowMs });
    }
    return true;
  }

  /** Forgets the entries on a network that this node has left. */
  forgetEntries(networkId: string): void {
    const attachment = this.#networks.get(networkId);
    for (const path of attachment?.stored.keys() ?? []) this.#store(attachment!, path, undefined);
  }

  clear(): void {
    for (const networkId of this.#networks.keys()) this.#detach(networkId);
  }

  /** Forgets what was deleted or left so long ago that no member can have it any more. */
  reap(nowMs: number): void {
    const isOld = ({ sinceMs }: { readonly sinceMs: number }) => nowMs - sinceMs > REAP_SECONDS * 1000;
    for (const [networkId, attachment] of this.#networks) {
      for (const [path, stored] of attachment.stored) {
        if (isDeleted(stored.entry) && isOld(stored)) this.#store(attachment, path, undefined);
      }
      if (isLeft(attachment) && isOld(attachment)) this.#detach(networkId);
    }
  }

  #attach(networkId: string, nowMs: number): Attachment | undefined {
    if (networkId.length > MAX_NAME_LENGTH || !this.#take(RECORD_BYTES)) return undefined;
    const attachment = { event: undefined, sinceMs: nowMs, stored: new Map(), live: undefined };
    this.#networks.set(networkId, attachment);
    return attachment;
  }

  #detach(networkId: string): void {
    this.forgetEntries(networkId);
    this.#networks.delete(networkId);
    this.#take(-RECORD_BYTES);
  }

  #put(attachment: Attachment, change: TableChange, nowMs: number): boolean {
    const path = entryPath(change);
    if (path.length > MAX_NAME_LENGTH || change.lTime <= (attachment.stored.get(path)?.entry.lTime ?? 0)) return false;
    if (!isDeleted(change)) return this.#store(attachment, path, { entry: change, sinceMs: nowMs });
    const ageSeconds = change.residualReapTime > 0 ? Math.max(0, REAP_SECONDS - change.residualReapTime) : 0;
    return this.#store(attachment, path, { entry: tombstone(change), sinceMs: nowMs - ageSeconds * 1000 });
  }

  /** @returns false when there is no room */
  #store(attachment: Attachment, path: string, stored: Stored | undefined): boolean {
    const before = attachment.stored.get(path);
    if (!this.#take(sizeOf(stored) - sizeOf(before))) return false;
    if (stored) attachment.stored.set(path, stored);
    else attachment.stored.delete(path);
    attachment.live = undefined;
    return true;
  }

  #take(bytes: number): boolean {
    if (bytes > this.#room.bytes) return false;
    this.#room.bytes -= bytes;
    return true;
  }
}

function isLeft({ event }: Attachment): boolean {
  return event?.type === NetworkEvent_Type.LEAVE;
}

function isDeleted({ type }: TableChange): boolean {
  return type === TableEvent_Type.DELETE;
}

function tombstone(entry: TableChange): TableChange {
  return { ...entry, type: TableEvent_Type.DELETE, value: NO_VALUE };
}

function sizeOf(stored: Stored | undefined): number {
  return stored ? RECORD_BYTES + stored.entry.value.length : 0;
}
