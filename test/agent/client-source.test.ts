import test from "ava";
import { endsFor, pseudoIpv4 } from "../../src/agent/ipv6-clients/client-source.js";

test("a client's address depends on its /64 alone, and stays the same in every release", (t) => {
  for (const client of ["2001:db8::1", "2001:db8:0:0:ffff::"]) t.is(pseudoIpv4(client), "243.216.59.17");
  t.is(pseudoIpv4("fe80::1%eth0"), pseudoIpv4("fe80::2"));
});

test("neighbouring networks are spread over all of 240.0.0.0/4", (t) => {
  const addresses = Array.from({ length: 1000 }, (_, index) => pseudoIpv4(`2001:db8:0:${index.toString(16)}::1`));
  t.is(new Set(addresses).size, addresses.length);
  const octets = [...new Set(addresses.map((address) => Number.parseInt(address, 10)))].sort();
  t.deepEqual(
    octets,
    Array.from({ length: 16 }, (_, index) => 240 + index),
  );
});

test("no client gets a broadcast address", (t) => {
  // The hashes of these networks have only ones, and only zeros, in the last 24 bits.
  t.regex(pseudoIpv4("2001:db8:306:5bec::1"), /\.255\.255\.254$/);
  t.regex(pseudoIpv4("2001:db8:1d:9238::1"), /\.0\.0\.1$/);
});

test("only the loopback, and unique local addresses at a restricted port, connect as the host does", (t) => {
  const cases: readonly (readonly [client: string, isRestricted: boolean, isAsHost: boolean])[] = [
    ["::1", false, true],
    ["::1", true, true],
    ["fd7a:115c::1", true, true],
    ["fc00::1", true, true],
    ["fd7a:115c::1", false, false],
    ["fd::1", true, false],
    ["fe80::1%eth0", true, false],
    ["2001:db8::1", true, false],
  ];
  for (const [client, isRestricted, isAsHost] of cases) {
    t.is(endsFor(client, isRestricted).source === undefined, isAsHost, `${client} ${isRestricted}`);
  }
});
