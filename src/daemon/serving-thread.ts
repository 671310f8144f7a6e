/** The part of a worker thread that talks to its ThreadListener. */
import { type Server, Socket } from "node:net";
import { parentPort } from "node:worker_threads";
import type { FromApiThread, Listener, ToApiThread } from "./engine-api/protocol.js";

export interface Serving {
  readonly servers: ReadonlyMap<Listener["kind"], Server>;
  /** The thread ends when nobody has been connected for so long. */
  readonly idleMs: number;
  connections(): number;
  close(): Promise<void>;
}

/** How often connections are counted per idle timeout, so that the timeout is accurate to 5 % with few wake-ups. */
const IDLE_CHECKS = 20;

export function post(message: FromApiThread): void {
  parentPort!.postMessage(message);
}

/** Takes the connections that were accepted before the thread ran, and ends the thread when it is idle or told to stop. */
export function serveUntilIdle({ servers, idleMs, connections, close }: Serving): void {
  const end = () => void close().then(() => process.exit());
  parentPort!.on("message", (message: ToApiThread) => {
    if (message.kind === "stop") return end();
    const socket = new Socket({ fd: message.fd, readable: true, writable: true, allowHalfOpen: true });
    servers.get(message.listener)!.emit("connection", socket);
  });
  let idleChecks = 0;
  setInterval(() => {
    idleChecks = connections() === 0 ? idleChecks + 1 : 0;
    if (idleChecks < IDLE_CHECKS) return;
    post({ kind: "idle" });
    end();
  }, idleMs / IDLE_CHECKS).unref();
}
