/** Runs the proxy in a thread of its own, so that its traffic does not delay DNS answers and heartbeats. */
import { parentPort, workerData } from "node:worker_threads";
import { PortProxy, type ProxiedPorts } from "./port-proxy.js";

/** The answer to each update: the ports that other programs have, and those for which no file descriptor is left. */
export type UnservedPorts = Readonly<Record<"taken" | "overLimit", readonly string[]>>;

const port = parentPort!;
const proxy = new PortProxy();
let pendingUpdate: Promise<void> = Promise.resolve();

// The UDP sockets would outlive the thread. A process that exits waits for the flag.
process.on("exit", () => {
  proxy.close();
  if (!(workerData instanceof Int32Array)) return;
  Atomics.store(workerData, 0, 1);
  Atomics.notify(workerData, 0);
});

port.on("message", (ports: ProxiedPorts | "stop") => {
  if (ports === "stop") process.exit();
  pendingUpdate = pendingUpdate.then(async () => {
    const taken = await proxy.update(ports);
    port.postMessage({ taken, overLimit: proxy.overLimit } satisfies UnservedPorts);
  });
});
