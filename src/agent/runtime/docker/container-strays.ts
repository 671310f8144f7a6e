/**
 * Kills processes of a container that its engine has lost track of. An engine that is killed between starting a container and recording that
 * takes it for one that never ran, and removes it without ending it.
 */
import { readdirSync, readFileSync } from "node:fs";
import { setImmediate as nextTurn, setTimeout as pause } from "node:timers/promises";
import { unlessMissing } from "../../../host/missing-file.js";
import { TaskError } from "../contract.js";
import { readStat, signalProcess } from "../process/process-identity.js";

/** The timeout for killed processes to exit; the caller retries. */
const DEADLINE_MS = 10_000;
const POLL_INTERVAL_MS = 50;
/** How many processes are looked at before other work gets its turn. */
const BATCH = 200;

/** Resolves when no process is in the container's cgroups. @throws TaskError (not fatal) that names the processes that did not end */
export async function killStrays(containerId: string, label: string): Promise<void> {
  const deadline = performance.now() + DEADLINE_MS;
  for (let killed = await killMembers(containerId); killed.length > 0; killed = await killMembers(containerId)) {
    if (performance.now() > deadline) {
      throw new TaskError(`${label}: processes ${killed.join(", ")} are still running after SIGKILL`, false);
    }
    await pause(POLL_INTERVAL_MS);
  }
}

/** Every cgroup driver names a container's cgroup after its id: `docker-ID.scope`, or `PARENT/ID`. @returns the processes that were killed */
async function killMembers(containerId: string): Promise<readonly number[]> {
  const pids = readdirSync("/proc").map(Number).filter(Number.isInteger);
  const killed: number[] = [];
  for (const [at, pid] of pids.entries()) {
    if (at % BATCH === BATCH - 1) await nextTurn();
    const member = cgroupsOf(pid).includes(containerId) ? readStat(pid) : undefined;
    if (member && signalProcess(member, "SIGKILL")) killed.push(pid);
  }
  return killed;
}

function cgroupsOf(pid: number): string {
  return unlessMissing(() => readFileSync(`/proc/${pid}/cgroup`, "latin1"), "ESRCH") ?? "";
}
