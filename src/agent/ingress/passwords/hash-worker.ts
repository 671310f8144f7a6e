/** The thread that hashes passwords, one at a time. */
import { constants, getPriority, setPriority } from "node:os";
import { parentPort } from "node:worker_threads";
import { isPassword } from "./hashes.js";

// On Linux each thread has a priority of its own. Somebody who guesses passwords gets little of a core that others want.
setPriority(Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL));
parentPort?.on("message", ([password, hash]: [Uint8Array, string]) => {
  parentPort?.postMessage(isPassword(password, hash));
});
