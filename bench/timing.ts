import { setTimeout as pause } from "node:timers/promises";

const LOOK_MS = 50;
const PATIENCE_MS = 180_000;

/** Returns the CPU time of all threads of this process, which excludes other load on the machine. */
export function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

/** Returns how long `work` takes, in ms. */
export function timed(work: () => unknown): number {
  const start = performance.now();
  work();
  return performance.now() - start;
}

/** Waits for a condition. @returns when it became true, in ms since the epoch */
export async function when(holds: () => Promise<boolean>): Promise<number> {
  const end = Date.now() + PATIENCE_MS;
  while (!(await holds())) {
    if (Date.now() > end) throw new Error(`not within ${PATIENCE_MS / 1000} s`);
    await pause(LOOK_MS);
  }
  return Date.now();
}
