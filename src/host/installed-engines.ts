/** Finds this host's container engines by their files and processes, without asking them. */
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { attempt } from "../async/attempt.js";
import { readIfExists } from "./missing-file.js";

export const DEFAULT_ENGINE_CONFIG = "/etc/docker/daemon.json";
export const DEFAULT_ENGINE_SOCKET = "/var/run/docker.sock";

export interface InstalledEngines {
  /** Whether the program dockerd is installed; that of the snap does not count. */
  readonly hasDockerd: boolean;
  /** The engine that the host has in its place, or a rootless one that runs beside it. */
  readonly other?: "podman" | "snap" | "rootless" | "desktop" | undefined;
}

export interface EngineProcess {
  readonly pid: number;
  readonly configFile: string;
  /** Whether its command line names that file, in which case it does not start without it. */
  readonly needsConfigFile: boolean;
  /** Whether its command line adds runtimes, in which case it does not start if that file has any. */
  readonly hasRuntimeFlag: boolean;
  /** Whether its command line lists insecure registries, in which case it does not start if that file does too. */
  readonly hasRegistryFlag: boolean;
}

const DEFAULT_PID_FILE = "/var/run/docker.pid";
const PROGRAM_FOLDERS = ["/usr/bin", "/usr/sbin", "/usr/local/bin", "/usr/local/sbin"];
const USERS_FOLDER = "/run/user";
const OTHER_ENGINES = [
  ["snap", "/var/snap/docker/current"],
  ["desktop", "/opt/docker-desktop"],
  ["podman", "/run/podman/podman.sock"],
] as const;

export function installedEngines(): InstalledEngines {
  const folders = [...PROGRAM_FOLDERS, ...(process.env.PATH?.split(":") ?? [])];
  const hasDockerd = folders.some((folder) => existsSync(join(folder, "dockerd")));
  const users = attempt(() => readdirSync(USERS_FOLDER)) ?? [];
  if (users.some((uid) => existsSync(join(USERS_FOLDER, uid, "docker.sock")))) return { hasDockerd, other: "rootless" };
  return { hasDockerd, other: hasDockerd ? undefined : OTHER_ENGINES.find(([, path]) => existsSync(path))?.[0] };
}

/** Finds the dockerd of a PID file; by default the host's own. */
export function findEngine(pidFile: string | undefined): EngineProcess | undefined {
  const named = engineProcess(Number(readIfExists(pidFile ?? DEFAULT_PID_FILE)));
  return named ?? (pidFile === undefined ? runningEngine() : undefined);
}

/** Finds the host's dockerd. Those in containers and rootless ones have other namespaces. @returns undefined also for a user other than root */
export function runningEngine(): EngineProcess | undefined {
  const namespaces = (pid: number | "self") =>
    attempt(() => ["pid", "net", "user"].map((kind) => readlinkSync(`/proc/${pid}/ns/${kind}`)).join());
  const own = namespaces("self");
  return readdirSync("/proc")
    .map((name) => engineProcess(Number(name)))
    .find((engine) => engine && namespaces(engine.pid) === own);
}

/** @returns undefined unless the process is a dockerd */
export function engineProcess(pid: number): EngineProcess | undefined {
  // Processes end at any time, and those of other users are closed.
  const read = (name: string) => attempt(() => readFileSync(`/proc/${pid}/${name}`, "utf8"));
  if (!(pid > 1) || read("comm") !== "dockerd\n") return undefined;
  // A process that has ended and is not yet reaped has no command line.
  const line = read("cmdline");
  if (!line) return undefined;
  const file = [...line.matchAll(/\0--config-file[=\0]([^\0]+)/g)].at(-1)?.[1];
  const folder = attempt(() => readlinkSync(`/proc/${pid}/cwd`)) ?? "/";
  const configFile = resolve(folder, file ?? DEFAULT_ENGINE_CONFIG);
  return {
    pid,
    configFile,
    needsConfigFile: file !== undefined,
    hasRuntimeFlag: /\0--add-runtime[=\0]/.test(line),
    hasRegistryFlag: /\0--insecure-registry[=\0]/.test(line),
  };
}
