import test from "ava";
import * as fc from "fast-check";
import { NetlinkFormatError } from "../../../native-bindings/netlink/errors.js";
import { parseMessages } from "../../../native-bindings/netlink/message-reader.js";
import { MessageWriter } from "../../../native-bindings/netlink/message-writer.js";
import {
  type Association,
  addAssociation,
  addPolicy,
  type Policy,
  parseAssociation,
  parsePolicy,
  type XfrmOperation,
} from "../../../native-bindings/xfrm/index.js";
import { forAll } from "../../for-all.js";
import { parseMutants } from "../mutate.js";

const u8 = fc.nat(0xff);
const u32 = fc.nat(0xffffffff);
const mark = fc.record({ value: u32, mask: u32 });

const ends = fc.oneof(
  fc.record({ source: fc.ipV4(), destination: fc.ipV4() }),
  fc.record({ source: fc.constant("fd00::1"), destination: fc.constantFrom("fd00::2", "2001:db8::1:0:0:1") }),
);

const association: fc.Arbitrary<Association> = fc
  .tuple(
    ends,
    fc.record(
      {
        protocol: u8,
        spi: u32,
        mode: u8,
        requestId: u32,
        replayWindow: u8,
        mark,
        interfaceId: u32,
        aead: fc.record({
          name: fc.stringMatching(/^[a-z0-9()-]{1,63}$/),
          key: fc.uint8Array({ maxLength: 64 }).map((bytes) => Buffer.from(bytes)),
          icvBits: u32,
        }),
      },
      { requiredKeys: ["protocol", "spi", "mode", "requestId", "replayWindow"] },
    ),
  )
  .map(([addresses, rest]) => ({ ...addresses, ...rest }));

const selector = fc
  .tuple(
    ends,
    fc.record({
      sourcePrefixLength: u8,
      destinationPrefixLength: u8,
      protocol: u8,
      sourcePort: fc.nat(0xffff),
      destinationPort: fc.nat(0xffff),
    }),
  )
  .map(([addresses, rest]) => ({ ...addresses, ...rest }));

const template = fc
  .tuple(ends, fc.record({ protocol: u8, spi: u32, requestId: u32, mode: u8 }))
  .map(([addresses, rest]) => ({ ...addresses, ...rest }));

const policy: fc.Arbitrary<Policy> = fc.record(
  { selector, direction: u8, action: u8, priority: u32, templates: fc.array(template, { maxLength: 6 }), mark },
  { requiredKeys: ["selector", "direction", "action", "priority", "templates"] },
);

function payloadOf({ write }: XfrmOperation): Buffer {
  const writer = new MessageWriter();
  write(writer);
  return Buffer.from(parseMessages(writer.bytes())[0]!.payload);
}

test("associations round-trip in both directions", async (t) => {
  await forAll(t, [association], { numRuns: 300 }, (value) => {
    const bytes = payloadOf(addAssociation(value));
    const { usage, ...parsed } = parseAssociation(bytes);
    t.deepEqual(parsed, value);
    t.is(usage.sentSequence, 0);
    t.true(payloadOf(addAssociation(parsed)).equals(bytes));
  });
});

test("policies round-trip in both directions", async (t) => {
  await forAll(t, [policy], { numRuns: 300 }, (value) => {
    const bytes = payloadOf(addPolicy(value));
    const parsed = parsePolicy(bytes);
    t.deepEqual(parsed, value);
    t.true(payloadOf(addPolicy(parsed)).equals(bytes));
  });
});

const isExpected = (error: unknown) => error instanceof NetlinkFormatError;

test("mutated associations are read or refused as malformed, nothing else", async (t) => {
  const samples = (await fc.sample(association, { numRuns: 50, seed: 3 })).map((value) =>
    payloadOf(addAssociation(value)),
  );
  const { parsed, refused } = parseMutants({ samples, parse: parseAssociation, isExpected });
  t.true(parsed > 1000 && refused > 1000, `${parsed} parsed, ${refused} refused`);
});

test("mutated policies are read or refused as malformed, nothing else", async (t) => {
  const samples = (await fc.sample(policy, { numRuns: 50, seed: 3 })).map((value) => payloadOf(addPolicy(value)));
  const { parsed, refused } = parseMutants({ samples, parse: parsePolicy, isExpected });
  t.true(parsed > 1000 && refused > 1000, `${parsed} parsed, ${refused} refused`);
});
