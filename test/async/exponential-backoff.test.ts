import test from "ava";
import { exponentialBackoffMs } from "../../src/async/exponential-backoff.js";

const RANGE = { firstMs: 100, maxMs: 8000 };

test("the pause doubles up to the maximum, however many failures there are", (t) => {
  const pauses = [0, 1, 2, 6, 7, 1e9].map((attempt) => exponentialBackoffMs(RANGE, attempt));
  t.deepEqual(pauses, [100, 200, 400, 6400, 8000, 8000]);
});

test("a random number takes up to half of the pause away", (t) => {
  t.is(exponentialBackoffMs(RANGE, 1, 0), 100);
  t.is(exponentialBackoffMs(RANGE, 1, 0.5), 150);
});
