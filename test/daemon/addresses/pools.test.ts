import test from "ava";
import { checkAddressPools, checkDataPathPort, choosePools, freePool } from "../../../src/daemon/addresses/pools.js";

const pools: readonly (readonly [string, readonly string[], number, RegExp?])[] = [
  ["none", [], 0],
  ["one", ["10.20.0.0/16"], 0],
  ["two, finely cut", ["10.20.0.0/16", "10.30.0.0/16"], 29],
  ["one subnet", ["10.20.0.0/24"], 24],
  ["smaller than a subnet", ["10.20.0.0/25"], 0, /10\.20\.0\.0\/25 is smaller than one subnet of \/24/],
  ["overlapping", ["10.0.0.0/8", "172.16.0.0/16", "10.20.0.0/16"], 0, /10\.0\.0\.0\/8 and 10\.20\.0\.0\/16 overlap/],
  ["too fine", ["10.20.0.0/16"], 30, /^subnet size is out of range: 30/],
  ["host bits", ["10.20.0.1/16"], 0, /invalid default address pool "10\.20\.0\.1\/16"/],
  ["no subnet", ["pool"], 0, /invalid default address pool "pool"/],
  ["a mask alone", [], 24, /needs --default-addr-pool/],
];

for (const [title, texts, length, refusal] of pools) {
  test(`address pools: ${title}`, (t) => {
    const check = () => checkAddressPools(texts, length);
    if (refusal) t.throws(check, { name: "AddressError", message: refusal });
    else t.notThrows(check);
  });
}

const free: readonly (readonly [string, readonly string[], string | undefined])[] = [
  ["a LAN elsewhere", ["192.168.1.0/24", "172.17.0.0/16"], undefined],
  ["the LAN that the first network would take", ["10.0.0.0/24"], "10.128.0.0/9"],
  ["LANs in both halves", ["10.0.0.0/24", "10.200.0.0/16"], "10.64.0.0/10"],
  ["an office that is all of it", ["10.0.0.0/8"], "192.168.0.0/16"],
  ["nothing is free", ["10.0.0.0/8", "192.168.0.0/24"], undefined],
];

for (const [title, routes, pool] of free) {
  test(`the pool of a cluster that was not given one: ${title}`, (t) => {
    t.is(freePool(routes), pool);
  });
}

const chosen: readonly (readonly [string, routes: readonly string[], pools: string, hasRoom: boolean])[] = [
  ["a LAN elsewhere", ["192.168.1.0/24"], "10.64.0.0/10,10.128.0.0/9", true],
  ["a LAN in the lower half", ["10.64.0.0/24"], "10.128.0.0/9", true],
  ["a LAN in the upper half", ["10.200.0.0/16"], "10.64.0.0/10", true],
  ["only the first quarter is free", ["10.64.0.0/10", "10.128.0.0/9"], "10.32.0.0/11", true],
  ["only a /16 is free", ["10.0.0.0/8"], "192.168.0.0/16", false],
  [
    "only a /16 is free beside the range of Compose files",
    ["10.2.0.0/15", "10.4.0.0/14", "10.8.0.0/13", "10.16.0.0/12", "10.32.0.0/11", "10.64.0.0/10", "10.128.0.0/9"],
    "10.0.0.0/15",
    false,
  ],
  ["a VPN has all routes", ["10.0.0.0/8", "192.168.0.0/24"], "10.64.0.0/10,10.128.0.0/9", true],
  ["a VPN has all routes, beside a LAN", ["10.0.0.0/8", "192.168.0.0/16", "10.64.0.0/24"], "10.128.0.0/9", true],
];

for (const [title, routes, expected, hasRoom] of chosen) {
  test(`the subnets of a new cluster: ${title}`, (t) => {
    const { pools, maskLength, ingressLength } = choosePools(routes, "172.18.0.0/16");
    t.deepEqual([pools.join(), maskLength, ingressLength], [expected, ...(hasRoom ? [22, 20] : [0, undefined])]);
  });
}

test("the data path port is validated", (t) => {
  for (const port of [0, 1024, 4789, 49_151]) t.notThrows(() => checkDataPathPort(port));
  for (const port of [1, 1023, 49_152])
    t.throws(() => checkDataPathPort(port), { message: /must be between 1024 and 49151/ });
});
