/**
 * Encodes messages that carry the bytes of a stream with one copy, and decodes them with none. A generated codec copies each byte five
 * times, which is most of what it costs to forward a stream.
 */

/** The part of a generated definition that encodes and decodes a method's messages. */
interface Codec<T> {
  readonly write: (value: T) => Buffer;
  readonly read: (bytes: Buffer) => T;
}

export type StreamMessage = { readonly part: { readonly $case: string; readonly value: unknown } | undefined };

/**
 * Wraps a generated codec with a fast path for messages that hold only bytes.
 * @param codec the codec for all other messages
 * @param fields the parts that are bytes, with their field numbers, which are below 16
 * @param rest the other fields of a message with such a part: their defaults, which are not written
 */
export function streamCodec<T extends StreamMessage>(
  codec: Codec<T>,
  fields: Readonly<Record<string, number>>,
  rest: Omit<T, "part">,
): Codec<T> {
  const defaults = Object.entries(rest);
  const names = new Map(Object.entries(fields).map(([name, field]) => [field, name]));
  return {
    write(value) {
      const field = fields[value.part?.$case ?? ""];
      const isPlain = field !== undefined && defaults.every(([key, one]) => value[key as keyof T] === one);
      return isPlain ? writeField(field, value.part!.value as Uint8Array) : codec.write(value);
    },
    read(bytes) {
      const $case = names.get(bytes[0]! >> 3);
      const value = $case === undefined ? undefined : readField(bytes);
      return value ? ({ ...rest, part: { $case, value } } as unknown as T) : codec.read(bytes);
    },
  };
}

const LENGTH_DELIMITED = 2;

function writeField(field: number, value: Uint8Array): Buffer {
  const head = [(field << 3) | LENGTH_DELIMITED];
  let left = value.length;
  for (; left > 0x7f; left = Math.floor(left / 128)) head.push((left & 0x7f) | 0x80);
  head.push(left);
  const bytes = Buffer.allocUnsafe(head.length + value.length);
  bytes.set(head);
  bytes.set(value, head.length);
  return bytes;
}

/**
 * Reads a message that consists of one length-delimited field.
 * @returns a view of the only field; undefined when there is another one, or when it is incomplete
 */
function readField(bytes: Buffer): Buffer | undefined {
  if ((bytes[0]! & 7) !== LENGTH_DELIMITED) return undefined;
  let length = 0;
  for (let at = 1, scale = 1; at < bytes.length && at <= 5; at++, scale *= 128) {
    length += (bytes[at]! & 0x7f) * scale;
    if (bytes[at]! < 0x80) return length === bytes.length - at - 1 ? bytes.subarray(at + 1) : undefined;
  }
  return undefined;
}
