/**
 * Freezes and thaws tasks by their cgroups, whichever runtime has made those. `docker pause` is of no use here, because
 * only a running engine and a client could undo it.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { readIfExists, unlessMissing } from "../../host/missing-file.js";
import { BACKUP_LABEL } from "../../model/backups/labels.js";
import { taskLabel } from "../../model/labels/task-label.js";
import { jsonOf } from "../../model/text/decode.js";
import { quote } from "../shell.js";
import { cgroupFolders } from "../usage/cgroup-folders.js";

/** The freezers of cgroup versions 2 and 1, by the names of their files. */
const FREEZERS: Readonly<Record<string, { readonly frozen: string; readonly thawed: string }>> = {
  "cgroup.freeze": { frozen: "1", thawed: "0" },
  "freezer.state": { frozen: "FROZEN", thawed: "THAWED" },
};

/** What an agent notes in its run folder before it freezes tasks. */
export interface FreezeRecord {
  readonly taskIds: readonly string[];
  readonly freezers: readonly string[];
}

/** Finds the file that freezes a task. @returns undefined while the task has no process @throws Error */
export function freezerOf(task: Task): string | undefined {
  const { pid = 0, containerId } = task.status?.runtimeStatus?.value ?? {};
  const cgroups = readIfExists(`/proc/${pid}/cgroup`, "ESRCH");
  if (cgroups === undefined) return undefined;
  const folders = cgroupFolders(readFileSync("/proc/self/mountinfo", "utf8"), cgroups, containerId || task.id);
  const freezer = Object.keys(FREEZERS)
    .flatMap((name) => folders.map((folder) => join(folder, name)))
    .find(existsSync);
  // A process that has just ended has left its cgroups.
  if (freezer !== undefined || !readIfExists(`/proc/${pid}/cmdline`, "ESRCH")) return freezer;
  throw new Error(
    `cannot freeze task ${taskLabel(task)}, because it has no cgroup with a freezer; to stop it for backups instead, set the label ${BACKUP_LABEL.stop}=true`,
  );
}

/** A cgroup that was removed has no process to freeze. */
export function setFreezer(freezer: string, state: "frozen" | "thawed"): void {
  unlessMissing(() => writeFileSync(freezer, FREEZERS[basename(freezer)]![state], { flag: "r+" }), "ENODEV");
}

export function isThawed(freezer: string): boolean {
  return readIfExists(freezer, "ENODEV")?.trim() === FREEZERS[basename(freezer)]!.thawed;
}

/** Whether no process of the cgroup runs. One that is in a system call freezes only when that has returned. */
export function isAtRest(freezer: string): boolean {
  const file = basename(freezer) === "cgroup.freeze" ? join(dirname(freezer), "cgroup.events") : freezer;
  return /^(frozen 1|FROZEN)$/m.test(readIfExists(file, "ENODEV") ?? "FROZEN");
}

/**
 * Returns the script that thaws the tasks unless the agent reports in time that it has done so. It writes a line when it
 * is ready. In a session of its own it outlives the agent, whose death ends its input. restic ends with the agent too,
 * and gets a second for that, so that it saves nothing that was read after the thaw.
 */
export function watchdogScript(freezers: readonly string[], limitSeconds: number): string {
  const lines = [
    // A write to the dead agent's pipe would kill the shell.
    "echo ready; exec >/dev/null 2>&1",
    `[ "$(timeout ${limitSeconds} head -n1)" != thawed ] || exit 0`,
    "sleep 1",
    ...freezers.map((freezer) => `echo ${FREEZERS[basename(freezer)]!.thawed} >${quote(freezer)}`),
  ];
  return `exec 3<&0\nsetsid sh -c ${quote(lines.join("\n"))} <&3 &\nwait`;
}

/** @returns a function that removes the record */
export function recordFreeze(runDir: string, name: string, record: FreezeRecord): () => void {
  const path = join(recordsFolder(runDir), name);
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  writeFileSync(path, JSON.stringify(record));
  return () => rmSync(path, { force: true });
}

/** Thaws what an earlier agent has frozen, in case its watchdog was killed with it. @returns the ids of those tasks */
export function thawRecorded(runDir: string): readonly string[] {
  const folder = recordsFolder(runDir);
  return (unlessMissing(() => readdirSync(folder)) ?? []).flatMap((name) => {
    const record = jsonOf(readFileSync(join(folder, name), "utf8")) as FreezeRecord | undefined;
    for (const freezer of record?.freezers ?? []) setFreezer(freezer, "thawed");
    rmSync(join(folder, name));
    return record?.taskIds ?? [];
  });
}

function recordsFolder(runDir: string): string {
  return join(runDir, "freezes");
}
