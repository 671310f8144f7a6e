import test from "ava";
import * as fc from "fast-check";
import { bytesToIp } from "../../../native-bindings/address-text.js";
import { beginGeneric, parseGeneric } from "../../../native-bindings/generic/family.js";
import { NetlinkFormatError } from "../../../native-bindings/netlink/errors.js";
import { type Attributes, parseMessages } from "../../../native-bindings/netlink/message-reader.js";
import { MessageWriter } from "../../../native-bindings/netlink/message-writer.js";
import { parseDevice, splitChange, writeChange, writeDeviceReport } from "../../../native-bindings/wireguard/codec.js";
import type {
  WireguardChange,
  WireguardDevice,
  WireguardPeer,
  WireguardPeerReport,
} from "../../../native-bindings/wireguard/device.js";
import { forAll } from "../../for-all.js";

const u16 = fc.integer({ min: 0, max: 0xffff });
const u32 = fc.integer({ min: 0, max: 0xffffffff });
const counter = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER });
const key = fc.uint8Array({ minLength: 32, maxLength: 32 }).map((bytes) => Buffer.from(bytes).toString("base64"));
const address = fc
  .constantFrom(4, 16)
  .chain((length) => fc.uint8Array({ minLength: length, maxLength: length }))
  .map((bytes) => bytesToIp(Buffer.from(bytes)));
const prefix = address.chain((text) => fc.nat(text.includes(":") ? 128 : 32).map((bits) => `${text}/${bits}`));

const peerFields = {
  publicKey: key,
  keepaliveSeconds: u16,
  allowedAddresses: fc.array(prefix, { maxLength: 3 }),
  endpoint: fc.record({ address, port: u16 }),
};
const optionalEndpoint = { requiredKeys: ["publicKey", "keepaliveSeconds", "allowedAddresses"] as const };
const peer = fc.record(peerFields, { requiredKeys: [...optionalEndpoint.requiredKeys] }) as fc.Arbitrary<WireguardPeer>;
const report = fc
  .record({
    peer,
    lastHandshakeMs: fc.integer({ min: 0, max: 2 ** 42 }),
    receivedBytes: counter,
    sentBytes: counter,
  })
  .map(({ peer: settings, ...figures }): WireguardPeerReport => ({ ...settings, ...figures }));
const device = fc
  .record({
    linkIndex: u32,
    name: fc.constantFrom("wg0", "fifteen-letters"),
    publicKey: fc.option(key, { nil: undefined }),
    listenPort: u16,
    mark: u32,
    peers: fc.uniqueArray(report, { selector: ({ publicKey }) => publicKey, maxLength: 6 }),
  })
  .map(({ publicKey, ...rest }): WireguardDevice => (publicKey === undefined ? rest : { ...rest, publicKey }));

function message(write: (writer: MessageWriter) => void): Buffer {
  const writer = new MessageWriter();
  beginGeneric(writer, 0x20, 0, 1, 2);
  write(writer);
  writer.end();
  return Buffer.from(writer.bytes());
}

const attributesOf = (bytes: Buffer): Attributes => parseGeneric(parseMessages(bytes)[0]!.payload).attributes;
const encode = (value: WireguardDevice) => message((writer) => writeDeviceReport(writer, value));

test("devices survive the wire", async (t) => {
  await forAll(t, [device], (value) => t.deepEqual(parseDevice([attributesOf(encode(value))]), value));
});

test("a dump of several messages gives one device, and a peer that is continued stays one", async (t) => {
  await forAll(t, [device, fc.nat()], (value, at) => {
    const split = value.peers.length === 0 ? 0 : at % value.peers.length;
    const rest = value.peers.slice(split);
    const cut = rest[0]?.allowedAddresses.slice(0, 1) ?? [];
    const first = rest.slice(0, 1).map((one) => ({ ...one, allowedAddresses: cut }));
    const continued = rest.map((one, index) =>
      index === 0 ? { ...one, allowedAddresses: one.allowedAddresses.slice(1), sentBytes: 0 } : one,
    );
    const messages = [
      { ...value, peers: [...value.peers.slice(0, split), ...first] },
      { ...value, peers: continued },
    ];
    t.deepEqual(parseDevice(messages.map((one) => attributesOf(encode(one)))), value);
  });
});

test("an encoded peer change parses back to the same peer", async (t) => {
  await forAll(t, [fc.uniqueArray(peer, { selector: ({ publicKey }) => publicKey, minLength: 1 })], (peers) => {
    const bytes = message((writer) => {
      writeChange(writer, "wg0", { peers });
      // The decoder requires the interface index, which the kernel's replies include.
      writer.attrU32(1, 7);
    });
    const read = parseDevice([attributesOf(bytes)]).peers;
    t.deepEqual(
      read.map(({ lastHandshakeMs, receivedBytes, sentBytes, ...settings }) => settings),
      peers,
    );
  });
});

test("a private key is written and never read", (t) => {
  const privateKey = Buffer.alloc(32, 0x5a);
  const bytes = message((writer) => {
    writeChange(writer, "wg0", { privateKey, listenPort: 4788 });
    writer.attrU32(1, 7);
  });
  t.true(bytes.includes(privateKey));
  t.deepEqual(parseDevice([attributesOf(bytes)]), { linkIndex: 7, name: "wg0", listenPort: 4788, mark: 0, peers: [] });
});

test("a change of many peers is split, and only its first part concerns the device", (t) => {
  const peers = Array.from({ length: 1000 }, (_, index) => ({
    publicKey: Buffer.alloc(32, index).toString("base64"),
    remove: true as const,
  }));
  const change: WireguardChange = { listenPort: 1, replacePeers: true, peers };
  const parts = splitChange(change);
  t.deepEqual(
    parts.flatMap((part) => part.peers),
    peers,
  );
  t.true(parts.length > 1);
  t.deepEqual(
    parts.map(({ listenPort, replacePeers }) => [listenPort, replacePeers]),
    parts.map((_, index) => (index === 0 ? [1, true] : [undefined, undefined])),
  );
  for (const part of parts) t.notThrows(() => message((writer) => writeChange(writer, "wg0", part)));
});

const good = { publicKey: Buffer.alloc(32).toString("base64"), keepaliveSeconds: 0, allowedAddresses: [] };
for (const [what, change] of [
  ["a private key of 31 bytes", { privateKey: Buffer.alloc(31) }],
  ["a public key of 31 bytes", { peers: [{ ...good, publicKey: Buffer.alloc(31).toString("base64") }] }],
  ["an address without a length", { peers: [{ ...good, allowedAddresses: ["10.0.0.1"] }] }],
  ["a length that is too long", { peers: [{ ...good, allowedAddresses: ["10.0.0.1/33"] }] }],
  ["an endpoint that is a name", { peers: [{ ...good, endpoint: { address: "node1", port: 1 } }] }],
] as const satisfies readonly (readonly [string, WireguardChange])[]) {
  test(`${what} is refused`, (t) => {
    t.throws(() => message((writer) => writeChange(writer, "wg0", change)), { instanceOf: RangeError });
  });
}

test("mutated messages are read or refused as malformed, nothing else", async (t) => {
  const mutation = fc.tuple(fc.nat(), fc.integer({ min: 0, max: 255 }));
  let read = 0;
  let refused = 0;
  await forAll(
    t,
    [device, fc.array(mutation, { minLength: 50, maxLength: 50 })],
    { numRuns: 400 },
    (value, mutations) => {
      const bytes = encode(value);
      for (const [at, byte] of mutations) {
        const mutated = Buffer.from(bytes);
        mutated[at % mutated.length] = byte;
        try {
          parseDevice([attributesOf(mutated.subarray(0, mutated.length - (at % 5)))]);
          read++;
        } catch (error) {
          if (!(error instanceof NetlinkFormatError)) throw error;
          refused++;
        }
      }
    },
  );
  t.is(read + refused, 20_000);
  t.true(read > 500 && refused > 500);
});
