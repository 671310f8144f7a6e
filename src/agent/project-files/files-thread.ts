/** Runs the jobs on projects' files in a worker thread, one at a time since tasks share volumes. It ends when idle. */
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { bundlePath } from "../../host/installation.js";
import { Semaphore } from "../concurrency.js";
import { VolumeError } from "../volumes/contract.js";
import type { JOBS } from "./jobs.js";

type Jobs = typeof JOBS;

const IDLE_MS = 60_000;
/** Each of thousands of files is synced to a disk that may be slow. */
const JOB_LIMIT_MS = 300_000;

const turns = new Semaphore(1);
let thread: Worker | undefined;
let idle: NodeJS.Timeout | undefined;

/** @throws VolumeError */
export function runJob<Name extends keyof Jobs>(
  name: Name,
  ...args: Parameters<Jobs[Name]>
): Promise<Awaited<ReturnType<Jobs[Name]>>> {
  return turns.run(async () => {
    clearTimeout(idle);
    thread ??= new Worker(bundlePath("project-files"));
    thread.ref();
    thread.postMessage([name, args]);
    const answer = once(thread, "message", { signal: AbortSignal.timeout(JOB_LIMIT_MS) });
    const [{ result, problem }] = await answer.catch((error: Error) => {
      endThread();
      const reason = error.name === "AbortError" ? "their disk does not answer" : error.message;
      throw new VolumeError(`the project's files: ${reason}`, "away");
    });
    thread.unref();
    idle = setTimeout(endThread, IDLE_MS).unref();
    if (problem !== undefined) throw new VolumeError(problem, "refused");
    return result;
  });
}

function endThread(): void {
  void thread?.on("error", () => {}).terminate();
  thread = undefined;
}
