/** Reads the addresses that an answer gives for its question. The module is pure. */
import { bytesToIp } from "../../../native-bindings/address-text.js";
import { attempt } from "../../async/attempt.js";
import { CLASS_IN, RCODE, TYPE } from "./constants.js";
import { DnsFormatError } from "./format-error.js";
import { parseMessage } from "./message-reader.js";
import { foldCase } from "./name.js";
import type { Query } from "./query.js";

/** No resolver follows a longer chain, and aliases may form a loop. */
const MAX_ALIASES = 16;

/** Follows the aliases from the question's name. Records of other names, types and sections are left out. */
export function answeredAddresses(response: Buffer, query: Pick<Query, "key" | "type">): readonly string[] {
  const message = attempt(() => parseMessage(response), DnsFormatError);
  if (message?.header.rcode !== RCODE.NOERROR) return [];
  const records = message.answers.filter((record) => record.class === CLASS_IN);
  const types: readonly number[] = query.type === TYPE.ANY ? [TYPE.A, TYPE.AAAA] : [query.type];
  let key = query.key;
  for (let aliases = 0; aliases <= MAX_ALIASES; aliases++) {
    const own = records.filter(({ name }) => foldCase(name) === key);
    const alias = own.find(({ type }) => type === TYPE.CNAME)?.data;
    if (alias?.kind === "name") {
      key = foldCase(alias.name);
      continue;
    }
    const addresses = own.flatMap(({ type, data }) =>
      data.kind === "address" && types.includes(type) ? bytesToIp(data.bytes) : [],
    );
    return [...new Set(addresses)];
  }
  return [];
}
