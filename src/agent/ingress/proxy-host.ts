/** Finds what the proxy needs of its host: the program, a user and a number of descriptors. */
import { execFile } from "node:child_process";
import { realpathSync } from "node:fs";
import { promisify } from "node:util";
import { openFilesLimit } from "../../host/descriptor-limit.js";
import { readIfExists } from "../../host/missing-file.js";
import { findAccount } from "../runtime/process/accounts.js";
import { DEFAULT_PATH } from "../runtime/process/environment.js";
import { findProgram } from "../runtime/process/host-check.js";
import { haproxyVersion } from "./haproxy/command-line.js";
import type { ProxyLaunch } from "./proxy-folder.js";
import { stampsOf, tracedLibraries } from "./proxy-upgrade.js";

export const PROXY_USER = "tswarm-proxy";
/** Debian and systemd give out no ids in this range, and images of containers use those just above it. */
const SPARE_IDS = [65_529, 65_528, 65_527, 65_526, 65_525, 65_524, 65_523, 65_522, 65_521, 65_520];
/** Two for each connection. HAProxy sizes its tables by this number, so it is not the agent's million. */
const MAX_DESCRIPTORS = 200_000;
const VERSION_TIMEOUT_MS = 10_000;

/** Returns the folders in which HAProxy is looked for. */
export function haproxyPath(): string {
  return [...(process.env.PATH ?? "").split(":").filter((folder) => folder.startsWith("/")), DEFAULT_PATH].join(":");
}

/** @returns the program, without symbolic links @throws Error that says what to install */
export async function findHaproxy(path: string): Promise<string> {
  const missing = (): never => {
    throw new Error('HAProxy is not installed; run "apt install haproxy" or "dnf install haproxy" on the node');
  };
  return realpathSync(await findProgram("haproxy", path, "/", missing));
}

/**
 * Checks that the program runs, and records its files and those of its libraries as they are now.
 * @throws Error that says what to do when it does not run, or is too old
 */
export async function inspectHaproxy(
  program: string,
): Promise<Required<Pick<ProxyLaunch, "programStamp" | "libraries">>> {
  const libraries = stampsOf(tracedLibraries(await askVersion(program, { LD_TRACE_LOADED_OBJECTS: "1" })));
  const programStamp = stampsOf([program])[program]!;
  haproxyVersion(await askVersion(program, {}));
  return { programStamp, libraries };
}

async function askVersion(program: string, env: Readonly<Record<string, string>>): Promise<string> {
  const { stdout } = await promisify(execFile)(program, ["-v"], { env, timeout: VERSION_TIMEOUT_MS }).catch(
    (error: Error & { readonly stderr?: string }) => {
      const reason = (error.stderr || error.message).split("\n", 1)[0];
      throw new Error(`${program} does not run (${reason}); reinstall the haproxy package`);
    },
  );
  return stdout;
}

/**
 * Chooses the proxy's user. Without the packages' own it takes an id that nobody has, since processes of one user can signal each other,
 * and the manager may run as `nobody`.
 * @throws Error that says what to do
 */
export function proxyOwner(
  passwd = readIfExists("/etc/passwd") ?? "",
  group = readIfExists("/etc/group") ?? "",
): ProxyLaunch["owner"] {
  const refuse = (): never => {
    throw new Error(`the HTTPS proxy needs a user other than root; run "useradd --system ${PROXY_USER}" on the node`);
  };
  if (passwd.split("\n").some((line) => line.startsWith(`${PROXY_USER}:`))) {
    const { uid, gid } = findAccount(PROXY_USER, [], passwd, group, refuse);
    return uid === 0 || gid === 0 ? refuse() : { uid, gid };
  }
  const id = SPARE_IDS.find((one) => !`${passwd}${group}`.includes(`:${one}:`)) ?? refuse();
  return { uid: id, gid: id };
}

/** Returns HAProxy's limit on descriptors, which may not exceed that of this process. */
export function descriptorLimit(): number {
  return Math.min(openFilesLimit(), MAX_DESCRIPTORS);
}
