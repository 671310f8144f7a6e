/**
 * Registers the OCI runtime `tswarm` in the configuration of the host's Docker Engine. The engine reloads its runtimes on SIGHUP, so it
 * needs no restart and its containers keep running.
 */

import { existsSync, lstatSync, mkdirSync, readFileSync, realpathSync, rmSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { containersOfRuntime, installRuntime, removeRuntime, runtimePath } from "../agent/engine/oci-runtime.js";
import { OCI_RUNTIME } from "../model/oci-runtime.js";
import { replaceFileSync } from "../security/at-rest/replace-file.js";

export const DEFAULT_ENGINE_SOCKET = "/var/run/docker.sock";
export const DEFAULT_ENGINE_CONFIG = "/etc/docker/daemon.json";
export const DEFAULT_ENGINE_PID_FILE = "/var/run/docker.pid";

export interface EngineSetup {
  readonly configFile: string;
  readonly pidFile: string;
  readonly isRemoval: boolean;
}

/**
 * Adds the runtime to the engine's configuration, or removes it.
 * @returns one line that says what was done
 * @throws Error with a message of one line
 */
export async function setUpEngine(stateDir: string, { configFile, pidFile, isRemoval }: EngineSetup): Promise<string> {
  const [user, ...more] = isRemoval ? containersOfRuntime(stateDir) : [];
  if (user !== undefined) {
    const which = `container ${user.slice(0, 12)}${more.length > 0 ? ` and ${more.length} more` : ""}`;
    throw new Error(
      `the runtime ${OCI_RUNTIME} is in use by ${which}: remove them, or recreate them through Docker Engine's own socket`,
    );
  }
  if (isRemoval) removeRuntime(stateDir);
  else installRuntime(stateDir);
  const before = existsSync(configFile) ? readFileSync(configFile, "utf8") : "";
  const after = withRuntime(before, configFile, isRemoval ? undefined : runtimePath(stateDir));
  if (after === undefined) {
    return isRemoval
      ? `${configFile} has no runtime ${OCI_RUNTIME}`
      : `${configFile} already has the runtime ${OCI_RUNTIME}`;
  }
  // A configuration that is empty without this runtime existed only for it, unless somebody keeps it elsewhere.
  const isEmpty = Object.keys(parse(after, configFile)).length === 0;
  if (isRemoval && isEmpty && !lstatSync(configFile).isSymbolicLink()) rmSync(configFile);
  else writeConfig(configFile, after);
  const previous = parse(before, configFile).runtimes?.[OCI_RUNTIME]?.path;
  const done = `${configFile}: ${describeChange(previous, runtimePath(stateDir), isRemoval)}`;
  const pid = enginePid(pidFile);
  if (pid === undefined) return `${done}; Docker Engine is not running and will read the change when it starts`;
  process.kill(pid, "SIGHUP");
  return `${done}; Docker Engine (pid ${pid}) is reloading its configuration`;
}

/** An engine has one runtime of this name, so changing one that belongs to another state directory affects that node's containers. */
function describeChange(previous: string | undefined, own: string, isRemoval: boolean): string {
  const runtime = `the runtime ${OCI_RUNTIME}`;
  if (previous === undefined || previous === own) return `${isRemoval ? "removed" : "added"} ${runtime}`;
  const change = isRemoval ? `removed ${runtime} (${previous})` : `replaced ${runtime} (${previous}) with ${own}`;
  return `${change}; it belonged to another state directory, whose node can no longer start containers`;
}

/**
 * Edits the text of `daemon.json` so that it has the runtime at the path, or no such runtime; all other settings stay as they are.
 * @returns the new text; undefined when nothing has to change
 * @throws Error for a file that is not a JSON object
 */
export function withRuntime(text: string, file: string, path: string | undefined): string | undefined {
  const config = parse(text, file);
  const { [OCI_RUNTIME]: present, ...others } = config.runtimes ?? {};
  if (present?.path === path && (path !== undefined || present === undefined)) return undefined;
  const runtimes = path === undefined ? others : { ...others, [OCI_RUNTIME]: { path } };
  const { runtimes: _before, ...rest } = config;
  const after = Object.keys(runtimes).length > 0 ? { ...rest, runtimes } : rest;
  return `${JSON.stringify(after, undefined, indentOf(text))}\n`;
}

interface EngineConfig {
  readonly runtimes?: Readonly<Record<string, { readonly path?: string }>>;
}

function parse(text: string, file: string): EngineConfig {
  // Editors on other systems may start a file with a byte-order mark, which the engine itself rejects.
  const clean = text.replace(/^\uFEFF/, "");
  if (clean.trim() === "") return {};
  let value: unknown;
  try {
    value = JSON.parse(clean);
  } catch (error) {
    throw new Error(`cannot parse ${file}: ${(error as Error).message}: fix it and try again`);
  }
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw new Error(`${file} is not a JSON object: fix it and try again`);
  }
  return value;
}

function indentOf(text: string): string {
  return /^[ \t]+(?=")/m.exec(text)?.[0] ?? "  ";
}

/** Replaces the file atomically, since a half-written configuration would keep the engine from starting. A link to it stays a link. */
function writeConfig(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true, mode: 0o755 });
  if (existsSync(file)) replaceFileSync(realpathSync(file), text, { mode: statSync(file).mode & 0o777 });
  else replaceFileSync(file, text, { mode: 0o644 });
}

/** Returns the pid of the running Docker Engine. @returns undefined when no engine runs; the pid in a stale file may belong to another program by now */
function enginePid(pidFile: string): number | undefined {
  if (!existsSync(pidFile)) return undefined;
  const pid = Number(readFileSync(pidFile, "utf8").trim());
  const name = `/proc/${pid}/comm`;
  return pid > 1 && existsSync(name) && readFileSync(name, "utf8").trim() === "dockerd" ? pid : undefined;
}
