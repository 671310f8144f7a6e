/**
 * Preloaded into an agent, where it acts only in the data plane's thread. While a client is connected to its socket, it
 * times the turns of that thread's event loop. It answers with the longest when the client has ended its side.
 */
import { createServer } from "node:net";
import { workerData } from "node:worker_threads";
import type { DataPlaneOptions } from "../../src/agent/network/data-plane/data-plane-protocol.js";
import { threadCpuMs } from "../../src/agent/network/data-plane/thread-cpu.js";

export interface LongestPause {
  readonly wallMs: number;
  /** Without the time in which the thread has waited, as for a core. */
  readonly cpuMs: number;
}

const TICK_MS = 2;

const { stateDir, lookIntervalMs } = (workerData ?? {}) as Partial<DataPlaneOptions>;
if (lookIntervalMs !== undefined) {
  const server = createServer({ allowHalfOpen: true }, (client) => {
    const longest = { wallMs: 0, cpuMs: 0 };
    let last: LongestPause = { wallMs: performance.now(), cpuMs: threadCpuMs() };
    const timer = setInterval(() => {
      const now = { wallMs: performance.now(), cpuMs: threadCpuMs() };
      for (const key of ["wallMs", "cpuMs"] as const) longest[key] = Math.max(longest[key], now[key] - last[key]);
      last = now;
    }, TICK_MS);
    client.on("close", () => clearInterval(timer)).on("end", () => client.end(JSON.stringify(longest)));
    client.resume().write("\n");
  });
  server.listen(`${stateDir}.pauses`).unref();
}
