/** Tests the filter that replaces the authority of HTTP/2 requests. */
import test from "ava";
import * as fc from "fast-check";
import { AuthorityFilter } from "../../src/rpc/authority-filter.js";
import { forAll } from "../for-all.js";
import { PREFACE, RECORDED_SOCKET, recordedFrames } from "./replay.js";

function headersFrame(flags: number, payload: Buffer): Buffer {
  const head = Buffer.from([0, 0, 0, 1, flags, 0, 0, 0, 1]);
  head.writeUIntBE(payload.length, 0, 3);
  return Buffer.concat([head, payload]);
}

const filtered = (frames: Buffer) =>
  new AuthorityFilter().feed(Buffer.concat([PREFACE, frames])).subarray(PREFACE.length);
const xs = (count: number) => "78".repeat(count);

/** The Huffman-coded value is "www.example.com", from RFC 7541, appendix C.4.1. */
const CASES: readonly (readonly [name: string, flags: number, sent: string, passed?: string])[] = [
  ["a Huffman-coded value", 4, "828684418cf1e3c2e5f23a6ba0ab90f4ff82", `828684410f${xs(15)}82`],
  ["a value that is not indexed", 4, "01022f61", `0102${xs(2)}`],
  ["a value of 300 characters", 4, `417fad01${"2f".repeat(300)}`, `417fad01${xs(300)}`],
  ["a value after a table size and a new name", 4, "3fe11f400141014141012f", `3fe11f40014101414101${xs(1)}`],
  ["a value between a priority and padding", 0x2c, "02414141414141012f0000", `0241414141414101${xs(1)}0000`],
  ["no value, but its index", 4, "8387c4c3"],
  ["a value that the frame does not hold", 0, "41052f61"],
  ["a value that reaches into the padding", 0x0c, "0141022f00"],
];

for (const [name, flags, sent, passed = sent] of CASES) {
  test(`a request with ${name}`, (t) => {
    const frame = (hex: string) => headersFrame(flags, Buffer.from(hex, "hex"));
    t.deepEqual(filtered(frame(sent)), frame(passed));
  });
}

test("swarmctl's path is replaced by as many characters, however the bytes arrive", async (t) => {
  const frames = recordedFrames("service inspect web");
  const sent = Buffer.concat([PREFACE, ...frames]);
  const whole = new AuthorityFilter().feed(sent);
  t.true(whole.includes(`41${RECORDED_SOCKET.length.toString(16)}${xs(RECORDED_SOCKET.length)}5f`, "hex"));
  const later = Buffer.concat(frames.slice(3));
  t.deepEqual(whole.subarray(-later.length), later);
  await forAll(t, [fc.array(fc.nat(sent.length))], (cuts) => {
    const filter = new AuthorityFilter();
    const ends = [...cuts.sort((a, b) => a - b), sent.length];
    return Buffer.concat(ends.map((end, at) => filter.feed(sent.subarray(ends[at - 1] ?? 0, end)))).equals(whole);
  });
});

test("any HEADERS frame comes out as one frame", async (t) => {
  await forAll(t, [fc.nat(255), fc.uint8Array(), fc.boolean()], (flags, bytes, isAuthority) => {
    const passed = filtered(headersFrame(flags, Buffer.from([...(isAuthority ? [0x41] : []), ...bytes])));
    t.is(passed.readUIntBE(0, 3), passed.length - 9);
  });
});
