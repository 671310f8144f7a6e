/** The media types of `/events`. Each has a line of JSON for an event; a JSON sequence (RFC 7464) puts a separator before it. */
import type { ApiCall } from "../route.js";

const SEQUENCE = "application/json-seq";
/** The types that a client may ask for, in the order in which Docker prefers them. */
const OFFERS = ["application/jsonl", "application/x-ndjson", SEQUENCE];
/** The first version whose default is the first of the {@link OFFERS}. */
const LINES_SINCE = 52;
const RECORD_SEPARATOR = Buffer.of(0x1e);
const NEWLINE = 10;

/** Chooses the type by the header `Accept`, in which wildcards do not count. */
export function eventType({ headers, version }: ApiCall): string {
  const weights = new Map(
    (headers.accept ?? "").split(",").map((range) => {
      const [, weight = "1"] = /;\s*q=([\d.]+)/.exec(range) ?? [];
      return [range.split(";")[0]!.trim(), Number(weight)];
    }),
  );
  const [best] = OFFERS.filter((type) => weights.get(type)).sort((a, b) => weights.get(b)! - weights.get(a)!);
  return best ?? (version < LINES_SINCE ? "application/json" : OFFERS[0]!);
}

/** Writes events in a type. @param lines parts that consist of whole lines */
export async function* inType(type: string, lines: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  if (type !== SEQUENCE) return yield* lines;
  for await (const part of lines) {
    const records: Uint8Array[] = [];
    for (let start = 0; start < part.length;) {
      const end = part.indexOf(NEWLINE, start) + 1 || part.length;
      records.push(RECORD_SEPARATOR, part.subarray(start, end));
      start = end;
    }
    yield Buffer.concat(records);
  }
}
