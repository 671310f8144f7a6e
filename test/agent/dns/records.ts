/** Builds the records with which a name server of a test answers. */
import { isIPv6 } from "node:net";
import { ipToBytes } from "../../../native-bindings/address-text.js";
import { CLASS_IN, TYPE } from "../../../src/agent/dns/constants.js";
import type { ResourceRecord } from "../../../src/agent/dns/message.js";

/** No address may expire with its record. */
const SHORT_LIVED = { class: CLASS_IN, ttlSeconds: 0 };

export function addressRecord(name: string, address: string): ResourceRecord {
  const type = isIPv6(address) ? TYPE.AAAA : TYPE.A;
  return { ...SHORT_LIVED, name, type, data: { kind: "address", bytes: Buffer.from(ipToBytes(address)) } };
}

export function aliasRecord(name: string, target: string): ResourceRecord {
  return { ...SHORT_LIVED, name, type: TYPE.CNAME, data: { kind: "name", name: target } };
}
