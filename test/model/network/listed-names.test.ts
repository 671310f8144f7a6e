import test from "ava";
import { ALLOW_TO_LABEL, allowsDestination, grantsOf, readAllowList } from "../../../src/model/network/allow-lists.js";
import { mayOpen, nameGrantsOf, patternsFor, refusesOtherNames } from "../../../src/model/network/listed-names.js";

const list = (text: string) => readAllowList(ALLOW_TO_LABEL, text);
const EDGE = { nodeAddresses: ["192.0.2.1"], proxyPorts: [{ protocol: "tcp", port: 443 }] } as const;

test("a name stands for itself in any case, and a wildcard for one or more labels", (t) => {
  const names = list("API.Pay.Example.:443, *.mirror.example, 163.com, 10.0.0.1.nip.example");
  const cases: Record<string, readonly string[]> = {
    "api.pay.example": ["api.pay.example"],
    "x.api.pay.example": [],
    "a.mirror.example": ["*.mirror.example"],
    "a.b.mirror.example": ["*.mirror.example"],
    "mirror.example": [],
    "evilmirror.example": [],
    "evil\\.mirror.example": [],
    "a.mirror.example.evil.example": [],
    "163.com": ["163.com"],
    "10.0.0.1.nip.example": ["10.0.0.1.nip.example"],
  };
  for (const [key, patterns] of Object.entries(cases)) t.deepEqual(patternsFor(names, key), patterns, key);
});

test("only a list of names without any address refuses other names", (t) => {
  const closed = ["a.example", "a.example:443, host-gateway:5432"];
  const open = ["a.example, public:443", "a.example, 10.0.0.1", "host-gateway", "public", "none"];
  t.deepEqual(
    [...closed, ...open].filter((text) => refusesOtherNames(list(text))),
    closed,
  );
});

test("no name opens the loopback or a link-local address, and a wildcard opens no private one", (t) => {
  const never = ["127.0.0.1", "0.0.0.0", "169.254.169.254", "224.0.0.1", "::1", "::", "fe80::1", "::ffff:7f00:1"];
  const [own, outer] = [
    ["10.1.2.3", "100.64.0.9", "fd00::5"],
    ["198.18.0.1", "2001:db8::1"],
  ];
  const opened = (pattern: string) => [...never, ...own, ...outer].filter((address) => mayOpen(pattern, address));
  t.deepEqual(opened("db.example"), [...own, ...outer]);
  t.deepEqual(opened("*.example"), outer);
});

test("names are grouped by their ports, and lead to the nodes only at the proxy's ports", (t) => {
  t.deepEqual(nameGrantsOf(list("b.example:443, a.example:443, mail.example:25/tcp, 10.0.0.1"), EDGE), [
    { names: ["a.example", "b.example"], isOfNodes: false, ports: { first: 443, last: 443 } },
    { names: ["mail.example"], isOfNodes: false, ports: { first: 25, last: 25, protocol: "tcp" } },
    { names: ["a.example", "b.example"], isOfNodes: true, ports: { first: 443, last: 443, protocol: "tcp" } },
  ]);
});

test("host-gateway allows the given addresses at its ports, and a name allows no address by itself", (t) => {
  const grants = grantsOf(list("host-gateway:5432, a.example"), EDGE, ["192.0.2.1", "172.18.0.1"]);
  const allows = (address: string, port: number) => allowsDestination(grants, address, { protocol: "tcp", port });
  t.deepEqual(
    [allows("192.0.2.1", 5432), allows("172.18.0.1", 5432), allows("192.0.2.1", 22), allows("192.0.2.2", 5432)],
    [true, true, false, false],
  );
});
