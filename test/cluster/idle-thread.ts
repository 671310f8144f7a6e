/**
 * Measures how long an idle thread waits to be scheduled, which shows how overloaded the machine is. If that exceeds the election timeout, an election does
 * not indicate a defect.
 */
import { once } from "node:events";
import { Worker } from "node:worker_threads";

const POLL_INTERVAL_MS = 10;

const PROGRAM = `
  const { parentPort } = require("node:worker_threads");
  let last = performance.now();
  let longest = 0;
  setInterval(() => {
    const now = performance.now();
    longest = Math.max(longest, now - last - ${POLL_INTERVAL_MS});
    last = now;
  }, ${POLL_INTERVAL_MS});
  parentPort.once("message", () => parentPort.postMessage(longest));
`;

export class IdleThread {
  readonly #worker = new Worker(PROGRAM, { eval: true });

  /** Stops the thread. @returns its longest delay in ms */
  async longestDelay(): Promise<number> {
    const answer = once(this.#worker, "message") as Promise<[number]>;
    this.#worker.postMessage("");
    const [longest] = await answer;
    await this.#worker.terminate();
    return longest;
  }
}
