/** Checks the codec against messages that were captured between three nodes of Docker 29.7.2, and with random and damaged ones. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import * as fc from "fast-check";
import {
  openDatagram,
  openStream,
  sealDatagram,
  sealStream,
  streamSize,
} from "../../../../src/agent/gossip/wire/encryption.js";
import { expandLzw } from "../../../../src/agent/gossip/wire/lzw.js";
import { encodeMessage, type Message } from "../../../../src/agent/gossip/wire/messages.js";
import {
  decodeDatagram,
  decodeStream,
  encodeDatagram,
  encodeStream,
  type StreamMessage,
} from "../../../../src/agent/gossip/wire/packets.js";
import { encodeRecord, WireError } from "../../../../src/agent/gossip/wire/record.js";
import { canonicalIp } from "../../../../src/model/network/address.js";
import { forAll } from "../../../for-all.js";
import { randomNumbers } from "../../../random-numbers.js";
import { rounds } from "../../../soak.js";
import { PROJECT } from "../../../sources.js";

/** A message as another decoder has read it, under Go's field names. */
interface Decoded {
  readonly memberlist: string;
  readonly inner?: Decoded;
  readonly parts?: readonly Decoded[];
  readonly states?: readonly Decoded[];
  readonly expanded?: string;
  readonly [field: string]: unknown;
}

interface Capture {
  readonly keys: readonly { readonly key: string }[];
  readonly messages: readonly {
    name: string;
    transport: "udp" | "tcp";
    wire: string;
    plain: string;
    decoded: Decoded;
  }[];
}

const capture = JSON.parse(readFileSync(join(PROJECT, "test/data/wire/memberlist.json"), "utf8")) as Capture;
const hex = (text: string) => Buffer.from(text, "hex");
const receiving = capture.keys.map(({ key }) => hex(key));
const KEYS = { sending: receiving[1]!, receiving };
const SEEDED = { seed: 7946, numRuns: rounds(100, 5000) };

/** Returns what our messages must contain. */
function expected(one: Decoded): object[] {
  const { memberlist: kind, SeqNo: sequence, Node: name, Incarnation: incarnation, Port: port } = one;
  const source = { name: one.SourceNode, address: one.SourceAddr, port: one.SourcePort };
  switch (kind) {
    case "crc":
    case "compress":
      return expected(one.inner!);
    case "compound":
      return one.parts!.flatMap(expected);
    case "ping":
      return [{ kind, sequence, name, source }];
    case "indirectPing":
      return [{ kind, sequence, source, wantsNack: one.Nack, target: { name, address: one.Target, port } }];
    case "alive":
      return [{ kind, name, incarnation, address: one.Addr, port }];
    case "suspect":
    case "dead":
      return [{ kind, name, incarnation, from: one.From }];
    case "pushPull": {
      const members = one.states!.map(({ Name, Addr, Port, Incarnation, State }) => ({
        name: Name,
        address: Addr,
        port: Port,
        incarnation: Incarnation,
        state: typeof State === "number" ? ["alive", "suspect", "dead", "left"][State] : State,
      }));
      return [{ kind, isJoin: one.Join, members, userState: { length: one.UserStateLen } }];
    }
    case "user":
      return [one.UserMsgLen ? { kind, payload: { length: one.UserMsgLen } } : { kind }];
    default:
      return [{ kind, sequence }];
  }
}

test("Docker's messages are decrypted, expanded and decoded", (t) => {
  for (const { name, transport, wire, plain, decoded } of capture.messages) {
    const content = (transport === "udp" ? openDatagram : openStream)(KEYS, hex(wire));
    t.is(content.toString("hex"), plain, name);
    if (transport === "tcp") t.is(streamSize(hex(wire)), wire.length / 2, name);
    const messages = transport === "udp" ? decodeDatagram(content) : [decodeStream(content)];
    t.like(messages, [...expected(decoded), undefined], name);
    const { expanded } = decoded.memberlist === "crc" ? decoded.inner! : decoded;
    if (expanded)
      t.deepEqual(
        messages,
        transport === "udp"
          ? decodeDatagram(Uint8Array.from(hex(expanded)))
          : [decodeStream(Uint8Array.from(hex(expanded)))],
        name,
      );
  }
});

test("messages without byte strings are written exactly as Docker writes them", (t) => {
  const same = capture.messages.filter(({ name }) => ["nack", "suspect", "dead", "left", "node joins"].includes(name));
  t.is(same.length, 7);
  for (const { plain } of same)
    t.is(Buffer.from(encodeMessage(decodeDatagram(hex(plain))[0]!)).toString("hex"), plain.replace(/^0c.{8}/, ""));
});

test("an alive message is Docker's but for the order of fields and the type of byte strings", (t) => {
  const bytes = encodeMessage({
    kind: "alive",
    name: "b2610616c8d3",
    address: "10.88.0.13",
    port: 7946,
    incarnation: 1,
  });
  const fields = [
    "a44e6f6465ac623236313036313663386433",
    "a441646472c4040a58000d",
    "ab496e6361726e6174696f6e01",
    "a44d657461c400",
    "a4506f7274cd1f0a",
    "a356736ec406010502000000",
  ];
  t.is(Buffer.from(bytes).toString("hex"), `0486${fields.join("")}`);
});

const number = fc.nat(0xffff_ffff);
const name = fc.stringMatching(/^[!-~]{1,64}$/);
const address = fc.oneof(
  fc.ipV4(),
  fc
    .ipV6()
    .map(canonicalIp)
    .filter((text) => text !== "" && !text.includes(".")),
);
const place = { name, address, port: fc.integer({ min: 1, max: 65_535 }) };
const record = <Value>(fields: { [Key in keyof Value]: fc.Arbitrary<Value[Key]> }) =>
  fc.record(fields, { noNullPrototype: true }) as fc.Arbitrary<Value>;
const source = fc.option(record(place), { nil: undefined });
const message: fc.Arbitrary<Message> = fc.oneof(
  record({ kind: fc.constant("ping"), sequence: number, name, source }),
  record({
    kind: fc.constant("indirectPing"),
    sequence: number,
    target: record(place),
    wantsNack: fc.boolean(),
    source,
  }),
  record({ kind: fc.constantFrom("ack", "nack"), sequence: number }),
  record({ kind: fc.constant("alive"), incarnation: number, ...place }),
  record({ kind: fc.constantFrom("suspect", "dead"), name, incarnation: number, from: name }),
  record({ kind: fc.constant("user"), payload: fc.uint8Array({ maxLength: 600, size: "max" }) }),
);
const pushPull: fc.Arbitrary<StreamMessage> = record({
  kind: fc.constant("pushPull"),
  isJoin: fc.boolean(),
  members: fc.array(
    record({ ...place, incarnation: number, state: fc.constantFrom("alive", "suspect", "dead", "left") }),
  ),
  userState: fc.uint8Array(),
});

test("what is encoded and sealed is opened and decoded unchanged", async (t) => {
  await forAll(t, [fc.array(message, { minLength: 1 })], SEEDED, (messages) => {
    const sealed = sealDatagram(KEYS, encodeDatagram(messages.map(encodeMessage)));
    t.deepEqual(decodeDatagram(Uint8Array.from(openDatagram(KEYS, sealed))), messages);
  });
  await forAll(t, [fc.oneof(message, pushPull)], SEEDED, (one) => {
    t.deepEqual(decodeStream(Uint8Array.from(openStream(KEYS, sealStream(KEYS, encodeStream(one))))), one);
  });
});

test("a stream in which any byte is changed is refused", (t) => {
  const sealed = sealStream(KEYS, hex("0102"));
  for (const at of sealed.keys())
    t.throws(() => openStream(KEYS, sealed.with(at, sealed[at]! ^ 1)), { instanceOf: WireError });
});

test("damaged messages are decoded or refused, and cause no other error", (t) => {
  const random = randomNumbers(1);
  const below = (limit: number) => Math.floor(random() * limit);
  const samples = capture.messages.flatMap(({ plain, decoded }) => [
    plain.replace(/^0c.{8}/, ""),
    decoded.expanded ?? plain,
  ]);
  const outcomes = new Set<string>();
  for (let count = rounds(3000, 200_000); count > 0; count--) {
    const bytes = hex(samples[below(samples.length)]!);
    bytes[below(bytes.length)] = below(256);
    try {
      (count % 2 ? decodeDatagram : decodeStream)(count % 5 ? bytes : bytes.subarray(0, below(bytes.length)));
      outcomes.add("decoded");
    } catch (error) {
      outcomes.add((error as Error).name);
    }
  }
  t.deepEqual([...outcomes].sort(), ["WireError", "decoded"]);
});

const aliveWith = (fields: object) =>
  Uint8Array.of(4, ...encodeRecord({ Node: "a", Addr: hex("0a000001"), Port: 1, Incarnation: 1, ...fields }));

test("an IPv4 address in 16 bytes is read as IPv4", (t) => {
  t.like(decodeDatagram(aliveWith({ Addr: hex("00000000000000000000ffff0a000002") })), [{ address: "10.0.0.2" }]);
});

for (const [title, bytes, reason] of [
  ["a wrong checksum", hex("0c000000000b81a55365714e6f26"), /checksum/],
  ["a compound message in another", hex("070100020700"), /map is expected/],
  ["a name with control characters", aliveWith({ Node: "\x1b[2J" }), /not a member's name/],
  ["an incarnation of more than 32 bits", aliveWith({ Incarnation: 2 ** 32 }), /not an integer/],
  ["an address of five bytes", aliveWith({ Addr: hex("0102030405") }), /not an IP address/],
  ["port 0", aliveWith({ Port: 0 }), /lacks/],
  ["maps nested without end", Buffer.alloc(60_000, 0x81).fill(4, 0, 1), /invalid MessagePack/],
  ["maps in place of compressed bytes", hex(`0982a4416c676f00a3427566${"81".repeat(100)}`), /byte string/],
] as const) {
  test(`a datagram with ${title} is refused`, (t) => {
    t.throws(() => decodeDatagram(bytes), { instanceOf: WireError, message: reason });
  });
}

/** Packs LZW codes, each with the width that a reader expects at its place. */
function packCodes(codes: readonly number[]): Uint8Array {
  const bits: number[] = [];
  let highest = 257;
  for (const code of codes) {
    for (let bit = 0; bit < Math.min(12, 32 - Math.clz32(highest)); bit++) bits.push((code >> bit) & 1);
    highest = code === 256 ? 257 : highest + 1;
  }
  return Uint8Array.from({ length: Math.ceil(bits.length / 8) }, (_, at) =>
    bits.slice(8 * at, 8 * at + 8).reduce((byte, bit, shift) => byte | (bit << shift), 0),
  );
}

test("LZW goes on with a full table and after a clear code, and stops at its limit", (t) => {
  const literals = Array.from({ length: 4000 }, (_, at) => at % 251);
  // Code 4095 is the pair of the literals 3837 and 3838; after the clear code, 258 is defined by its own first byte.
  const packed = packCodes([256, ...literals, 4095, 256, 7, 258, 257]);
  const output = Uint8Array.from([...literals, 3837 % 251, 3838 % 251, 7, 7, 7]);
  t.deepEqual(expandLzw(packed, output.length), output);
  t.throws(() => expandLzw(packed, output.length - 1), { message: /expands to more than/ });
  const bomb = packCodes([0, ...Array.from({ length: 3800 }, (_, at) => 258 + at), ...Array(400).fill(4057), 257]);
  t.throws(() => decodeStream(Buffer.concat([Uint8Array.of(9), encodeRecord({ Algo: 0, Buf: bomb })])), {
    message: /expands to more than/,
  });
});
