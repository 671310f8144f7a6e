/** Runs the proxy in a thread of its own, so that its traffic does not delay DNS answers and heartbeats. */
import { parentPort } from "node:worker_threads";
import { PortProxy, type ProxiedPorts } from "./port-proxy.js";

const port = parentPort!;
const proxy = new PortProxy();
let pendingUpdate: Promise<void> = Promise.resolve();

port.on("message", (ports: ProxiedPorts) => {
  pendingUpdate = pendingUpdate.then(async () => port.postMessage(await proxy.update(ports)));
});
