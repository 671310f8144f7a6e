/**
 * Encodes the state as parts, each of which is a `docker.swarmkit.v1.Snapshot` with some of the objects. Together they are one such
 * message, because protobuf merges a field that occurs twice.
 */
import type { Kind, ObjectTypes } from "../tables.js";
import { MessageReader } from "./message-reader.js";
import { MessageWriter } from "./message-writer.js";
import { kindOfSnapshotField, readObject, WIRE_KINDS, writeObject } from "./object-kinds.js";
import type { SharedMessages } from "./shared-messages.js";

/** The kinds in the order of a snapshot, with all their objects. */
export type CapturedObjects = readonly (readonly [Kind, readonly ObjectTypes[Kind][]])[];

export interface SnapshotObject {
  readonly kind: Kind;
  readonly object: ObjectTypes[Kind];
}

/** The size of the objects after which a part is complete. Encoding a part takes well under a millisecond. */
const PART_BYTES = 96 * 1024;
/** The bytes that are reserved for the length of a part, and below for the length of most objects. */
const LENGTH_BYTES = 3;
const OBJECT_LENGTH_BYTES = 2;
const STORE_TAG = 3 * 8 + 2;

/** Encodes the objects. Each part is encoded only when it is requested. */
export function* writeSnapshot(held: CapturedObjects, shared: SharedMessages): Generator<Uint8Array> {
  const writer = new MessageWriter(shared);
  writer.uint32(STORE_TAG).fork(LENGTH_BYTES);
  const emptyLength = writer.length;
  for (const [kind, objects] of held) {
    const tag = WIRE_KINDS[kind].snapshotField * 8 + 2;
    for (const object of objects) {
      writer.uint32(tag).fork(OBJECT_LENGTH_BYTES);
      writeObject(kind, object, writer);
      writer.join();
      if (writer.length < PART_BYTES) continue;
      yield writer.join().finish();
      writer.uint32(STORE_TAG).fork(LENGTH_BYTES);
    }
  }
  if (writer.length > emptyLength) yield writer.join().finish();
}

/** Reads a part of a snapshot. @returns its objects, each decoded only when it is requested; other content is skipped @throws RangeError */
export function* readSnapshotPart(part: Uint8Array, shared: SharedMessages): Generator<SnapshotObject> {
  const reader = new MessageReader(part, shared);
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    if (tag !== STORE_TAG) {
      reader.skip(tag & 7, tag >>> 3);
      continue;
    }
    const end = reader.endOfMessage();
    while (reader.pos < end) {
      const objectTag = reader.uint32();
      const kind = (objectTag & 7) === 2 ? kindOfSnapshotField(objectTag >>> 3) : undefined;
      if (kind) yield { kind, object: readObject(kind, reader) };
      else reader.skip(objectTag & 7, objectTag >>> 3);
    }
  }
}
