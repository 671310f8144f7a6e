import test from "ava";
import * as fc from "fast-check";
import { bytesToIp } from "../../../native-bindings/address-text.js";
import { NFGENMSG_BYTES } from "../../../native-bindings/conntrack/constants.js";
import {
  beginMessage,
  type IpsetEntry,
  parseListPart,
  writeIpsetOperation,
} from "../../../native-bindings/ipset/codec.js";
import * as ipset from "../../../native-bindings/ipset/constants.js";
import { AF_INET } from "../../../native-bindings/libc.js";
import { NetlinkFormatError } from "../../../native-bindings/netlink/errors.js";
import { parseAttributes, parseMessages } from "../../../native-bindings/netlink/message-reader.js";
import { MessageWriter } from "../../../native-bindings/netlink/message-writer.js";
import { forAll } from "../../for-all.js";

const SET = { name: "marks", type: "hash:net,port", family: AF_INET, hasMarks: true } as const;

const entries: fc.Arbitrary<IpsetEntry> = fc.record(
  {
    address: fc.oneof(
      fc.ipV4(),
      fc.uint8Array({ minLength: 16, maxLength: 16 }).map((bytes) => bytesToIp(bytes)),
    ),
    port: fc.record({ prefixLength: fc.nat(128), protocol: fc.nat(255), number: fc.nat(65535) }),
    mark: fc.integer({ min: 0, max: 0xffffffff }),
  },
  { requiredKeys: ["address"] },
);

/** Builds the message in which the kernel would list an entry that was added. */
function listed(entry: IpsetEntry): Buffer {
  const request = new MessageWriter();
  const list = new MessageWriter();
  writeIpsetOperation(request, { kind: "add", set: SET, entry });
  const data = parseAttributes(parseMessages(request.bytes())[0]!.payload, NFGENMSG_BYTES).get(ipset.IPSET_ATTR_DATA)!;
  beginMessage(list, ipset.IPSET_CMD_LIST).attrString(ipset.IPSET_ATTR_SETNAME, SET.name);
  const nest = list.nestBegin(ipset.IPSET_ATTR_ADT);
  list.attrBytes(ipset.IPSET_ATTR_DATA, data).nestEnd(nest).end();
  return parseMessages(list.bytes())[0]!.payload;
}

test("an entry is read as it was written, unless its set was not asked for", async (t) => {
  await forAll(t, [entries], { numRuns: 100 }, (entry) => {
    t.is(parseListPart(listed(entry), ["other"]), undefined);
    return t.deepEqual(parseListPart(listed(entry), [SET.name]), { name: SET.name, entries: [structuredClone(entry)] });
  });
});

test("a truncated list is a format error", (t) => {
  const payload = listed({ address: "10.0.0.1", mark: 256 });
  t.throws(() => parseListPart(payload.subarray(0, -4), [SET.name]), { instanceOf: NetlinkFormatError });
});
