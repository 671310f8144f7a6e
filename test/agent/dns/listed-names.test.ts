import test from "ava";
import { ipToBytes } from "../../../native-bindings/address-text.js";
import { answeredAddresses } from "../../../src/agent/dns/answered-addresses.js";
import { CLASS_IN, RCODE, TYPE } from "../../../src/agent/dns/constants.js";
import { isWorthRemembering } from "../../../src/agent/dns/listed-names.js";
import type { ResourceRecord } from "../../../src/agent/dns/message.js";
import { encodeMessage } from "../../../src/agent/dns/message-writer.js";
import { newNames } from "../../../src/agent/dns/new-names.js";
import type { SandboxTask } from "../../../src/agent/dns/sandbox-names.js";
import { trustedServers } from "../../../src/agent/dns/sandbox-servers.js";
import { ALLOW_TO_LABEL, readAllowList } from "../../../src/model/network/allow-lists.js";

const FLAGS = { authoritative: false, truncated: false, authenticData: false, checkingDisabled: false };
const HEADER = { ...FLAGS, id: 1, response: true, opcode: 0, recursionDesired: true, recursionAvailable: true };
const listing = (list: string) => ({ allowTo: { list, nodeAddresses: [], proxyPorts: [] } });

/** @param text `NAME ADDRESS` or `NAME ALIAS` */
function record(text: string): ResourceRecord {
  const [name, value] = text.split(" ") as [string, string];
  const common = { name, class: CLASS_IN, ttlSeconds: 60 };
  if (/example$/i.test(value)) return { ...common, type: TYPE.CNAME, data: { kind: "name", name: value } };
  const bytes = ipToBytes(value);
  return { ...common, type: bytes.length === 4 ? TYPE.A : TYPE.AAAA, data: { kind: "address", bytes } };
}

function addressesOf(type: number, answers: readonly string[], rcode: number = RCODE.NOERROR): readonly string[] {
  const response = encodeMessage({
    header: { ...HEADER, rcode },
    questions: [{ name: "a.example", type, class: CLASS_IN }],
    answers: answers.map(record),
    authorities: [record("a.example 203.0.113.8")],
    additionals: [record("a.example 203.0.113.9")],
  });
  return answeredAddresses(response, { key: "a.example", type });
}

test("an answer gives the addresses at the end of the question's aliases, and no others", (t) => {
  const both = ["A.example 192.0.2.1", "a.example 2001:db8::1", "other.example 192.0.2.9"];
  t.deepEqual(addressesOf(TYPE.A, both), ["192.0.2.1"]);
  t.deepEqual(addressesOf(TYPE.AAAA, both), ["2001:db8::1"]);
  t.deepEqual(addressesOf(TYPE.ANY, both), ["192.0.2.1", "2001:db8::1"]);
  t.deepEqual(addressesOf(TYPE.TXT, both), []);
  t.deepEqual(addressesOf(TYPE.A, both, RCODE.NXDOMAIN), []);
  const chain = ["c.example 192.0.2.3", "b.example C.Example", "a.example b.example"];
  t.deepEqual(addressesOf(TYPE.A, [...chain, "x.example y.example", "y.example 192.0.2.9"]), ["192.0.2.3"]);
  t.deepEqual(addressesOf(TYPE.A, ["a.example b.example", "b.example a.example", "b.example 192.0.2.9"]), []);
});

test("only refused names that a person might list are remembered", (t) => {
  const list = readAllowList(ALLOW_TO_LABEL, "deb.example");
  const remembered = ["api.other.example", "_mongodb._tcp.db.example"];
  const noise = ["db", "api.other.example.corp.lan", "1.2.0.192.in-addr.arpa", "_http._tcp.deb.example"];
  const odd = ["a\\027b.example", "$(id).example", "*.example"];
  t.deepEqual(
    [...remembered, ...noise, ...odd].filter((key) => isWorthRemembering(key, list, ["corp.lan"])),
    remembered,
  );
});

test("a changed list has its new names looked up, except for wildcards", (t) => {
  t.deepEqual(newNames(listing("a.example:80"), listing("A.example:443, b.example, *.c.example")), ["b.example"]);
  t.deepEqual(newNames({}, listing("a.example")), ["a.example"]);
});

test("the host asks for listed names, unless the answer has to pass the sandbox", (t) => {
  const networks = [{ id: "n", name: "n", subnet: "10.0.1.0/24", ingress: false }];
  const servers = (more: Partial<SandboxTask>) => {
    const task = { id: "t", name: "t", hostname: "t", attachments: [], ...listing("a.example"), ...more };
    return trustedServers({ task, networks, namespacePath: "/run/netns/t" });
  };
  t.deepEqual(servers({}), []);
  t.deepEqual(servers({ nameServers: ["127.0.0.1", "192.0.2.53"] }), [{ address: "192.0.2.53", port: 53 }]);
  for (const address of ["127.0.0.1", "::1", "0.0.0.0", "10.0.1.7"]) {
    t.is(servers({ nameServers: [address] }), undefined, address);
  }
  t.is(servers({ administersNetwork: true }), undefined);
  t.is(servers({ hasClosedDns: true }), undefined);
});
