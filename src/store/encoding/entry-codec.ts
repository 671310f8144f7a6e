/**
 * The codec for entries of the log, each of which is an `InternalRaftRequest{id, action[]}` for one transaction.
 * Objects carry the version that the entry gives them, so that applying it does not depend on anything else. A
 * removed object is represented only by its id.
 */
import { StoreActionKind } from "../../api/generated/docker/swarmkit/v1/raft.js";
import type { Change, ChangeAction } from "../change.js";
import type { RandomBytes } from "../object-id.js";
import type { Kind, ObjectTypes } from "../tables.js";
import { MessageReader } from "./message-reader.js";
import { MessageWriter } from "./message-writer.js";
import { kindOfActionField, readObject, WIRE_KINDS, writeObject } from "./object-kinds.js";
import { SharedMessages } from "./shared-messages.js";

const ACTION_NUMBERS: Readonly<Record<ChangeAction, number>> = {
  create: StoreActionKind.STORE_ACTION_CREATE,
  update: StoreActionKind.STORE_ACTION_UPDATE,
  remove: StoreActionKind.STORE_ACTION_REMOVE,
};
const ACTIONS: Readonly<Record<number, ChangeAction>> = Object.fromEntries(
  Object.entries(ACTION_NUMBERS).map(([action, number]) => [number, action as ChangeAction]),
);
/** The bytes that the length of most objects takes. */
const LENGTH_BYTES = 2;
/** The protobuf tags of the fields of InternalRaftRequest and StoreAction. */
const ID_TAG = 8;
const ACTION_TAG = 18;
const ACTION_KIND_TAG = 8;

export class EntryCodec {
  readonly #shared: SharedMessages;
  readonly #writer: MessageWriter;
  readonly #scratch: MessageWriter;
  #nextId: bigint;

  /**
   * Creates a codec that interns common messages in `shared`.
   * @param random the source of entry ids that no other manager's entries have; without it, ids are counted from 1
   */
  constructor(shared = new SharedMessages(), random?: RandomBytes) {
    this.#shared = shared;
    this.#writer = new MessageWriter(shared);
    this.#scratch = new MessageWriter(shared);
    this.#nextId = random ? Buffer.from(random(8)).readBigUInt64LE() | 1n : 1n;
  }

  encode(changes: readonly Change[]): Uint8Array {
    const writer = this.#writer;
    writer.uint32(ID_TAG).uint64(this.#nextId);
    this.#nextId = BigInt.asUintN(64, this.#nextId + 2n);
    for (const { kind, action, object } of changes) {
      writer.uint32(ACTION_TAG).fork(LENGTH_BYTES);
      writer.uint32(ACTION_KIND_TAG).int32(ACTION_NUMBERS[action]);
      writer.uint32(WIRE_KINDS[kind].actionField * 8 + 2).fork(LENGTH_BYTES);
      if (action === "remove") writer.uint32(10).string(object.id);
      else writeObject(kind, object, writer);
      writer.join().join();
    }
    return writer.finish();
  }

  /** Returns the approximate size of an encoded object. */
  sizeOf<K extends Kind>(kind: K, object: ObjectTypes[K]): number {
    this.#scratch.clear();
    writeObject(kind, object, this.#scratch);
    return this.#scratch.length;
  }

  /**
   * Decodes an entry.
   * @param skipped called with the reason for each action that is ignored because it is of a newer version
   * @throws RangeError when the data are not a valid entry
   */
  decode(data: Uint8Array, skipped: (reason: string) => void): readonly Change[] {
    const reader = new MessageReader(data, this.#shared);
    const changes: Change[] = [];
    while (reader.pos < reader.len) {
      const tag = reader.uint32();
      if (tag !== ACTION_TAG) {
        reader.skip(tag & 7, tag >>> 3);
        continue;
      }
      const change = readAction(reader, reader.endOfMessage());
      if (typeof change === "string") skipped(change);
      else changes.push(change);
    }
    return changes;
  }
}

/** Reads one action. @returns the change, or the reason why it is ignored */
function readAction(reader: MessageReader, end: number): Change | string {
  let number = 0;
  let target: { readonly kind: Kind; readonly object: ObjectTypes[Kind] } | undefined;
  let unknownField = 0;
  while (reader.pos < end) {
    const tag = reader.uint32();
    const kind = (tag & 7) === 2 ? kindOfActionField(tag >>> 3) : undefined;
    if (tag === ACTION_KIND_TAG) {
      number = reader.int32();
    } else if (kind) {
      target = { kind, object: readObject(kind, reader) };
    } else {
      unknownField = tag >>> 3;
      reader.skip(tag & 7, unknownField);
    }
  }
  if (!target) return `a change to an unknown kind of object (field ${unknownField})`;
  const action = ACTIONS[number];
  if (!action) return `unknown action ${number} on ${target.kind} ${target.object.id}`;
  return { ...target, action } as Change;
}
