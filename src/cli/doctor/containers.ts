/** Checks whether this host's Docker Engine can run containers of the cluster, and how well. */

import { send } from "../../client/image/http.js";
import { DEFAULT_ENGINE_CONFIG, type InstalledEngines } from "../../host/installed-engines.js";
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
  | { readonly facts: EngineFacts }
  | { readonly code: string | undefined; readonly reason: string };

/** What the host's files and processes say about its engines. */
export interface HostEngines extends InstalledEngines {
  /** The configuration that the running engine reads. */
  readonly configFile?: string | undefined;
}

export interface ContainerCheck {
  readonly name: string;
  /** The result: with "no", containers do not run here; with "advice", they run, and could run better. */
  readonly state: "yes" | "no" | "advice" | "unknown";
  readonly found: string;
  /** The command that fixes the problem; empty when there is none. */
  readonly remedy: string;
}

export interface ContainerVerdict {
  /** Whether containers run here; undefined when that cannot be determined. */
  readonly usable: boolean | undefined;
  readonly checks: readonly ContainerCheck[];
}

const SETUP = "tswarmd engine-setup";
const HUNG_REMEDY =
  'read "journalctl -u docker", then run "systemctl restart docker", which stops the containers unless live restore is on';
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
 * Judges whether an engine can run containers.
 * @param socketPath is "off" when the daemon was configured to run no containers
 * @param node what the daemon has found, which tests the engine while it is in a cluster
 */
export function assessEngine(
  socketPath: string,
  answer: EngineAnswer | undefined,
  node?: NodeEngine,
  host: HostEngines = { hasDockerd: false },
): ContainerVerdict {
  if (answer === undefined) {
    const found = "disabled by --engine-socket off";
    return { usable: false, checks: [check("engine", "no", found, "start tswarmd without --engine-socket off")] };
  }
  if (!("facts" in answer))
    return { usable: answer.code === "EACCES" ? undefined : false, checks: [absent(socketPath, answer, host)] };
  const { facts } = answer;
  const kind = unsupportedEngine(facts);
  if (kind) return { usable: false, checks: [unsupported(kind, ` at ${socketPath}`)] };
  const registered = runtime(facts);
  const tested = node?.engine && registered.state === "yes" ? [containers(node)] : [];
  const checks = [version(socketPath, facts), registered, ...tested, liveRestore(facts, host), cgroups(facts)];
  return { usable: checks.every(({ state }) => state !== "no"), checks };
}

function check(name: string, state: ContainerCheck["state"], found: string, remedy = ""): ContainerCheck {
  return { name, state, found, remedy };
}

function unsupported(kind: UnsupportedEngine, where = ""): ContainerCheck {
  const { name, reason, remedy } = UNSUPPORTED_ENGINES[kind];
  return check("engine", "no", `${name}${where}, ${reason}`, remedy);
}

function absent(
  socketPath: string,
  { code, reason }: { readonly code: string | undefined; readonly reason: string },
  { hasDockerd, other }: InstalledEngines,
): ContainerCheck {
  const what = `the Docker Engine at ${socketPath}`;
  if (other && (code === "ENOENT" || code === "ECONNREFUSED")) return unsupported(other);
  if (code === "ENOENT") {
    const remedy = hasDockerd
      ? "systemctl start docker, or give tswarmd its socket with --engine-socket"
      : `apt install docker.io, then ${SETUP}`;
    return check("engine", "no", `no Docker Engine at ${socketPath}`, remedy);
  }
  if (code === "EACCES") return check("engine", "unknown", `permission denied for ${what}`, "sudo tsctl doctor");
  if (code === "ECONNREFUSED") return check("engine", "no", `${what} is not running`, "systemctl start docker");
  const remedy = code === "ETIMEDOUT" ? HUNG_REMEDY : "journalctl -u docker";
  return check("engine", "no", `${what} does not respond (${reason})`, remedy);
}

function version(socketPath: string, { ServerVersion = "" }: EngineFacts): ContainerCheck {
  const found = `docker ${ServerVersion} at ${socketPath}`;
  const [major = 0, minor = 0] = ServerVersion.split(".").map((part) => Number.parseInt(part, 10));
  const isOld = major < MIN_ENGINE_VERSION[0] || (major === MIN_ENGINE_VERSION[0] && minor < MIN_ENGINE_VERSION[1]);
  if (isOld)
    return check("engine", "no", `${found} is older than ${MIN_ENGINE_VERSION.join(".")}`, "apt install docker.io");
  return check("engine", "yes", found);
}

function runtime({ Runtimes }: EngineFacts): ContainerCheck {
  if (Object.hasOwn(Runtimes ?? {}, OCI_RUNTIME)) return check("OCI runtime", "yes", `${OCI_RUNTIME} is registered`);
  return check("OCI runtime", "no", `${OCI_RUNTIME} is not registered with Docker Engine`, SETUP);
}

function containers({ engineProblem }: NodeEngine): ContainerCheck {
  return check("tasks", engineProblem === "" ? "yes" : "no", engineProblem || "tswarmd starts containers here");
}

/** Checks the engine's live restore, which an engine that is in a swarm of Docker's own does not allow. */
function liveRestore(facts: EngineFacts, { configFile = DEFAULT_ENGINE_CONFIG }: HostEngines): ContainerCheck {
  const name = "live restore";
  if (facts.LiveRestoreEnabled) return check(name, "yes", "on: containers keep running when Docker Engine restarts");
  const found = "off: restarting Docker Engine stops containers";
  if (isInSwarm({ facts })) return check(name, "yes", "off, as Docker's Swarm mode requires");
  return check(name, "advice", found, `set "live-restore": true in ${configFile}, then run "systemctl reload docker"`);
}

function cgroups({ CgroupDriver = "", CgroupVersion = "1" }: EngineFacts): ContainerCheck {
  return check("control groups", "yes", `version ${CgroupVersion}, driver ${CgroupDriver || "unknown"}`);
}
