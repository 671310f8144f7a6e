/** Reads the small protobuf messages in which etcd wraps what it stores. They have only numbers and bytes. */
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";

export interface Fields {
  readonly numbers: ReadonlyMap<number, number>;
  /** Views of the message, not copies. */
  readonly bytes: ReadonlyMap<number, Uint8Array>;
}

/** Returns the fields by their numbers; undefined when the bytes are no such message. */
export function readFields(message: Uint8Array): Fields | undefined {
  const reader = new BinaryReader(message);
  const numbers = new Map<number, number>();
  const bytes = new Map<number, Uint8Array>();
  try {
    while (reader.pos < reader.len) {
      const [field, type] = reader.tag();
      if (type === WireType.Varint) numbers.set(field, Number(reader.uint64()));
      else if (type === WireType.LengthDelimited) bytes.set(field, reader.bytes());
      else return undefined;
    }
  } catch {
    return undefined;
  }
  return { numbers, bytes };
}
