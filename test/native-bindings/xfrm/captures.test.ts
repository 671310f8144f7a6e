/** Tests that requests match those captured from iproute2 byte for byte, and that the kernel's replies are parsed. */
import { readFileSync } from "node:fs";
import test from "ava";
import { NLM_F_ACK, NLM_F_DUMP, NLM_F_REQUEST } from "../../../native-bindings/netlink/constants.js";
import { parseMessages } from "../../../native-bindings/netlink/message-reader.js";
import { MessageWriter } from "../../../native-bindings/netlink/message-writer.js";
import {
  type Association,
  addAssociation,
  addPolicy,
  deleteAssociation,
  type Policy,
  parseAssociation,
  parsePolicy,
  xfrm,
} from "../../../native-bindings/xfrm/index.js";
import { writeAssociationDump, writePolicyDump } from "../../../native-bindings/xfrm/socket.js";

interface Capture {
  readonly name: string;
  readonly request_hex: string;
  readonly reply_hex: readonly string[];
}

const { cases } = JSON.parse(
  readFileSync(new URL("../../../../test/data/netlink/xfrm_bytes.json", import.meta.url), "utf8"),
) as { cases: readonly Capture[] };

const capture = (name: string) => cases.find((one) => one.name === name)!;

const association: Association = {
  source: "192.168.56.11",
  destination: "192.168.56.12",
  protocol: xfrm.IPPROTO_ESP,
  spi: 0x0b80b9f5,
  mode: xfrm.XFRM_MODE_TRANSPORT,
  requestId: 13681891,
  replayWindow: 0,
  aead: { name: "rfc4106(gcm(aes))", key: Buffer.from("000102030405060708090a0b0c0d0e0f0b80b9f5", "hex"), icvBits: 64 },
};

const policy: Policy = {
  selector: {
    source: "192.168.56.11",
    sourcePrefixLength: 32,
    destination: "192.168.56.12",
    destinationPrefixLength: 32,
    protocol: 17,
    sourcePort: 0,
    destinationPort: 4789,
  },
  direction: xfrm.XFRM_POLICY_OUT,
  action: xfrm.XFRM_POLICY_ALLOW,
  priority: 0,
  mark: { value: 0xd0c4e3, mask: 0xffffffff },
  templates: [
    {
      source: "192.168.56.11",
      destination: "192.168.56.12",
      protocol: xfrm.IPPROTO_ESP,
      spi: 0x0b80b9f5,
      requestId: 13681891,
      mode: xfrm.XFRM_MODE_TRANSPORT,
    },
  ],
};

/** Encodes a request as it would be sent. @param flags the flags that a socket adds when it sends */
function sent(write: (writer: MessageWriter) => void, flags: number): string {
  const writer = new MessageWriter();
  write(writer);
  const bytes = Buffer.from(writer.bytes());
  bytes.writeUInt16LE(bytes.readUInt16LE(6) | flags, 6);
  return bytes.toString("hex");
}

const CHANGES = {
  xfrm_state_add: addAssociation(association),
  xfrm_policy_add: addPolicy(policy),
  xfrm_state_del: deleteAssociation(association),
} as const;

for (const [name, { describe, write }] of Object.entries(CHANGES)) {
  test(`${describe()}: as ip(8) sends it`, (t) => {
    t.is(sent(write, NLM_F_REQUEST | NLM_F_ACK), capture(name).request_hex);
  });
}

test("lists are requested as ip(8) does", (t) => {
  t.is(sent(writeAssociationDump, NLM_F_REQUEST | NLM_F_DUMP), capture("xfrm_state_list").request_hex);
  t.is(sent(writePolicyDump, NLM_F_REQUEST | NLM_F_DUMP), capture("xfrm_policy_list").request_hex);
});

function firstReply(name: string): Buffer {
  return parseMessages(Buffer.from(capture(name).reply_hex[0]!, "hex"))[0]!.payload;
}

test("a listed association is the one that was added, and was not used yet", (t) => {
  const { usage, ...found } = parseAssociation(firstReply("xfrm_state_list"));
  t.deepEqual(found, association);
  t.deepEqual(usage, { packets: 0n, bytes: 0n, sentSequence: 0, isExtended: false, integrityFailures: 0 });
});

test("a listed policy is the one that was added", (t) => {
  t.deepEqual(parsePolicy(firstReply("xfrm_policy_list")), policy);
});
