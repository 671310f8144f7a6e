import { readFileSync } from "node:fs";
import test from "ava";
import * as fc from "fast-check";
import { NetlinkFormatError } from "../../../native-bindings/netlink/errors.js";
import { parseMessages } from "../../../native-bindings/netlink/message-reader.js";
import type { MessageWriter } from "../../../native-bindings/netlink/message-writer.js";
import { parseAddress, writeAddress } from "../../../native-bindings/route/address.js";
import { parseFdbEntry, writeFdbEntry } from "../../../native-bindings/route/fdb.js";
import { parseLink, writeLinkSpec } from "../../../native-bindings/route/link.js";
import { parseChangeNotice } from "../../../native-bindings/route/monitor.js";
import { parseNamespaceId, writeNamespaceId } from "../../../native-bindings/route/namespace-id.js";
import { parseNeighbour, writeNeighbour } from "../../../native-bindings/route/neighbour.js";
import { parseRoute, writeRoute } from "../../../native-bindings/route/route.js";
import { parseRule, writeRule } from "../../../native-bindings/route/rule.js";
import { parseMutants } from "../mutate.js";
import { payloadOf } from "../payload-of.js";
import * as random from "./arbitraries.js";

const { cases } = JSON.parse(
  readFileSync(new URL("../../../../test/data/netlink/rtnetlink_bytes.json", import.meta.url), "utf8"),
) as { cases: { request_hex: string; reply_hex: string[] }[] };
const captured = cases
  .flatMap((one) => [one.request_hex, ...one.reply_hex])
  .flatMap((hex) => parseMessages(Buffer.from(hex, "hex")))
  .map((message) => Buffer.from(message.payload));

/** Payloads of random objects, the same on every run. */
async function payloads<T>(
  values: fc.Arbitrary<T>,
  write: (writer: MessageWriter, value: T) => void,
): Promise<Buffer[]> {
  return (await fc.sample(values, { numRuns: 30, seed: 7 })).map((value) =>
    payloadOf((writer) => write(writer, value)),
  );
}

const PARSERS: readonly (readonly [name: string, samples: readonly Buffer[], parse: (payload: Buffer) => unknown])[] = [
  ["links", await payloads(random.linkSpec, writeLinkSpec), (payload) => parseLink(payload, true)],
  ["addresses", await payloads(random.address, writeAddress), parseAddress],
  ["routes", await payloads(random.route, writeRoute), parseRoute],
  ["rules", await payloads(random.rule, writeRule), parseRule],
  ["neighbours", await payloads(random.neighbour, writeNeighbour), parseNeighbour],
  ["FDB entries", await payloads(random.fdbEntry, writeFdbEntry), parseFdbEntry],
  ["namespace ids", await payloads(fc.nat(9), (writer, id) => writeNamespaceId(writer, 3, id)), parseNamespaceId],
];

for (const [name, samples, parse] of PARSERS) {
  test(`mutated ${name} are read or refused as malformed, nothing else`, (t) => {
    const count = parseMutants({
      samples: [...samples, ...captured],
      parse,
      isExpected: (error) => error instanceof NetlinkFormatError,
    });
    t.true(count.parsed > 1000, `${count.parsed} parsed`);
    t.true(count.refused > 1000, `${count.refused} refused`);
  });
}

test("mutated notifications do not crash the monitor", (t) => {
  const count = parseMutants({
    samples: captured,
    parse: (payload) => {
      for (let type = 16; type < 34; type++) parseChangeNotice({ type, flags: 0, sequence: 0, portId: 0, payload });
    },
    isExpected: () => false,
    mutants: 20_000,
  });
  t.is(count.refused, 0);
});
