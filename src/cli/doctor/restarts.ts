/** Finds tswarm's units whose processes still use a program or a library that an update has replaced. needrestart leaves these units alone. */
import { readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { readIfExists } from "../../host/missing-file.js";
import type { Finding } from "./report.js";

/** A process of one of tswarm's units, with what proc(5) says about it. */
export interface UnitProcess {
  readonly unit: string;
  readonly commandLine: readonly string[];
  readonly maps: string;
}

type Advice = Pick<Finding, "name" | "state" | "remedy">;

/** Moves, backups and the other short-lived units end by themselves, and have no advice. */
const ADVICE: readonly (readonly [RegExp, (unit: string) => Advice])[] = [
  [/^tswarmd\.service$/, () => ({ name: "tswarmd", state: "warn", remedy: "systemctl restart tswarmd" })],
  [
    /^tswarm-manager\.service$/,
    () => ({
      name: "manager",
      state: "warn",
      remedy: 'run "systemctl restart tswarm-manager" on one manager at a time; with autolock, then "tsctl unlock"',
    }),
  ],
  [
    /^tswarmd-resolvers-/,
    // It reads no input, and keeps the earlier Node after each upgrade of tswarm.
    (unit) => ({
      name: "keeper of DNS sockets",
      state: "note",
      remedy: `run "systemctl stop ${unit}"; tswarmd then starts another`,
    }),
  ],
  [
    /^tswarm-proxy-/,
    () => ({
      name: "HTTPS proxy",
      state: "warn",
      remedy: 'tswarmd reloads it within seconds; if this stays, "journalctl -u tswarmd" says why',
    }),
  ],
];

/** Programs put generated code in such files, and remove them at once. */
const TEMPORARY = /^\/(memfd:|SYSV|\[|dev\/|tmp\/|var\/tmp\/)/;
const MAX_NAMED_FILES = 3;

export function checkRestarts(procDir = "/proc"): readonly Finding[] {
  try {
    return assessRestarts(unitProcesses(procDir));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EACCES") throw error;
    return [{ name: "replaced libraries", state: "unknown", reason: "only root may see them", remedy: "" }];
  }
}

/** Returns a finding for each unit of the node, and for each service with outdated tasks. This function is pure. */
export function assessRestarts(processes: readonly UnitProcess[]): readonly Finding[] {
  const findings = new Map<string, Finding>();
  for (const unit of new Set(processes.map((one) => one.unit))) {
    const members = processes.filter((one) => one.unit === unit);
    const advice = ADVICE.find(([pattern]) => pattern.test(unit))?.[1](unit) ?? taskAdvice(members);
    if (!advice) continue;
    // The shell that supervises a task reads no input, so it is no reason to replace the task.
    const outdated = members.filter((one) => !supervisedService(one)).map(({ maps }) => replacedFiles(maps));
    const files = [...new Set(outdated.flat())].sort();
    // After a reload, HAProxy's old workers only finish their connections. The master and one worker are current.
    const isReloaded = advice.name === "HTTPS proxy" && outdated.filter(({ length }) => length === 0).length >= 2;
    if (files.length > 0 && !isReloaded) {
      findings.set(advice.name, { ...advice, reason: `still uses the old ${someOf(files)}` });
    } else if (!findings.has(advice.name)) {
      findings.set(advice.name, { name: advice.name, state: "pass", reason: "uses no replaced file", remedy: "" });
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

function taskAdvice(members: readonly UnitProcess[]): Advice | undefined {
  const service = members.map(supervisedService).find(Boolean);
  if (service === undefined) return undefined;
  const remedy = `run "tsctl service update --force ${service}" on a manager, unless it is a job, which would run again`;
  return { name: `service ${service}`, state: "warn", remedy };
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
