/** The series of the event loop's delay. The tests are serial, since they measure this thread. */
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { NodeInfoResponse } from "../../../src/api/generated/tswarm/v1/node.js";
import { MetricsCollector } from "../../../src/daemon/metrics/collector.js";
import { samplesOf } from "./samples.js";

const SERIES = ["min", "max", "mean", "stddev", "p50", "p90", "p99"];

function collect(t: ExecutionContext): () => Promise<ReadonlyMap<string, number>> {
  const unused = () => Promise.reject(new Error("the node is no manager"));
  const manager = { status: unused, countObjects: unused, metrics: unused };
  const collector = new MetricsCollector({ info: async () => NodeInfoResponse.fromPartial({}), manager });
  t.teardown(() => collector.close());
  return async () => samplesOf(await collector.text());
}

const lag = (samples: ReadonlyMap<string, number>, name: string) =>
  samples.get(`nodejs_eventloop_lag_${name}_seconds`)!;

test.serial("the metrics wake an idle thread less than 20 times a second", async (t) => {
  collect(t);
  const sleeps = () =>
    Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(readFileSync("/proc/thread-self/status", "utf8"))![1]);
  let count = 0;
  const isQuiet = async (): Promise<boolean> => {
    const before = sleeps();
    // This is the time that is measured.
    await pause(1000);
    count = sleeps() - before;
    return count < 20;
  };
  await t.notThrowsAsync(until("a quiet second", isQuiet, { limitMs: 5000, explain: () => `${count} wake-ups` }));
});

test.serial("a pause shows as a delay, and the timer's interval does not", async (t) => {
  const scrape = collect(t);
  const early = await scrape();
  t.deepEqual(
    SERIES.filter((name) => !(lag(early, name) < 1)),
    [],
    "a scrape before the first measurement has numbers",
  );
  t.true(early.has("nodejs_eventloop_lag_seconds"));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600);
  await until("the pause shows", async () => lag(await scrape(), "max") >= 0.39);
  await until("an idle loop has no delay", async () => {
    const samples = await scrape();
    return lag(samples, "max") > 0 && SERIES.every((name) => lag(samples, name) < 0.05);
  });
});
