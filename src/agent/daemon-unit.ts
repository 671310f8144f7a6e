/** Supports a daemon that runs as a sandboxed systemd unit: detects that systemd started this process, and enters the host's mount namespace. */

import { execFileSync } from "node:child_process";
import { closeSync, existsSync, openSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { threadId } from "node:worker_threads";
import { moveToMountNamespace } from "../../native-bindings/thread-namespace.js";
import { mountState } from "../../netns/mount-point.js";
import { NAMESPACE_FOLDER } from "../../netns/namespace.js";
import { attempt } from "../async/attempt.js";
import { SETUP_PATH } from "./shell.js";

/** This folder exists only when systemd is process 1, see sd_booted(3). */
const SYSTEMD_FOLDER = "/run/systemd/system";

/**
 * Returns whether this is the process that systemd started for a unit.
 * @param environment its SYSTEMD_EXEC_PID counts, see systemd.exec(5): a process that a unit's process starts inherits the
 * variable, but has another process id
 */
export function isUnitProcess(
  environment: Readonly<Record<string, string | undefined>> = process.env,
  pid: number = process.pid,
  exists: (path: string) => boolean = existsSync,
): boolean {
  return environment.SYSTEMD_EXEC_PID === String(pid) && exists(SYSTEMD_FOLDER);
}

/** Returns the command line that runs a command to its end, under systemd as a unit outside of the daemon's sandbox. */
export function outsideSandbox(command: readonly string[], description: string, timeoutS: number): readonly string[] {
  if (!isUnitProcess()) return command;
  const properties = ["Type=oneshot", `TimeoutStartSec=${timeoutS}`, "SyslogIdentifier=tswarmd"];
  return [
    ...["systemd-run", "--quiet", "--collect", `--description=tswarm: ${description}`],
    ...properties.map((one) => `--property=${one}`),
    // systemd expands variables in a command line.
    ...["--", ...command.map((word) => word.replaceAll("$", () => "$$"))],
  ];
}

/** The lifetime of the helper process if the daemon dies before stopping it. It exceeds the command timeout, so that the helper outlives a slow systemctl. */
const LIFETIME_SECONDS = 60;
/** The timeout of systemd-run and systemctl. It is generous, because systemd may be busy during boot and a failure keeps the data plane from starting. */
const COMMAND_TIMEOUT_MS = 30_000;

/**
 * Moves the calling thread, and all programs that it starts from now on, to the host's mounts. Names of network namespaces are mounts: in the unit's own
 * mount namespace nobody else would see them, and they would disappear with the daemon. The namespace is taken from a short-lived helper that systemd starts
 * without capabilities, which the daemon may open without CAP_SYS_PTRACE (ptrace(2), "access mode checking").
 * @throws Error that says what systemd answered
 */
export function enterHostMountNamespace(): void {
  const unit = `tswarm-host-mounts-${process.pid}-${threadId}.service`;
  const properties = ["Type=exec", "CapabilityBoundingSet=", "NoNewPrivileges=yes"].map((one) => `--property=${one}`);
  run("systemd-run", "--quiet", "--collect", `--unit=${unit}`, ...properties, "--", "sleep", String(LIFETIME_SECONDS));
  try {
    const pid = Number(run("systemctl", "show", "--property=MainPID", "--value", "--", unit));
    const fd = openSync(`/proc/${pid}/ns/mnt`, "r");
    try {
      moveToMountNamespace(fd);
      checkPropagation(readFileSync("/proc/thread-self/mountinfo", "utf8"));
    } finally {
      closeSync(fd);
    }
  } finally {
    run("systemctl", "--quiet", "stop", "--", unit);
  }
}

/**
 * Returns the path at which the host's own mounts can be read, such as /dev, of which the unit has a private one. That
 * is the root of a thread that has entered them.
 * @returns undefined while there is no such thread
 */
export function hostRoot(isSandboxed: boolean = isUnitProcess()): string | undefined {
  if (!isSandboxed) return "";
  const own = readlinkSync("/proc/self/ns/mnt");
  const threads = readdirSync("/proc/self/task").map((id) => `/proc/self/task/${id}`);
  const outside = threads.find((thread) => (attempt(() => readlinkSync(`${thread}/ns/mnt`)) ?? own) !== own);
  return outside && `${outside}/root`;
}

/**
 * Checks mount propagation: without it, the daemon's other threads do not see names that are made outside. Systemd sets it up,
 * but not in a container.
 * @param mountInfo of the host
 * @throws Error that says what to do
 */
export function checkPropagation(mountInfo: string): void {
  const mountPoint = [NAMESPACE_FOLDER, "/run", "/"].find((folder) => mountState(mountInfo, folder) !== "none");
  if (mountPoint !== undefined && mountState(mountInfo, mountPoint) === "private") {
    throw new Error(
      `${mountPoint} is not a shared mount; run "mount --make-rshared ${mountPoint}" before starting tswarmd`,
    );
  }
}

function run(program: string, ...args: readonly string[]): string {
  return execFileSync(program, args, {
    encoding: "utf8",
    env: { PATH: SETUP_PATH },
    stdio: ["ignore", "pipe", "pipe"],
    timeout: COMMAND_TIMEOUT_MS,
  });
}
