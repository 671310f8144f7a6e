/**
 * Finds out whether a task's /dev/shm is full. Only a privileged script can look into a task's mounts, because the
 * agent lacks CAP_SYS_PTRACE. The cgroup counts the task's shared memory for free, but includes other kinds, such as
 * a database's buffers. So that count says when to look, which for most tasks is never.
 */
import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { SharedMemory } from "../../api/generated/tswarm/v1/resource_report.js";
import { DEFAULT_SHM_BYTES, isFull, SHM_PATH, sharedMemoryMount } from "../../model/shared-memory.js";
import type { ScriptRunner } from "../volumes/transfer/script-runner.js";

/** The least time between two measurements of one task, and after one that has failed. */
const PAUSE_MS = { measured: 30_000, failed: 600_000 };
const TIMEOUT_MS = 30_000;

/** Follows the /dev/shm of one task. This class is pure. */
export class SharedMemoryGauge {
  readonly #isOwn: boolean;
  #measured: SharedMemory;
  /** How much of the cgroup's shared memory is not in /dev/shm. */
  #otherBytes = 0;
  #countedBytes = 0;
  #error: string | undefined;
  #nextMs = Number.NEGATIVE_INFINITY;

  constructor(spec: TaskSpec | undefined) {
    const mount = sharedMemoryMount(spec);
    this.#isOwn = !mount || mount.type === MountType.TMPFS;
    this.#measured = { usedBytes: 0, sizeBytes: mount?.tmpfsOptions?.sizeBytes || DEFAULT_SHM_BYTES };
  }

  /** The last measurement, if it and the cgroup's count both say that there is no room. */
  get full(): SharedMemory | undefined {
    return isFull(this.#measured) && this.#seemsFull ? this.#measured : undefined;
  }

  /** Why a measurement that is needed has failed. */
  get error(): string | undefined {
    return this.#isOutdated ? this.#error : undefined;
  }

  /** @param bytes all shared memory of the task's cgroup */
  count(bytes: number): void {
    this.#countedBytes = bytes;
    this.#otherBytes = Math.min(this.#otherBytes, bytes);
  }

  isDue(nowMs: number): boolean {
    return this.#isOwn && nowMs >= this.#nextMs && this.#isOutdated;
  }

  record(measured: SharedMemory | Error, nowMs: number): void {
    const hasFailed = measured instanceof Error;
    this.#nextMs = nowMs + (hasFailed ? PAUSE_MS.failed : PAUSE_MS.measured);
    this.#error = hasFailed ? measured.message : undefined;
    if (hasFailed) return;
    this.#measured = measured;
    this.#otherBytes = this.#countedBytes - measured.usedBytes;
  }

  /** Whether the count contradicts the last measurement. */
  get #isOutdated(): boolean {
    return this.#seemsFull !== isFull(this.#measured);
  }

  get #seemsFull(): boolean {
    return isFull({ ...this.#measured, usedBytes: this.#countedBytes - this.#otherBytes });
  }
}

/** @param pid a process of the task @throws Error with one line, also when the process has ended */
export async function measureSharedMemory(
  scripts: ScriptRunner,
  pid: number,
  stopped: AbortSignal,
): Promise<SharedMemory> {
  const text = `stat --file-system --format '%S %b %f' /proc/${pid}/root${SHM_PATH}/ >&2`;
  const signal = AbortSignal.any([stopped, AbortSignal.timeout(TIMEOUT_MS)]);
  const line = await scripts.check(`read its ${SHM_PATH}`, { text, isPrivileged: true }, signal);
  const [blockBytes = 0, blocks = 0, free = 0] = line.split(" ").map(Number);
  return { sizeBytes: blocks * blockBytes, usedBytes: (blocks - free) * blockBytes };
}
