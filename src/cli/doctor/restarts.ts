/** Finds tswarm's units whose processes still use a program or a library that an update has replaced. needrestart leaves these units alone. */
import { readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { readIfExists } from "../../host/missing-file.js";
import { type Advice, about, type Finding, say } from "../../model/findings/finding.js";

/** A process of one of tswarm's units, with what proc(5) says about it. */
export interface UnitProcess {
  readonly unit: string;
  readonly commandLine: readonly string[];
  readonly maps: string;
}

/** What a unit is called in the report, and how it gets the new files. */
interface UnitKind {
  readonly subject: string;
  readonly advice: Advice;
  readonly isHarmless?: boolean;
}

const PROXY_UNIT = /^tswarm-proxy-/;

/** Programs put generated code in such files, and remove them at once. */
const TEMPORARY = /^\/(memfd:|SYSV|\[|dev\/|tmp\/|var\/tmp\/)/;
const MAX_NAMED_FILES = 3;

export function checkRestarts(procDir = "/proc"): readonly Finding[] {
  try {
    return assessRestarts(unitProcesses(procDir));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EACCES") throw error;
    return [about("replaced libraries").unknown("denied", "only root may see them")];
  }
}

/** Returns a finding for each unit of the node, and for each service with outdated tasks. This function is pure. */
export function assessRestarts(processes: readonly UnitProcess[]): readonly Finding[] {
  const findings = new Map<string, Finding>();
  for (const unit of new Set(processes.map((one) => one.unit))) {
    const members = processes.filter((one) => one.unit === unit);
    const kind = kindOf(unit, members);
    if (!kind) continue;
    const { subject, advice, isHarmless } = kind;
    // The shell that supervises a task reads no input, so it is no reason to replace the task.
    const outdated = members.filter((one) => !supervisedService(one)).map(({ maps }) => replacedFiles(maps));
    const files = [...new Set(outdated.flat())].sort();
    // After a reload, HAProxy's old workers only finish their connections. The master and one worker are current.
    const isReloaded = PROXY_UNIT.test(unit) && outdated.filter(({ length }) => length === 0).length >= 2;
    if (files.length > 0 && !isReloaded) {
      const found = say`still uses the old ${someOf(files)}`;
      findings.set(subject, about(subject)[isHarmless ? "note" : "warning"]("outdated", found, advice));
    } else if (!findings.has(subject)) {
      findings.set(subject, about(subject).ok("current", "uses no replaced file"));
    }
  }
  return [...findings.values()];
}

/** @param maps the text of /proc/PID/maps @returns the names of the files with code that no longer exist */
export function replacedFiles(maps: string): readonly string[] {
  const paths = [...maps.matchAll(/^\S+ ..x. \S+ \S+ \d+ +(\/.*) \(deleted\)$/gm)].map(([, path]) => path!);
  // dpkg and rpm unpack a file under a name with a suffix, which the kernel may show for the old one.
  return paths.filter((path) => !TEMPORARY.test(path)).map((path) => basename(path).replace(/(\.dpkg-\w+|;\w+)$/, ""));
}

/** @returns undefined for moves, backups and the other short-lived units, which end by themselves */
function kindOf(unit: string, members: readonly UnitProcess[]): UnitKind | undefined {
  if (unit === "tswarmd.service") return { subject: "tswarmd", advice: { command: "systemctl restart tswarmd" } };
  if (unit === "tswarm-manager.service") {
    const advice =
      'run "systemctl restart tswarm-manager" on one manager at a time; with autolock, run "tsctl unlock" after each restart';
    return { subject: "manager", advice };
  }
  if (unit.startsWith("tswarmd-resolvers-")) {
    // It reads no input, and keeps the earlier Node after each upgrade of tswarm.
    const advice = say`run "systemctl stop ${unit}"; then tswarmd starts a new unit by itself`;
    return { subject: "keeper of DNS sockets", advice, isHarmless: true };
  }
  if (PROXY_UNIT.test(unit)) {
    const advice =
      'wait a few seconds, in which tswarmd reloads the proxy; if this warning stays, see "journalctl -u tswarmd"';
    return { subject: "HTTPS proxy", advice };
  }
  const service = members.map(supervisedService).find(Boolean);
  if (service === undefined) return undefined;
  const advice = say`run "tsctl service update --force ${service}" on a manager; do not do that for a job, which would run again`;
  return { subject: `service ${service}`, advice };
}

/** A task's supervisor has the task's name as its argument, such as "web.1.k2j…". */
function supervisedService({ commandLine: [shell, script, task] }: UnitProcess): string | undefined {
  return shell === "/bin/sh" && script === "./init" ? task?.split(".")[0] : undefined;
}

function someOf(files: readonly string[]): string {
  const more = files.length - MAX_NAMED_FILES;
  return files.slice(0, MAX_NAMED_FILES).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

/** Leaves out the units of containers that have a systemd of their own: their cgroups are further down than those beside process 1. */
function unitProcesses(procDir: string): readonly UnitProcess[] {
  const read = (pid: string, file: string) => readIfExists(join(procDir, pid, file), "ESRCH") ?? "";
  const cgroupOf = (pid: string) => /^(?:0:|\d+:name=systemd):(\/.+)$/m.exec(read(pid, "cgroup"))?.[1] ?? "";
  const root = /^(.*\/)init\.scope$/.exec(cgroupOf("1"))?.[1];
  if (root === undefined) return [];
  return readdirSync(procDir).flatMap((pid) => {
    const cgroup = /^\d+$/.test(pid) ? cgroupOf(pid) : "";
    const below = cgroup.startsWith(root) ? cgroup.slice(root.length) : "";
    const unit = /^(?:system|tswarm)\.slice\/(tswarm[^/]*\.service)(?:\/|$)/.exec(below)?.[1];
    return unit ? [{ unit, commandLine: read(pid, "cmdline").split("\0"), maps: read(pid, "maps") }] : [];
  });
}
