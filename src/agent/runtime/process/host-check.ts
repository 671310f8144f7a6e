/** Checks before a task starts whether the host has what it needs, and reports in one line what is missing. */
import { constants } from "node:fs";
import { access, stat } from "node:fs/promises";
import { resolve } from "node:path";
import { readIfExists } from "../../../host/missing-file.js";
import type { PayloadFile } from "../contract.js";
import { type Account, findAccount, userNames } from "./accounts.js";
import { DEFAULT_PATH } from "./environment.js";
import { mountTarget, OWN_FILES } from "./mount-targets.js";
import type { ProcessTask } from "./process-task.js";
import { checkTaskMounts, pathOnHost } from "./task-mounts.js";

export interface HostFacts {
  readonly account: Account;
  /** The real paths of the host's files over which the task's own ones are mounted. */
  readonly mountTargets: Readonly<Record<(typeof OWN_FILES)[number], string>>;
}

/** Checks the host for a task. @param fail called with the reason when the task cannot run here */
export async function checkHost(task: ProcessTask, fail: (reason: string) => never): Promise<HostFacts> {
  const { command, dir, env, user, groups, mounts, files } = task;
  const onHost = (path: string) => pathOnHost(mounts, path);
  await checkTaskMounts(mounts, fail);
  const folder = await stat(onHost(dir)).catch((error: NodeJS.ErrnoException) =>
    fail(`working directory ${dir}: ${error.code}`),
  );
  if (!folder.isDirectory()) fail(`working directory ${dir} is not a directory`);
  await findProgram(command[0], env.get("PATH") ?? DEFAULT_PATH, dir, fail, onHost);
  const account = readAccount(user, groups, fail);
  for (const file of files) await checkTarget(file, onHost, fail);
  try {
    const [resolvConf, hosts, hostname] = OWN_FILES.map((name) => mountTarget(`/etc/${name}`));
    return { account, mountTargets: { "resolv.conf": resolvConf!, hosts: hosts!, hostname: hostname! } };
  } catch (error) {
    return fail(
      `cannot mount the task's resolv.conf, hosts and hostname in /etc: ${(error as Error).message}; check these three files in the host's /etc`,
    );
  }
}

/** Finds an account of this host, see {@link findAccount}. */
export function readAccount(user: string, groups: readonly string[], fail: (reason: string) => never): Account {
  return findAccount(user, groups, readIfThere("/etc/passwd"), readIfThere("/etc/group"), fail);
}

/** Finds the names of this host's users, see {@link userNames}. */
export function readUserNames(): (uid: number) => string {
  return userNames(readIfThere("/etc/passwd"));
}

/** Checks the target of a secret or config that replaces a file of the host. That file must exist, because nothing is created on the host. */
async function checkTarget(
  { kind, name, target, folder }: PayloadFile,
  onHost: (path: string) => string,
  fail: (reason: string) => never,
): Promise<void> {
  if (!target.startsWith("/")) return;
  const found = await stat(onHost(target)).catch(() => undefined);
  if (found?.isFile()) return;
  fail(
    `${kind} ${name}: ${target} ${found ? "is not a file" : "does not exist"} on this host; create an empty file there, or use a path under ${folder}`,
  );
}

/** Reads a file of the host, or returns an empty text if it does not exist. The files are small and read often, so this is synchronous. */
function readIfThere(path: string): string {
  return readIfExists(path) ?? "";
}

/**
 * Finds a task's program among the host's files in the same way as execvp(3) will.
 * @param path the PATH that the task will have
 * @param fail called with one line when the program cannot be run
 * @param onHost returns where a path of the task is on the host
 * @returns the program's absolute path
 */
export async function findProgram(
  program: string,
  path: string,
  dir: string,
  fail: (reason: string) => never,
  onHost: (path: string) => string = (path) => path,
): Promise<string> {
  const candidates = program.includes("/")
    ? [resolve(dir, program)]
    : path.split(":").map((folder) => resolve(dir, folder || ".", program));
  let unusable: string | undefined;
  for (const candidate of candidates) {
    const problem = await whyNotExecutable(onHost(candidate));
    if (problem === undefined) return candidate;
    if (problem !== "") unusable ??= problem;
  }
  if (unusable) return fail(unusable);
  return fail(`command not found: ${program}${program.includes("/") ? "" : ` (looked in ${path})`}`);
}

/**
 * Checks whether a file is executable.
 * @returns undefined when the file can be run, "" when it does not exist, otherwise the reason
 */
async function whyNotExecutable(file: string): Promise<string | undefined> {
  try {
    const found = await stat(file);
    if (!found.isFile()) return `${file} is a ${found.isDirectory() ? "directory" : "special file"}, not a program`;
    await access(file, constants.X_OK);
    return undefined;
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    if (code === "ENOENT" || code === "ENOTDIR") return "";
    if (code === "EACCES") return `${file} is not executable`;
    throw error;
  }
}
