import test from "ava";
import { CalledAddresses } from "../../../ipvs/nftables/called-addresses.js";

const MINUTE_MS = 60_000;

test("an address stays through readings that no longer show it", (t) => {
  const called = new CalledAddresses();
  called.reset([], 0);
  called.add("10.99.0.1");
  for (let minute = 1; minute <= 60; minute++) called.beginReading(minute * MINUTE_MS);
  t.deepEqual(called.all, new Set(["10.99.0.1"]));
});

test("nothing is known at first, or after a pause in which an element may have come and gone", (t) => {
  const called = new CalledAddresses();
  called.add("10.99.0.1");
  t.is(called.all, undefined);
  called.reset(["10.99.0.1"], 0);
  called.beginReading(7 * MINUTE_MS);
  t.is(called.all, undefined);
});
