import test from "ava";
import * as fc from "fast-check";
import { bytesToIp } from "../../../native-bindings/address-text.js";
import {
  canonicalIp,
  canonicalPrefix,
  contains,
  formatIp,
  formatRange,
  includes,
  overlaps,
  parseAddress,
  parseRange,
  rangeAround,
  rangeOf,
  scopeOf,
} from "../../../src/model/network/address.js";
import { forAll } from "../../for-all.js";

test("text that is no subnet is not read as one", (t) => {
  const wrong = ["10.0.0.0", "10.0.0.1/24", "10.0.0.0/33", "10.0.0/24", "a/8", "10.0.0.0/", "10.0.0.0/08"];
  for (const text of [...wrong, "fd00::1/64", "fd00::/129", "fd00::", "fd00:::/64", "::/64/64", "fd00::/ 64", "/64"]) {
    t.is(parseRange(text), undefined, text);
  }
});

test("subnets of both families", (t) => {
  const four = parseRange("10.0.1.0/24")!;
  t.deepEqual([four.first, four.last], [0x0a000100n, 0x0a0001ffn]);
  const six = parseRange("fd00:1::/64")!;
  t.is(six.last - six.first, 2n ** 64n - 1n);
  t.is(formatRange(six), "fd00:1::/64");
  t.is(formatRange(rangeAround("fd00:1::5:0:0:7/64")!), "fd00:1::/64");
  t.is(formatRange(rangeAround("10.0.1.77/30")!), "10.0.1.76/30");
  t.true(contains(six, parseAddress("fd00:1::ffff")!));
  t.false(contains(four, parseAddress("::a00:101")!), "the number is the same, the family is not");
  t.false(overlaps(parseRange("0.0.0.0/0")!, parseRange("::/0")!));
  t.true(overlaps(parseRange("fd00::/16")!, six));
  t.true(includes(parseRange("fd00::/16")!, six));
  t.false(includes(six, parseRange("fd00::/16")!));
});

test("an address without a length is a range of one", (t) => {
  t.deepEqual(rangeOf("10.0.1.4"), parseRange("10.0.1.4/32"));
  t.deepEqual(rangeOf("fd00::4"), parseRange("fd00::4/128"));
  t.deepEqual(rangeOf("10.0.1.4/24"), parseRange("10.0.1.0/24"));
  t.is(rangeOf("x"), undefined);
});

test("each address has one canonical form", (t) => {
  t.is(canonicalIp("FD00:1:0::4/64"), "fd00:1::4");
  t.is(canonicalPrefix("fd00:1:0::4/64"), "fd00:1::4/64");
  t.is(canonicalIp("fe80::1%eth0"), "");
  t.is(canonicalIp("::ffff:a00:1"), "::ffff:10.0.0.1");
  t.is(canonicalIp("::ffff:10.0.0.1"), "::ffff:10.0.0.1");
  t.throws(() => canonicalPrefix("x/24"), { instanceOf: RangeError });
});

for (const [scope, texts] of [
  ["unspecified", ["0.0.0.0", "::", "0:0::"]],
  ["host", ["127.0.0.1", "127.8.0.1", "::1"]],
  ["link", ["169.254.1.1", "fe80::1", "febf::1"]],
  ["multicast", ["224.0.0.1", "239.255.255.255", "ff02::1"]],
  ["broadcast", ["255.255.255.255"]],
  ["global", ["10.0.0.1", "8.8.8.8", "fd00::1", "2001:db8::1"]],
  [undefined, ["", "eth0", "10.0.0", "fe80::1%eth0"]],
] as const) {
  test(`addresses whose scope is ${scope}: ${texts.join(", ")}`, (t) => {
    for (const text of texts) t.is(scopeOf(text), scope, text);
  });
}

test("addresses are written as the kernel side writes them, whose texts they are compared with", async (t) => {
  await forAll(t, [fc.array(fc.constantFrom(0, 0, 1, 0xab, 0xffff), { minLength: 8, maxLength: 8 })], (groups) => {
    const bytes = Buffer.alloc(16);
    groups.forEach((group, at) => void bytes.writeUInt16BE(group, at * 2));
    return formatIp(6, BigInt(`0x${bytes.toString("hex")}`)) === bytesToIp(bytes);
  });
});

test("an address is the same after it was written and read", async (t) => {
  await forAll(t, [fc.bigInt({ min: 0n, max: 2n ** 128n - 1n })], (value) => {
    const four = value & 0xffffffffn;
    return (
      parseAddress(formatIp(6, value))?.value === value &&
      parseAddress(`${formatIp(6, value)}/64`)?.value === value &&
      parseAddress(formatIp(4, four))?.value === four
    );
  });
});
