/** Finds the network namespace of a task on this machine, and the process of its command. */
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { procText } from "../fabric/host-processes.js";

/** @returns the name in /run/netns of the task's sandbox. @throws Error when it has none */
export function sandboxOfTask(taskId: string): string {
  return findNamespace("sbx", taskId, `task ${taskId} has no sandbox on this machine`);
}

/** @returns the names in /run/netns of a network's namespaces, one for each host that is on it */
export function namespacesOfNetwork(networkId: string): readonly string[] {
  return readdirSync("/run/netns").filter((name) => belongs(name, "net", networkId));
}

/** @returns the process of the task's command: the innermost child in its sandbox. @throws Error when nothing runs there */
export function taskProcess(taskId: string): number {
  const sandbox = sandboxOfTask(taskId);
  const pids = execFileSync("ip", ["netns", "pids", sandbox], { encoding: "utf8" }).trim().split("\n").map(Number);
  const inside = pids.filter((pid) => innerPid(pid) === 1);
  const [init] = inside;
  if (init === undefined) throw new Error(`no process runs in the sandbox ${sandbox}`);
  return init;
}

function findNamespace(kind: string, id: string, otherwise: string): string {
  const name = readdirSync("/run/netns").find((candidate) => belongs(candidate, kind, id));
  if (!name) throw new Error(otherwise);
  return name;
}

/** Names are `tsw-<node>-<kind>-<id>`. */
function belongs(name: string, kind: string, id: string): boolean {
  const [prefix, , itsKind, itsId] = name.split("-");
  return prefix === "tsw" && itsKind === kind && itsId === id;
}

/** Returns the process id in the process's own PID namespace; 0 if it has ended. */
function innerPid(pid: number): number {
  const line = procText(pid, "status").match(/^NSpid:\s+(.*)$/m)?.[1] ?? "";
  return Number(line.trim().split(/\s+/).at(-1));
}
