/**
 * Edits the configuration of the host's Docker Engine: registers the OCI runtime `tswarm`, or lets the engine pull the cluster's images. The
 * engine reloads both settings on SIGHUP, so it needs no restart and its containers keep running.
 */

import { chownSync, existsSync, lstatSync, mkdirSync, readFileSync, realpathSync, rmSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { setTimeout } from "node:timers/promises";
import type { EngineInfo } from "../agent/engine/engine-types.js";
import {
  containersOfRuntime,
  installRuntime,
  recordChosenEngine,
  removeRuntime,
  runtimePath,
} from "../agent/engine/oci-runtime.js";
import {
  DEFAULT_ENGINE_CONFIG,
  DEFAULT_ENGINE_SOCKET,
  type EngineProcess,
  findEngine,
  installedEngines,
} from "../host/installed-engines.js";
import { readIfExists, unlessMissing } from "../host/missing-file.js";
import { INSECURE_KEY, LIST_IS_FLAG, LOOPBACK_PREFIX } from "../model/images/insecure-registries.js";
import { OCI_RUNTIME } from "../model/nodes/oci-runtime.js";
import { SNAP_DATA, unsupportedEngine, unsupportedText } from "../model/nodes/unsupported-engines.js";
import { isMapping } from "../model/text/decode.js";
import { replaceFileSync } from "../security/at-rest/replace-file.js";
import { indentOf, withItem, withMember } from "./json-text.js";

export { DEFAULT_ENGINE_CONFIG, DEFAULT_ENGINE_SOCKET };

/** A hung engine must not block the installation of a package. */
const ANSWER_TIMEOUT_MS = 5000;
const RELOAD_TIMEOUT_MS = 20_000;
const POLL_INTERVAL_MS = 100;

export interface EngineSetup {
  /** By default, the file that the running engine reads. */
  readonly configFile?: string | undefined;
  /** By default, the host's own engine is meant, and asked at the usual socket. */
  readonly pidFile?: string | undefined;
  readonly isRemoval: boolean;
  /** Whether a host without any engine is left as it is. */
  readonly onlyIfInstalled?: boolean;
  /** Whether to add the loopback interface to the insecure registries, and leave the runtime as it is. */
  readonly allowsLoopback?: boolean;
}

/**
 * Changes the engine's configuration; by default it adds the runtime.
 * @returns one line that says what was done
 * @throws Error with a message of one line, also for an engine that the runtime cannot help
 */
export async function setUpEngine(stateDir: string, setup: EngineSetup): Promise<string> {
  const { pidFile, isRemoval } = setup;
  const engine = findEngine(pidFile);
  const configFile = setup.configFile ?? engine?.configFile ?? DEFAULT_ENGINE_CONFIG;
  if (isRemoval) return reloadAfter(editConfig(stateDir, configFile, true, engine), engine);

  const { hasDockerd, other } = pidFile === undefined ? installedEngines() : { hasDockerd: true, other: undefined };
  // A request would make systemd start an engine that was stopped.
  const info = pidFile === undefined && (engine || !hasDockerd) ? await engineInfo() : undefined;
  const isSnap = [configFile, engine?.configFile].some((file) => file?.startsWith(SNAP_DATA));
  // The engine's process tells more reliably than its data folder whether it is the snap's.
  const answering = info && unsupportedEngine(engine ? { ...info, DockerRootDir: "" } : info);
  const kind = isSnap ? "snap" : (answering ?? (engine || hasDockerd ? undefined : other));
  if (kind) throw new Error(unsupportedText(kind));
  if (setup.onlyIfInstalled && !engine && !hasDockerd) return "Docker Engine is not installed";
  if (engine && !isSameFile(configFile, engine.configFile)) {
    throw new Error(
      `Docker Engine reads ${engine.configFile}, not ${configFile}; leave out --config-file, or name another engine with --pid-file`,
    );
  }
  if (setup.allowsLoopback) return allowLoopback(engine);
  if (engine?.hasRuntimeFlag) {
    throw new Error(
      `Docker Engine has the flag --add-runtime, and would not start with a runtime in ${configFile} too; move the runtimes from the flag to that file, and restart Docker Engine`,
    );
  }

  const edit = editConfig(stateDir, configFile, false, engine);
  recordChosenEngine(stateDir, pidFile === undefined ? undefined : { pidFile, configFile });
  if (engine && info) return `${edit.text}; ${await loadRuntime(engine, runtimePath(stateDir))}`;
  const text = reloadAfter(edit, engine);
  return other && !engine ? `${text}; at present ${unsupportedText(other)}` : text;
}

function allowLoopback(engine: EngineProcess | undefined): string {
  const byHand = `add ${LOOPBACK_PREFIX} to "${INSECURE_KEY}"`;
  if (!engine) {
    throw new Error(`no running dockerd was found, so its flags are unknown; ${byHand}, and reload Docker Engine`);
  }
  const { configFile } = engine;
  if (engine.hasRegistryFlag) throw new Error(LIST_IS_FLAG);
  const after = withLoopback(readIfExists(configFile) ?? "", configFile);
  try {
    if (after !== undefined) writeConfig(configFile, after);
  } catch (error) {
    throw new Error(`cannot write ${configFile}: ${(error as Error).message}; ${byHand}, and reload Docker Engine`);
  }
  const text =
    after === undefined
      ? `${configFile} already allows ${LOOPBACK_PREFIX}`
      : `${configFile}: added ${LOOPBACK_PREFIX} to "${INSECURE_KEY}"`;
  // The engine may not have read the file since it was written.
  return reloadAfter({ text, isChange: true }, engine);
}

/**
 * Edits the text of `daemon.json` so that a reload makes the engine accept the loopback interface as an insecure registry. A file without the
 * list gets one, because a reload keeps the list that the engine had before.
 * @returns the new text; undefined when nothing has to change
 * @throws Error for a file that the engine could not read
 */
export function withLoopback(text: string, file: string): string | undefined {
  const list = parse(text, file)[INSECURE_KEY];
  if (list === undefined) return `${withMember(withoutMark(text).trim() || "{}", INSECURE_KEY, [LOOPBACK_PREFIX])}\n`;
  // This stands for the engine's default.
  if (list === null) return undefined;
  if (!Array.isArray(list)) throw new Error(`"${INSECURE_KEY}" in ${file} is not a list; fix the file and try again`);
  return list.includes(LOOPBACK_PREFIX) ? undefined : withItem(text, INSECURE_KEY, LOOPBACK_PREFIX);
}

function isSameFile(one: string, other: string): boolean {
  const real = (file: string) => unlessMissing(() => realpathSync(file)) ?? file;
  return real(one) === real(other);
}

/** @returns undefined when no engine answers at the usual socket */
async function engineInfo(): Promise<EngineInfo | undefined> {
  const { EngineClient } = await import("../agent/engine/engine-client.js");
  const client = new EngineClient(DEFAULT_ENGINE_SOCKET);
  const answer = client.json<EngineInfo>({ path: "/info" }).catch(() => undefined);
  return Promise.race([answer, setTimeout(ANSWER_TIMEOUT_MS, undefined, { ref: false })]).finally(() => client.close());
}

/** Has the engine reload unless it has the runtime. An engine that rejects its configuration says so only in its log. */
async function loadRuntime({ pid, configFile }: EngineProcess, path: string): Promise<string> {
  const isLoaded = async () => (await engineInfo())?.Runtimes?.[OCI_RUNTIME]?.path === path;
  const endMs = performance.now() + RELOAD_TIMEOUT_MS;
  if (!(await isLoaded())) process.kill(pid, "SIGHUP");
  while (!(await isLoaded())) {
    if (performance.now() > endMs) {
      throw new Error(
        `Docker Engine has not loaded the runtime ${OCI_RUNTIME} from ${configFile}; fix the error that "journalctl -u docker" shows, and run "systemctl reload docker"`,
      );
    }
    await setTimeout(POLL_INTERVAL_MS);
  }
  return `Docker Engine (pid ${pid}) has loaded it`;
}

interface Edit {
  readonly text: string;
  readonly isChange: boolean;
}

function reloadAfter({ text, isChange }: Edit, engine: EngineProcess | undefined): string {
  if (!isChange) return text;
  if (!engine) return `${text}; Docker Engine is not running and will read the change when it starts`;
  process.kill(engine.pid, "SIGHUP");
  return `${text}; Docker Engine (pid ${engine.pid}) is reloading its configuration`;
}

function editConfig(stateDir: string, configFile: string, isRemoval: boolean, engine: EngineProcess | undefined): Edit {
  const [user, ...more] = isRemoval ? containersOfRuntime(stateDir) : [];
  if (user !== undefined) {
    const which = `container ${user.slice(0, 12)}${more.length > 0 ? ` and ${more.length} more` : ""}`;
    throw new Error(
      `the runtime ${OCI_RUNTIME} is in use by ${which}; remove each such container, or recreate it through Docker Engine's own socket`,
    );
  }
  if (isRemoval) removeRuntime(stateDir);
  else installRuntime(stateDir);
  const before = existsSync(configFile) ? readFileSync(configFile, "utf8") : "";
  const after = withRuntime(before, configFile, isRemoval ? undefined : runtimePath(stateDir));
  if (after === undefined) {
    const text = `${configFile} ${isRemoval ? "has no" : "already has the"} runtime ${OCI_RUNTIME}`;
    return { text, isChange: false };
  }
  // A configuration that is empty without this runtime existed only for it, unless somebody keeps it elsewhere.
  const isEmpty = Object.keys(parse(after, configFile)).length === 0;
  if (isRemoval && isEmpty && !engine?.needsConfigFile && !lstatSync(configFile).isSymbolicLink()) rmSync(configFile);
  else writeConfig(configFile, after);
  const previous = parse(before, configFile).runtimes?.[OCI_RUNTIME]?.path;
  return { text: `${configFile}: ${describeChange(previous, runtimePath(stateDir), isRemoval)}`, isChange: true };
}

/** An engine has one runtime of this name, so changing one that belongs to another state directory affects that node's containers. */
function describeChange(previous: string | undefined, own: string, isRemoval: boolean): string {
  const runtime = `the runtime ${OCI_RUNTIME}`;
  if (previous === undefined || previous === own) return `${isRemoval ? "removed" : "added"} ${runtime}`;
  const change = isRemoval ? `removed ${runtime} (${previous})` : `replaced ${runtime} (${previous}) with ${own}`;
  return `${change}; the old runtime belonged to a tswarmd with another state directory; that tswarmd can no longer start containers`;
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
  if (path !== undefined && present === undefined && config.runtimes !== null) {
    const before = withoutMark(text).trim() || "{}";
    const after = config.runtimes
      ? withMember(before, OCI_RUNTIME, { path }, "runtimes")
      : withMember(before, "runtimes", { [OCI_RUNTIME]: { path } });
    return `${after}\n`;
  }
  const runtimes = path === undefined ? others : { ...others, [OCI_RUNTIME]: { path } };
  const { runtimes: _before, ...rest } = config;
  const after = Object.keys(runtimes).length > 0 ? { ...rest, runtimes } : rest;
  return `${JSON.stringify(after, undefined, indentOf(text))}\n`;
}

interface EngineConfig {
  readonly runtimes?: Readonly<Record<string, { readonly path?: string }>> | null;
  readonly [INSECURE_KEY]?: unknown;
}

/** Editors on other systems may start a file with a byte-order mark, which the engine itself rejects. */
function withoutMark(text: string): string {
  return text.replace(/^\uFEFF/, "");
}

function parse(text: string, file: string): EngineConfig {
  const clean = withoutMark(text);
  if (clean.trim() === "") return {};
  let value: unknown;
  try {
    value = JSON.parse(clean);
  } catch (error) {
    // The parser's message may quote the file, which can hold a proxy's password, and this one reaches all clients.
    const reason = /^.* at position \d+.*$/.exec((error as Error).message)?.[0] ?? "it is not valid JSON";
    throw new Error(`cannot parse ${file}: ${reason}; fix the file and try again`);
  }
  if (!isMapping(value)) throw new Error(`${file} is not a JSON object; fix the file and try again`);
  const config: EngineConfig = value;
  if (!isMapping(config.runtimes ?? {}))
    throw new Error(`"runtimes" in ${file} is not an object; fix the file and try again`);
  return config;
}

/** Replaces the file atomically, since a half-written configuration would keep the engine from starting. A link to it stays a link. */
function writeConfig(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true, mode: 0o755 });
  const before = statSync(file, { throwIfNoEntry: false });
  const path = before ? realpathSync(file) : file;
  // The usual name, daemon.json.new, may be a draft of the operator's.
  replaceFileSync(path, text, { mode: before ? before.mode & 0o777 : 0o644, temporary: `${path}.tswarm-new` });
  if (before) chownSync(file, before.uid, before.gid);
}
