/** How the demo and the benchmark sum up an outage. */
import test from "ava";
import { type LoadResult, outageOf } from "../../scripts/fabric/steady-load.js";

const FAULT_AT = 10_000;

function request(startedMs: number, tookMs: number, error?: string): LoadResult {
  const started = FAULT_AT + startedMs;
  const ended = started + tookMs;
  return { url: "", started, ended, ...(error ? { error } : { connected: ended, answer: "" }) };
}

test("an outage lasts until the start of the last request that failed, and slow requests are counted apart", (t) => {
  const results = [
    request(-500, 1, "ECONNREFUSED"),
    request(700, 1002),
    request(900, 2),
    request(300, 5000, "no answer"),
    request(-10, 5000, "no answer"),
    { ...request(2000, 3000), connected: FAULT_AT + 2001 },
  ];
  t.deepEqual(outageOf(results, FAULT_AT), {
    requests: 5,
    failed: { count: 2, lastMs: 300 },
    slow: { count: 1, lastMs: 700 },
  });
});
