/** The thread that hashes passwords, one at a time. */
import { getPriority, setPriority } from "node:os";
import { parentPort } from "node:worker_threads";
import { isPassword } from "./hashes.js";

/** Somebody who guesses passwords gets a quarter of a core that another thread wants. With less, users of a busy node would wait too long. */
const NICENESS = 5;

// On Linux each thread has a priority of its own.
setPriority(Math.max(getPriority(), NICENESS));
parentPort?.on("message", ([password, hash]: [Uint8Array, string]) => {
  parentPort?.postMessage(isPassword(password, hash));
});
