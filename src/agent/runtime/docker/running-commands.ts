/**
 * Keeps a list of the further commands that run in a container. When an agent is killed, its commands lose their client and keep running, perhaps
 * with locks of a database, so the next agent ends them. Each is an empty file, whose name says all that this needs.
 */
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { unlessMissing } from "../../../host/missing-file.js";
import { isAlive, type ProcessIdentity, signalProcess } from "../process/process-identity.js";
import { hasChildren, isHarmedByOrphans, killTree } from "./command-tree.js";

/** Tells this agent process from earlier ones. */
const AGENT = randomBytes(4).toString("hex");
/** The signals that ask a program to end. */
const ENDING: readonly NodeJS.Signals[] = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGKILL"];

export interface RunningCommand {
  signal(name: NodeJS.Signals): Promise<void>;
  /** Kills the command with its descendants. */
  kill(): Promise<void>;
  forgetIfEnded(): void;
}

/** Kills the commands that earlier agent processes have started. */
export async function killEarlierCommands(folder: string): Promise<void> {
  for (const name of unlessMissing(() => readdirSync(folder)) ?? []) {
    const [agent, firstPid, pid, startTicks] = name.split("-");
    const root = { pid: Number(pid), startTicks: Number(startTicks) };
    if (agent !== AGENT) await runningCommand(root, Number(firstPid), join(folder, name)).kill();
  }
}

/** Adds a command to the list. @param firstPid the id on the host of the container's process 1 */
export function listedCommand(folder: string, root: ProcessIdentity, firstPid: number): RunningCommand {
  const file = join(folder, [AGENT, firstPid, root.pid, root.startTicks].join("-"));
  try {
    if (!existsSync(folder)) mkdirSync(folder);
    writeFileSync(file, "");
  } catch {
    // The task is being removed, or the folder is full. This agent can end the command all the same.
  }
  return runningCommand(root, firstPid, file);
}

/** @param firstPid without it, process 1 is taken to be harmed by orphans @param file the command's entry in the list */
export function runningCommand(root: ProcessIdentity, firstPid?: number, file?: string): RunningCommand {
  let killing: Promise<void> | undefined;
  const avoidsOrphans = () => firstPid === undefined || isHarmedByOrphans(firstPid);
  const forgetIfEnded = () => {
    if (file !== undefined && !isAlive(root)) rmSync(file, { force: true });
  };
  const kill = () => {
    killing ??= killTree(root, avoidsOrphans()).finally(forgetIfEnded);
    return killing;
  };
  const signal = async (name: NodeJS.Signals) => {
    if (ENDING.includes(name) && avoidsOrphans() && (await hasChildren(root))) await kill();
    else signalProcess(root, name);
  };
  return { signal, kill, forgetIfEnded };
}
