import test from "ava";
import * as fc from "fast-check";
import {
  type AddressPrefix,
  containsPrefix,
  formatPrefix,
  parsePrefix,
  prefixesWithout,
  prefixMask,
} from "../../../netns/packet-filter/address-prefix.js";
import { forAll } from "../../for-all.js";

const anyAddress = fc.nat({ max: 0xffffffff });
/** Generates prefixes that are close together, so that they often overlap. */
const anyPrefix = fc
  .tuple(fc.constantFrom(0x0a000000, 0x0a000080, 0x0a0000ff, 0x0a400000, 0xffffffff), fc.nat({ max: 32 }))
  .map(([address, length]) => parsePrefix(`${dotted(address)}/${length}`)!);

test("prefixes are cut to their length, and print canonically", (t) => {
  t.is(formatPrefix(parsePrefix("10.1.2.3/8")!), "10.0.0.0/8");
  t.is(formatPrefix(parsePrefix("10.1.2.3")!), "10.1.2.3/32");
  t.is(formatPrefix(parsePrefix("255.255.255.255/0")!), "0.0.0.0/0");
  for (const text of [
    "",
    "10.0.0.1/33",
    "10.0.0.256",
    "10.0.0.1/",
    "10.0.0.1/-1",
    "::1",
    "10.0.0.1/8/8",
    " 10.0.0.1",
  ]) {
    t.is(parsePrefix(text), undefined, text);
  }
});

test("IPv6 prefixes are cut, printed and split in the same way", (t) => {
  const six = (text: string) => parsePrefix(text, "ip6")!;
  t.is(formatPrefix(six("FD00:0:0:ffff::1/51")), "fd00:0:0:e000::/51");
  t.is(formatPrefix(six("::1")), "::1/128");
  t.deepEqual(prefixesWithout(six("fd00::/63"), six("fd00::/65")).map(formatPrefix), [
    "fd00:0:0:1::/64",
    "fd00::8000:0:0:0/65",
  ]);
  for (const text of ["10.0.0.1", "::1/129", "fe80::1%eth0"]) t.is(parsePrefix(text, "ip6"), undefined, text);
});

test("a prefix without another holds exactly the rest of its addresses", async (t) => {
  await forAll(
    t,
    [anyPrefix, anyPrefix, anyAddress, fc.boolean()],
    { numRuns: 20_000 },
    (whole, part, random, near) => {
      const address = near ? (whole.address.readUInt32BE(0) | (random & ~prefixMask(whole.length))) >>> 0 : random;
      const rest = prefixesWithout(whole, part);
      const wanted = holds(whole, address) && !holds(part, address);
      return rest.length <= 32 && rest.filter((prefix) => holds(prefix, address)).length === (wanted ? 1 : 0);
    },
  );
});

test("containsPrefix agrees with a check of the individual addresses", async (t) => {
  await forAll(t, [anyPrefix, anyPrefix], { numRuns: 5000 }, (outer, inner) => {
    const first = inner.address.readUInt32BE(0);
    const last = (first | ~prefixMask(inner.length)) >>> 0;
    return containsPrefix(outer, inner) === (holds(outer, first) && holds(outer, last));
  });
});

function holds(prefix: AddressPrefix, address: number): boolean {
  return (address & prefixMask(prefix.length)) >>> 0 === prefix.address.readUInt32BE(0);
}

function dotted(address: number): string {
  return [24, 16, 8, 0].map((shift) => (address >>> shift) & 0xff).join(".");
}
