import test from "ava";
import {
  chooseGatewaySubnet,
  type GatewayHost,
  gatewayClashes,
  invalidGatewaySubnet,
} from "../../../src/model/network/gateway-subnet.js";

function host(routes: string, dockerSubnet?: string, base?: string, size = 24): GatewayHost {
  const uses = routes.split(" ").map((prefix) => ({ prefix, what: prefix, isDivisible: true }));
  return { uses, dockerSubnet, pools: base ? [{ base, size }] : [] };
}

const CHOICES: readonly (readonly [string, GatewayHost, string | undefined])[] = [
  ["a plain host", host("172.17.0.0/16"), "172.18.0.0/16"],
  ["a client in the first candidate", host("172.18.3.4"), "172.19.0.0/16"],
  ["a route to 172.16.0.0/12", host("172.16.0.0/12 192.168.250.0/24"), "192.168.224.0/20"],
  ["routes to two private ranges", host("172.16.0.0/12 192.168.0.0/16"), "10.254.240.0/20"],
  ["routes to all of them", host("172.16.0.0/12 192.168.0.0/16 10.0.0.0/8"), undefined],
  ["a pool", host("10.9.128.0/17", undefined, "10.9.0.0/16"), "10.9.127.0/24"],
  ["a pool of tiny subnets", host("", undefined, "10.9.0.0/16", 28), "10.9.255.0/24"],
  ["a tiny pool", host("", undefined, "10.9.0.0/25", 27), "10.9.0.96/27"],
  ["a full pool", host("10.9.0.0/24", undefined, "10.9.0.0/24"), undefined],
  ["Docker's usual bridge", host("", "172.18.0.0/16"), "172.19.0.0/16"],
  ["Docker's bridge in place of docker0", host("", "172.17.0.0/16"), "172.18.0.0/16"],
  ["Docker's bridge after another network", host("172.18.0.0/16", "172.19.0.0/16"), "172.20.0.0/16"],
  ["Docker's bridge in the pool", host("", "10.9.1.0/24", "10.9.0.0/16"), "10.9.255.0/24"],
  ["Docker's bridge at the end of a full pool", host("10.9.0.0/24", "10.9.1.0/24", "10.9.0.0/23"), "10.9.1.128/25"],
  ["a customised bridge", host("10.0.0.0/8 10.11.0.1", "10.11.0.0/16"), "10.11.128.0/17"],
  ["a customised bridge among the defaults", host("", "172.30.0.0/16"), "172.30.128.0/17"],
  ["a customised bridge with the last address", host("10.11.0.254", "10.11.0.0/24"), "10.11.0.128/26"],
];

for (const [title, given, expected] of CHOICES) {
  test(`the gateway subnet with ${title}`, (t) => {
    t.is(chooseGatewaySubnet(given), expected);
    if (expected) t.deepEqual(gatewayClashes(expected, given, false), []);
  });
}

test("only the operator may take a part of a route, and nobody all of it", (t) => {
  const routed = host("10.0.0.0/8 10.2.0.0/24", "10.3.0.0/24");
  t.deepEqual(gatewayClashes("10.1.0.0/24", routed, false), ["10.0.0.0/8"]);
  t.deepEqual(gatewayClashes("10.1.0.0/24", routed, true), []);
  t.deepEqual(gatewayClashes("10.2.0.0/24", routed, true), ["10.2.0.0/24"]);
  t.deepEqual(gatewayClashes("10.3.0.0/24", routed, true), ["docker_gwbridge (10.3.0.0/24)"]);
});

test("a gateway subnet has usable IPv4 addresses", (t) => {
  for (const text of [
    "",
    "10.1.0.1/24",
    "10.1.0.0",
    "fd00::/64",
    "10.1.0.0/30",
    "8.0.0.0/7",
    "127.6.0.0/16",
    "240.0.0.0/24",
  ]) {
    t.truthy(invalidGatewaySubnet(text), text);
  }
  t.regex(invalidGatewaySubnet("172.30.0.1/16")!, /such as 172.30.0.0\/16/);
  t.is(invalidGatewaySubnet("100.64.0.0/29"), undefined);
});
