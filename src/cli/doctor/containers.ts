/** Checks whether this host's Docker Engine can run containers of the cluster, and how well. */

import { DEFAULT_ENGINE_CONFIG, type InstalledEngines } from "../../host/installed-engines.js";
import { send } from "../../http/redirected-request.js";
import { about, type Finding, say } from "../../model/findings/finding.js";
import { OCI_RUNTIME } from "../../model/nodes/oci-runtime.js";
import {
  type EngineIdentity,
  UNSUPPORTED_ENGINES,
  type UnsupportedEngine,
  unsupportedEngine,
} from "../../model/nodes/unsupported-engines.js";
import type { NodeEngine } from "../node/containers.js";

/** The fields of the engine's answer to `GET /info` that matter here. */
export interface EngineFacts extends EngineIdentity {
  readonly ServerVersion?: string;
  readonly LiveRestoreEnabled?: boolean;
  readonly CgroupDriver?: string;
  readonly CgroupVersion?: string;
  readonly Swarm?: { readonly LocalNodeState?: string };
}

/** The answer of an engine, or the reason why none answered; `code` is that of the system call. */
export type EngineAnswer =
  { readonly facts: EngineFacts } | { readonly code: string | undefined; readonly reason: string };

/** What the host's files and processes say about its engines. */
export interface HostEngines extends InstalledEngines {
  /** The configuration that the running engine reads. */
  readonly configFile?: string | undefined;
}

const ENGINE = about("engine");
const SETUP = "tswarmd engine-setup";
const HUNG_REMEDY =
  'read "journalctl -u docker", then run "systemctl restart docker"; the restart stops the containers unless live restore is on';
/** The oldest Docker Engine whose API the agent accepts. */
const MIN_ENGINE_VERSION: readonly [major: number, minor: number] = [20, 10];
/** The timeout for the engine's answer, which is short because the socket is local and a hung engine must not block the report. */
const TIMEOUT_MS = 5000;

export async function askEngine(socketPath: string): Promise<EngineAnswer> {
  try {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const { status, body } = await send({ url: new URL("http://docker/info"), socketPath, signal });
    if (status !== 200) return { code: undefined, reason: `HTTP status ${status}` };
    return { facts: JSON.parse(body.toString("utf8")) as EngineFacts };
  } catch (error) {
    const { code, name, message } = error as NodeJS.ErrnoException;
    const isTimeout = name === "TimeoutError" || name === "AbortError";
    if (isTimeout) return { code: "ETIMEDOUT", reason: `no response within ${TIMEOUT_MS / 1000} seconds` };
    return { code, reason: message };
  }
}

/** Whether the engine is a node of a swarm of Docker's own. */
export function isInSwarm(answer: EngineAnswer | undefined): boolean {
  const state = answer && "facts" in answer ? answer.facts.Swarm?.LocalNodeState : undefined;
  return !["", "inactive"].includes(state ?? "");
}

/**
 * Judges whether an engine can run containers. With a warning they do not run here; with a note they could run better.
 * @param socketPath is "off" when the daemon was configured to run no containers
 * @param node what the daemon has found, which tests the engine while it is in a cluster
 */
export function checkEngine(
  socketPath: string,
  answer: EngineAnswer | undefined,
  node?: NodeEngine,
  host: HostEngines = { hasDockerd: false },
): readonly Finding[] {
  if (answer === undefined) {
    return [ENGINE.warning("off", "disabled by --engine-socket off", "start tswarmd without --engine-socket off")];
  }
  if (!("facts" in answer)) return [absent(socketPath, answer, host)];
  const { facts } = answer;
  const kind = unsupportedEngine(facts);
  if (kind) return [unsupported(kind, ` at ${socketPath}`)];
  const registered = runtime(facts);
  const tested = node?.engine && registered.level === "ok" ? [containers(node)] : [];
  return [version(socketPath, facts), registered, ...tested, liveRestore(facts, host), cgroups(facts)];
}

function unsupported(kind: UnsupportedEngine, where = ""): Finding {
  const { name, reason, remedy } = UNSUPPORTED_ENGINES[kind];
  return ENGINE.warning("unsupported", say`${name}${where}, ${reason}`, remedy);
}

function absent(
  socketPath: string,
  { code, reason }: { readonly code: string | undefined; readonly reason: string },
  { hasDockerd, other }: InstalledEngines,
): Finding {
  const what = say`the Docker Engine at ${socketPath}`;
  const start = "systemctl start docker";
  if (other && (code === "ENOENT" || code === "ECONNREFUSED")) return unsupported(other);
  if (code === "ENOENT") {
    const advice = hasDockerd
      ? say`run "${start}"; if Docker Engine has another socket, start tswarmd with --engine-socket PATH`
      : say`run "apt install docker.io", then "${SETUP}"`;
    return ENGINE.warning("missing", say`no Docker Engine at ${socketPath}`, advice);
  }
  if (code === "EACCES")
    return ENGINE.unknown("denied", say`permission denied for ${what}`, { command: "sudo tsctl doctor" });
  if (code === "ECONNREFUSED") return ENGINE.warning("stopped", say`${what} is not running`, { command: start });
  const advice = code === "ETIMEDOUT" ? HUNG_REMEDY : { command: "journalctl -u docker" };
  return ENGINE.warning("no-answer", say`${what} does not respond (${reason})`, advice);
}

function version(socketPath: string, { ServerVersion = "" }: EngineFacts): Finding {
  const found = say`docker ${ServerVersion} at ${socketPath}`;
  const [major = 0, minor = 0] = ServerVersion.split(".").map((part) => Number.parseInt(part, 10));
  const isOld = major < MIN_ENGINE_VERSION[0] || (major === MIN_ENGINE_VERSION[0] && minor < MIN_ENGINE_VERSION[1]);
  if (!isOld) return ENGINE.ok("version", found);
  const command = "apt install docker.io";
  return ENGINE.warning("too-old", say`${found} is older than ${MIN_ENGINE_VERSION.join(".")}`, { command });
}

function runtime({ Runtimes }: EngineFacts): Finding {
  const { ok, warning } = about("OCI runtime");
  if (Object.hasOwn(Runtimes ?? {}, OCI_RUNTIME)) return ok("registered", say`${OCI_RUNTIME} is registered`);
  return warning("unregistered", say`the runtime ${OCI_RUNTIME} is not registered with Docker Engine`, {
    command: SETUP,
  });
}

function containers({ engineProblem }: NodeEngine): Finding {
  const { ok, warning } = about("tasks");
  return engineProblem === "" ? ok("tested", "tswarmd starts containers here") : warning("reported", engineProblem);
}

/** Checks the engine's live restore, which an engine that is in a swarm of Docker's own does not allow. */
function liveRestore(facts: EngineFacts, { configFile = DEFAULT_ENGINE_CONFIG }: HostEngines): Finding {
  const { ok, note } = about("live restore");
  if (facts.LiveRestoreEnabled) return ok("on", "on: containers keep running when Docker Engine restarts");
  if (isInSwarm({ facts })) return ok("swarm", "off, as Docker's Swarm mode requires");
  const advice = say`set "live-restore": true in ${configFile}, then run "systemctl reload docker"`;
  return note("off", "off, so restarting Docker Engine stops containers", advice);
}

function cgroups({ CgroupDriver = "", CgroupVersion = "1" }: EngineFacts): Finding {
  return about("control groups").ok("version", say`version ${CgroupVersion}, driver ${CgroupDriver || "unknown"}`);
}
