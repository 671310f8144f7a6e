import { readFileSync } from "node:fs";
import test from "ava";
import * as fc from "fast-check";
import { NetlinkFormatError } from "../../../native-bindings/netlink/errors.js";
import { type NetlinkMessage, parseMessages } from "../../../native-bindings/netlink/message-reader.js";
import { decodeComment } from "../../../native-bindings/nftables/comment.js";
import * as nft from "../../../native-bindings/nftables/constants.js";
import {
  parseChain,
  parseElements,
  parseGeneration,
  parseRule,
  parseSet,
  parseTable,
} from "../../../native-bindings/nftables/object-reader.js";
import { forAll } from "../../for-all.js";
import { MUTANTS } from "../../soak.js";
import { parseMutants } from "../mutate.js";

const { cases, dumps } = JSON.parse(
  readFileSync(new URL("../../../../test/data/nftables/captures.json", import.meta.url), "utf8"),
) as { cases: { request_hex: string }[]; dumps: Record<string, string[]> };

const ORIGINALS = [...cases.map((item) => item.request_hex), ...Object.values(dumps).flat()].map((text) =>
  Buffer.from(text, "hex"),
);

const PARSERS: Readonly<Record<number, (message: NetlinkMessage) => unknown>> = {
  [nft.NFT_MSG_NEWTABLE]: parseTable,
  [nft.NFT_MSG_NEWCHAIN]: parseChain,
  [nft.NFT_MSG_NEWRULE]: (message) => decodeComment(parseRule(message).userdata),
  [nft.NFT_MSG_NEWSET]: parseSet,
  [nft.NFT_MSG_NEWSETELEM]: (message) => parseElements(message),
  [nft.NFT_MSG_NEWGEN]: parseGeneration,
};

test("mutated messages end in an object or a NetlinkFormatError", (t) => {
  const { refused } = parseMutants({
    samples: ORIGINALS,
    parse: (bytes) => parseMessages(bytes).map((message) => PARSERS[message.type & 0xff]?.(message)),
    isExpected: (error) => error instanceof NetlinkFormatError,
  });
  t.true(refused > MUTANTS / 10 && refused < MUTANTS, `${refused} refused`);
});

test("any bytes as the payload of any object", async (t) => {
  await forAll(
    t,
    [fc.uint8Array({ maxLength: 200 }), fc.constantFrom(...Object.values(PARSERS))],
    { numRuns: 5000 },
    (bytes, parse) => {
      try {
        parse({ type: 0, flags: 0, sequence: 0, portId: 0, payload: Buffer.from(bytes) });
      } catch (error) {
        return error instanceof NetlinkFormatError;
      }
      return true;
    },
  );
});
