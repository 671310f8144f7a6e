/**
 * Preloaded into an agent, where it acts only in the data plane's thread. While a client is connected to its socket, it
 * times the turns of that thread's event loop. It answers with the longest when the client has ended its side.
 */
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { workerData } from "node:worker_threads";
import type { DataPlaneOptions } from "../../src/agent/network/data-plane/data-plane-protocol.js";

export interface LongestPause {
  readonly wallMs: number;
  /** Without the time in which the thread has waited for a core, which the two hosts and tsctl share. */
  readonly ownMs: number;
}

const TICK_MS = 2;

function clocks(): LongestPause {
  // The second number is the time that the thread has spent on a run queue, in nanoseconds.
  const queuedMs = Number(readFileSync("/proc/thread-self/schedstat", "utf8").split(" ")[1]) / 1e6;
  const wallMs = performance.now();
  return { wallMs, ownMs: wallMs - queuedMs };
}

const { stateDir, lookIntervalMs } = (workerData ?? {}) as Partial<DataPlaneOptions>;
if (lookIntervalMs !== undefined) {
  const server = createServer({ allowHalfOpen: true }, (client) => {
    const longest = { wallMs: 0, ownMs: 0 };
    let last = clocks();
    const timer = setInterval(() => {
      const now = clocks();
      for (const key of ["wallMs", "ownMs"] as const) longest[key] = Math.max(longest[key], now[key] - last[key]);
      last = now;
    }, TICK_MS);
    client.on("close", () => clearInterval(timer)).on("end", () => client.end(JSON.stringify(longest)));
    client.resume().write("\n");
  });
  server.listen(`${stateDir}.pauses`).unref();
}
