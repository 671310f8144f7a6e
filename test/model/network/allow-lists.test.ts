/** Tests what the lists of allowed clients and destinations mean. */
import test from "ava";
import {
  allowsClient,
  allowsDestination,
  clusterEdgeOf,
  ALLOW_FROM_LABEL as FROM,
  grantsOf,
  MAX_ENTRIES,
  MAX_PORT_GROUPS,
  readAllowList,
  ALLOW_TO_LABEL as TO,
  type TransportPort,
} from "../../../src/model/network/allow-lists.js";
import { type AddressRun, mergeRuns, subtractRuns } from "../../../src/model/network/ip-ranges.js";

/** @param text such as "192.0.2.7 53/udp", or an address alone for ICMP */
function packet(text: string): readonly [address: string, port: TransportPort | undefined] {
  const [address = "", port, protocol = "tcp"] = text.split(/[ /]/);
  return [address, port === undefined ? undefined : ({ port: Number(port), protocol } as TransportPort)];
}

const many = (length: number, entry: (number: number) => string) =>
  Array.from({ length }, (_, at) => entry(at + 1)).join();

for (const [label, text, problem] of [
  [FROM, " , ", /the list is empty/],
  [FROM, "office.example.com", /"office.example.com" is a name/],
  [FROM, "host-gateway", /is a name/],
  [TO, "db:5432", /is not a full host name/],
  [TO, "localhost:5432", /write host-gateway/],
  [TO, "“api.example”", /quotes or invisible characters; write api\.example$/],
  [TO, "api.example\u200b", /"api\.example\\u200b" has quotes or invisible/],
  [TO, "https://api.example.com/v1", /is a URL/],
  [TO, "api.*.example.com", /misplaced \*/],
  [TO, "*api.example.com", /misplaced \*/],
  [TO, ".example.com", /write \*\.example\.com/],
  [TO, "bücher.example", /xn--/],
  [TO, "\u212Aey.example", /write Key\.example/],
  [TO, "none, api.example.com:0", /has an invalid port/],
  [TO, Array.from({ length: 257 }, (_, at) => `h${at}.example`).join(), /more than 256 names/],
  ...[
    "192.168.1.256",
    "192.168.1",
    "10.0.0.1O",
    "10.0.0.l",
    "10.0.0.xx",
    "10.0.*.*",
    "10.0.0.1-10.0.0.9",
    "a..example",
  ].map((text) => [TO, text, /is not an address, a prefix or a host name/] as const),
  [FROM, "192.0.2", /is not an address or a prefix/],
  [FROM, "192.0.2.0/33", /is not an address or a prefix/],
  [FROM, "192.0.2.0/", /is not an address or a prefix/],
  [FROM, "192.0.2.1-192.0.2.9", /is not an address or a prefix/],
  [FROM, "2001:db8::/32:53", /is not an address or a prefix/],
  [FROM, "fe80::1%eth0", /is not an address or a prefix/],
  [FROM, "192.0.2.7/tcp", /is not an address or a prefix/],
  [FROM, "192.0.2.7/24", /has host bits set; use 192.0.2.0\/24/],
  [FROM, "0.0.0.0", /for all addresses, write 0.0.0.0\/0/],
  [FROM, "::", /for all addresses, write ::\/0/],
  [FROM, "::ffff:192.0.2.7", /is an IPv4 address/],
  [FROM, "public", /is only for destinations/],
  [TO, "none:53", /takes no port/],
  [TO, "192.0.2.7:", /has an invalid port after its colon; write a port from 1 to 65535/],
  [TO, "192.0.2.7:0", /has an invalid port/],
  [TO, "192.0.2.7:65536", /has an invalid port/],
  [TO, "192.0.2.7:90-80", /has an invalid port/],
  [TO, "192.0.2.7:https", /has an invalid port/],
  [TO, "192.0.2.7:53/icmp", /has an unknown protocol/],
  [TO, "192.0.2.7:53/", /has an unknown protocol/],
  [TO, "192.0.2.7:53/constructor", /has an unknown protocol/],
  [TO, many(MAX_PORT_GROUPS + 1, (port) => `192.0.2.7:${port}`), /more than 64 different ports/],
  [TO, many(MAX_ENTRIES + 1, (at) => `10.0.${at >> 8}.${at & 255}`), /more than 16384 entries/],
] as const) {
  test(`${label}=${text.slice(0, 40)} is wrong, and allows nothing`, (t) => {
    t.regex(readAllowList(label, text).problem ?? "", problem);
    if (text === " , ") return;
    const list = readAllowList(label, `198.51.100.1,${text}`);
    t.false(allowsClient(list, { protocol: "tcp", port: 80 }, "198.51.100.1"));
    t.deepEqual(grantsOf(list, clusterEdgeOf()), []);
  });
}

for (const [text, allowed, refused] of [
  ["none", [], ["192.0.2.7 80", "2001:db8::1 53/udp"]],
  ["192.0.2.0/25", ["192.0.2.0 80", "192.0.2.127 53/udp"], ["192.0.1.255 80", "192.0.2.128 80", "2001:db8::1 80"]],
  ["0.0.0.0/0", ["10.0.0.1 80"], ["2001:db8::1 80", "::1 80"]],
  ["2001:db8::/32\n192.0.2.7", ["2001:db8:1::1 80", "192.0.2.7 80"], ["2001:db9:: 80", "192.0.2.8 80"]],
  ["192.0.2.7:5432", ["192.0.2.7 5432/udp", "192.0.2.8 80"], ["192.0.2.8 5432", "192.0.2.8 5432/sctp"]],
  ["[2001:db8::1]:53-54/UDP", ["2001:db8::1 54/udp", "::2 53", "::2 55/udp"], ["::2 53/udp", "192.0.2.7 54/udp"]],
  ["192.0.2.1,192.0.2.2:80", ["192.0.2.1 80", "192.0.2.2 80"], ["192.0.2.2 81"]],
  ["NONE,192.0.2.2:80", ["192.0.2.2 80"], ["192.0.2.1 80", "192.0.2.2 81"]],
  ["none:9000", ["192.0.2.2 80"], ["192.0.2.2 9000"]],
] as const) {
  test(`the clients of ${JSON.stringify(text)}`, (t) => {
    const list = readAllowList(FROM, text);
    const passes = (one: string) => allowsClient(list, packet(one)[1]!, packet(one)[0]);
    t.deepEqual([list.problem, [...allowed, ...refused].filter(passes)], [undefined, allowed]);
  });
}

const EDGE = clusterEdgeOf({
  "tswarm.node-addresses": "10.0.0.2,198.51.100.2,2001:db8::2",
  "tswarm.proxy-ports": "80/tcp,443/tcp",
});
const NOT_PUBLIC = [
  "10.1.1.1",
  "172.31.0.1",
  "192.168.0.1",
  "100.64.0.1",
  "169.254.0.1",
  "127.0.0.1",
  "224.0.0.1",
  "fd00::1",
  "fe80::1",
];

for (const [text, allowed, refused] of [
  ["none", [], ["192.0.2.7 80", "192.0.2.7"]],
  ["10.0.0.0/24", ["10.0.0.2 22", "10.0.0.9"], ["10.0.1.0 22"]],
  ["10.0.0.9:53/udp", ["10.0.0.9 53/udp"], ["10.0.0.9 53", "10.0.0.9 54/udp", "10.0.0.9"]],
  ["public", ["192.0.2.7 22", "192.0.2.7", "2001:db8::3 443", "100.128.0.0 80"], NOT_PUBLIC.map((one) => `${one} 80`)],
  [
    "Public",
    ["198.51.100.2 443", "10.0.0.2 80", "2001:db8::2 80"],
    ["198.51.100.2 22", "198.51.100.2 443/udp", "2001:db8::2"],
  ],
  ["public:443", ["192.0.2.7 443/udp", "198.51.100.2 443"], ["192.0.2.7 80", "198.51.100.2 80"]],
  ["public,198.51.100.2:22", ["198.51.100.2 22"], ["2001:db8::2 22"]],
] as const) {
  test(`the destinations of ${text}`, (t) => {
    const list = readAllowList(TO, text);
    const passes = (one: string) => allowsDestination(grantsOf(list, EDGE), ...packet(one));
    t.deepEqual([list.problem, [...allowed, ...refused].filter(passes)], [undefined, allowed]);
  });
}

/** @param text runs such as "1-5", and "v1-5" for IPv6 */
function runs(text: string): readonly AddressRun[] {
  return [...text.matchAll(/(v?)(\d+)-(\d+)/g)].map(([, six, first, last]) => ({
    family: six ? 6 : 4,
    first: BigInt(first!),
    last: BigInt(last!),
  }));
}

for (const [given, removed, left] of [
  ["7-9 1-3 4-5", "", "1-5 7-9"],
  ["1-9 2-3 1-2", "", "1-9"],
  ["v1-5 3-7", "", "3-7 v1-5"],
  ["1-9", "6-6 3-4", "1-2 5-5 7-9"],
  ["1-3 5-7 9-9", "3-5", "1-2 6-7 9-9"],
  ["2-3 5-6", "0-9", ""],
  ["2-3", "0-1 4-5", "2-3"],
  ["1-5 v1-5", "v0-2", "1-5 v3-5"],
  ["1-5 v1-5", "4-9", "1-3 v1-5"],
] as const) {
  test(`the runs ${given} without ${removed || "any"}`, (t) => {
    t.deepEqual(removed ? subtractRuns(runs(given), runs(removed)) : mergeRuns(runs(given)), runs(left));
  });
}
