/** `tswarmd import`: gets the unlock key, makes sure that dockerd is no longer the node, and imports. */
import { existsSync, realpathSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { EngineClient } from "../../agent/engine/engine-client.js";
import { EngineError } from "../../agent/engine/engine-error.js";
import { checkSwarmFolder } from "../../migrate/docker-state/folder.js";
import { readDockerKeyFile } from "../../migrate/docker-state/key-file.js";
import { isInDockerSwarm } from "../agent/docker-swarm.js";
import type { ImportFlags } from "../options.js";
import { prepareImport, writeImport } from "./import.js";
import { describeImport, describeNextSteps } from "./import-report.js";
import { checkUnused, openStopped, readFlagFile, STAGING_FOLDER } from "./staging.js";
import { CERTIFICATES_FOLDER, MANAGER_FOLDER } from "./state-directory.js";

const STANDARD_INPUT = 0;
/** An engine answers within a second, unless it is still starting. */
const ENGINE_TIMEOUT_MS = 20_000;

/**
 * Runs the command.
 * @returns the text that is shown to the user
 * @throws Error with a message of one line
 */
export async function runImport(stateDir: string, flags: ImportFlags): Promise<string> {
  const { dockerState, engineSocket } = flags;
  checkSwarmFolder(dockerState);
  checkApart(stateDir, dockerState);
  const state = openStopped(stateDir);
  try {
    checkUnused(stateDir);
    const imported = await prepareImport(stateDir, { ...flags, unlockKey: await unlockKeyOf(flags) });
    // This comes last, so that the user knows that the copy is good before Docker deletes the original.
    const hasAnswered = engineSocket !== undefined && (await checkEngine(engineSocket, imported.node.id));
    const inUse = hasAnswered ? undefined : folderOfStoppedEngine(flags);
    const description = `${describeImport(imported)}\n\n${describeNextSteps(imported, stateDir, inUse)}`;
    await writeImport(stateDir, imported);
    return description;
  } finally {
    state.unlock();
  }
}

/** Refuses a state folder whose lock or contents would be written into the source, or over it. */
function checkApart(stateDir: string, dockerState: string): void {
  const state = realPathOf(stateDir);
  const source = realPathOf(dockerState);
  const isWithin = (path: string, folder: string) => `${path}/`.startsWith(`${folder}/`);
  const replaced = [MANAGER_FOLDER, CERTIFICATES_FOLDER, STAGING_FOLDER].map((name) => join(state, name));
  if (isWithin(state, source) || replaced.some((folder) => isWithin(source, folder))) {
    throw new Error(
      `the state directory ${stateDir} overlaps ${dockerState}; choose another state directory with --state-dir`,
    );
  }
}

/** Resolves the links in a path whose end need not exist. */
function realPathOf(path: string): string {
  return existsSync(path) ? realpathSync(path) : join(realPathOf(dirname(path)), basename(path));
}

async function unlockKeyOf({ dockerState, unlockKeyFile }: ImportFlags): Promise<string | undefined> {
  if (unlockKeyFile !== undefined) {
    return readFlagFile("--unlock-key-file", unlockKeyFile === "-" ? STANDARD_INPUT : unlockKeyFile).toString();
  }
  if (!readDockerKeyFile(dockerState).isLocked) return undefined;
  if (!process.stdin.isTTY) throw new Error(`${dockerState} is locked; give the unlock key with --unlock-key-file`);
  return askSecret("Please enter unlock key: ");
}

/** Reads a line from the terminal. An interface without an output echoes nothing. */
async function askSecret(prompt: string): Promise<string> {
  const lines = createInterface({ input: process.stdin, terminal: true });
  process.stderr.write(prompt);
  try {
    for await (const line of lines) return line;
    throw new Error("no unlock key was entered");
  } finally {
    lines.close();
    process.stderr.write("\n");
  }
}

/** Refuses while the engine is in a swarm, whose ports tswarmd needs. @returns false when no engine answers */
async function checkEngine(socket: string, nodeId: string): Promise<boolean> {
  const engine = new EngineClient(socket);
  try {
    const { Swarm: swarm } = await engine.json<{ Swarm?: { NodeID?: string; LocalNodeState?: string } }>({
      path: "/info",
      timeoutMs: ENGINE_TIMEOUT_MS,
    });
    if ((swarm?.LocalNodeState || "inactive") === "inactive") return true;
    const what = swarm?.NodeID === nodeId ? "running as this swarm node" : "in a swarm";
    throw new Error(
      `the folder can be imported, but the Docker Engine at ${socket} is still ${what}; to move a running host, use "tsctl migrate host" instead; otherwise copy the folder, run "docker swarm leave --force", which empties the original folder, and import the copy`,
    );
  } catch (error) {
    if (error instanceof EngineError) return false;
    throw error;
  } finally {
    engine.close();
  }
}

/** Returns the swarm folder with which this host's engine would start, as far as files tell. */
function folderOfStoppedEngine({ dockerState, engineSocket }: ImportFlags): string | undefined {
  if (existsSync(join(dockerState, "../containers"))) return dockerState;
  return engineSocket !== undefined && isInDockerSwarm() ? "the folder swarm of its data root" : undefined;
}
