/**
 * Runs the health checks of a process. A shell beside the task's command executes them, see launch-scripts.ts: in the same namespaces and cgroups and with
 * the same privileges, no matter how the agent itself is confined. The shell reads requests from one FIFO and answers through another.
 *
 * The processes of a check are in a cgroup of their own, so that all of them can be killed.
 */
import { randomBytes } from "node:crypto";
import { closeSync, constants, openSync, statSync, writeSync } from "node:fs";
import { Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { aborted } from "../../../async/timeout.js";
import { unlessMissing } from "../../../host/missing-file.js";
import type { HealthTimes } from "../../health/health-spec.js";
import type { CheckResult } from "../../health/health-text.js";
import type { HealthCheck } from "../../health/health-watch.js";
import { PROBE_REQUESTS, PROBE_RESPONSES, ProbeResponseParser } from "./probe-response.js";
import { emptyCgroups } from "./task-cgroup.js";
import type { TaskFiles } from "./task-files.js";

/** How long to wait for the answer of a check that was killed, which usually arrives within milliseconds. */
const KILL_TIMEOUT_MS = 1000;
/** The interval at which a timed-out check is killed again. It is short because the check may have been just about to start. */
const POLL_INTERVAL_MS = 20;
/** How much of a check's output is read before reading is throttled. It is far more than is kept, so only a runaway check is slowed down. */
const UNTHROTTLED_BYTES = 128 * 1024;
/** The pause after each throttled read, which limits a runaway check to 200 reads a second. */
const THROTTLE_MS = 5;

interface CheckRequest {
  readonly answer: ProbeResponseParser;
  readonly resolve: (result: CheckResult) => void;
}

export class ProcessHealth implements HealthCheck {
  readonly times: HealthTimes;
  readonly #files: TaskFiles;
  readonly #cgroup: string;
  readonly #label: string;
  #requestFd: number | undefined;
  #answers: Socket | undefined;
  /** The request that has not been answered yet, even if the agent no longer waits for it. */
  #pending: CheckRequest | undefined;
  /** The number of bytes that were read since the last request. */
  #readBytes = 0;

  /**
   * Creates the health check; its FIFOs are opened on first use.
   * @param cgroup the folder of the cgroup for health checks
   */
  constructor(times: HealthTimes, files: TaskFiles, cgroup: string, label: string) {
    this.times = times;
    this.#files = files;
    this.#cgroup = cgroup;
    this.#label = label;
  }

  runsForMs(): number {
    return unlessMissing(() => Math.max(0, Date.now() - statSync(this.#files.path("started")).mtimeMs)) ?? 0;
  }

  async check(signal: AbortSignal): Promise<CheckResult> {
    if (this.#pending) throw new Error("the previous check is still running after SIGKILL");
    const requestFd = await this.#openPipes();
    const token = randomBytes(8).toString("hex");
    const answer = new ProbeResponseParser(token);
    const answered = new Promise<CheckResult>((resolve) => {
      this.#pending = { answer, resolve };
    });
    this.#readBytes = 0;
    writeSync(requestFd, `${token}\n`);
    const result = await Promise.race([answered, aborted(signal)]);
    // This also kills processes that a finished check left behind, because they would accumulate.
    await emptyCgroups([this.#cgroup], this.#label);
    if (result) return result;
    // The check may not have been started yet when its cgroup was emptied.
    for (let waited = 0; this.#pending && waited < KILL_TIMEOUT_MS; waited += POLL_INTERVAL_MS) {
      await Promise.race([answered, pause(POLL_INTERVAL_MS)]);
      await emptyCgroups([this.#cgroup], this.#label);
    }
    return { status: undefined, output: answer.output };
  }

  close(): void {
    this.#answers?.destroy();
    this.#answers = undefined;
    if (this.#requestFd !== undefined) closeSync(this.#requestFd);
    this.#requestFd = undefined;
  }

  /** Pauses reading, so that a check that writes without end does not keep the agent busy. */
  #throttle(): void {
    const answers = this.#answers;
    answers?.pause();
    setTimeout(() => answers?.resume(), THROTTLE_MS).unref();
  }

  /** Opens the FIFOs. Both ends are held, so that opening never blocks, and a shell that starts late still finds its request. */
  async #openPipes(): Promise<number> {
    if (this.#requestFd !== undefined) return this.#requestFd;
    // An earlier agent process may have started a check and not seen its end.
    await emptyCgroups([this.#cgroup], this.#label);
    const both = constants.O_RDWR | constants.O_NONBLOCK;
    const requestFd = openSync(this.#files.path(PROBE_REQUESTS), both);
    try {
      const answers = new Socket({ fd: openSync(this.#files.path(PROBE_RESPONSES), both), writable: false });
      answers.on("data", (chunk: Buffer) => this.#take(chunk));
      answers.on("error", () => this.close());
      answers.unref();
      this.#answers = answers;
    } catch (error) {
      closeSync(requestFd);
      throw error;
    }
    this.#requestFd = requestFd;
    return requestFd;
  }

  #take(chunk: Buffer): void {
    this.#readBytes += chunk.length;
    if (this.#readBytes > UNTHROTTLED_BYTES) this.#throttle();
    const result = this.#pending?.answer.take(chunk);
    if (!result) return;
    this.#pending?.resolve(result);
    this.#pending = undefined;
  }
}
