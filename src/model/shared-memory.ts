/** Reads what a task's specification says about its /dev/shm. This module is pure. */
import type { TaskSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import type { Mount } from "../api/generated/docker/swarmkit/v1/types.js";
import type { SharedMemory } from "../api/generated/tswarm/v1/resource_report.js";
import { cleanPath } from "./volumes/volume-directories.js";
import { readWorkload } from "./workload.js";

export const SHM_PATH = "/dev/shm";
/** The size that a process gets, and a container unless its engine has another default. */
export const DEFAULT_SHM_BYTES = 64 * 2 ** 20;
/** A large allocation fails while there is still some room. */
const FULL_SHARE = 0.9;

/** Returns the mount that takes the place of the runtime's own /dev/shm. */
export function sharedMemoryMount(spec: TaskSpec | undefined): Mount | undefined {
  const { mounts } = readWorkload(spec).settings;
  const at = (path: string) => mounts.find(({ target }) => cleanPath(target) === path);
  return at(SHM_PATH) ?? at("/dev");
}

export function isFull({ usedBytes, sizeBytes }: SharedMemory): boolean {
  return sizeBytes > 0 && usedBytes >= FULL_SHARE * sizeBytes;
}
