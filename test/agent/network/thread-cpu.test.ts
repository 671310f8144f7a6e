import { Worker } from "node:worker_threads";
import test from "ava";
import { threadCpuMs } from "../../../src/agent/network/data-plane/thread-cpu.js";

/** The length of a kernel tick at 100 Hz. */
const TICK_MS = 10;

test("thread CPU time counts only this thread's work and never exceeds the elapsed time", async (t) => {
  const wall = performance.now();
  const cpu = threadCpuMs();
  while (threadCpuMs() - cpu < 50);
  // The kernel accounts CPU time in whole ticks.
  t.true(threadCpuMs() - cpu <= performance.now() - wall + TICK_MS);

  const before = threadCpuMs();
  const busy = new Worker(
    `const { readFileSync } = require("node:fs");
     const cpu = () => Number(readFileSync("/proc/thread-self/schedstat", "latin1").split(" ")[0]) / 1e6;
     const start = cpu();
     while (cpu() - start < 200);`,
    { eval: true },
  );
  await new Promise((resolve) => busy.once("exit", resolve));
  t.true(threadCpuMs() - before < 200);
});
