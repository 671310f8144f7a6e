/**
 * Gives running containers the daemon's new sockets in place of those of the daemon before it. Keeping the old socket open in systemd or in a helper would
 * need two mechanisms, and would make clients wait for a stopped daemon.
 */
import { execFile } from "node:child_process";
import { setTimeout as wait } from "node:timers/promises";
import { promisify } from "node:util";
import { outsideSandbox } from "../../agent/daemon-unit.js";
import { bundlePath } from "../../host/installation.js";
import type { Log } from "../../log/log.js";
import { findDeadMounts } from "./dead-mounts.js";

const PROGRAM = bundlePath("remount");
/** A container that is just starting may move its mounts while they are replaced, so a failure is retried. */
const ATTEMPTS = 3;
const RETRY_DELAY_MS = 1000;
/** The time limit of one attempt, which takes a fraction of a second unless a container's file system hangs. */
const TIMEOUT_S = 60;
/** How many processes a warning names. */
const MAX_NAMED = 5;

/** Replaces the mounts, and logs the result. Never throws. */
export async function renewMounts(sockets: readonly string[], log: Log, signal: AbortSignal): Promise<void> {
  try {
    let dead = await findDeadMounts(sockets);
    const count = dead.length;
    for (let attempt = 0; attempt < ATTEMPTS && dead.length > 0; attempt++) {
      await wait(attempt * RETRY_DELAY_MS, undefined, { signal });
      const said = await remount(sockets);
      if (said !== "") log(`cannot remount the Docker Engine API socket: ${said}`, "warning");
      dead = await findDeadMounts(sockets);
    }
    if (count > dead.length)
      log(
        `remounted the Docker Engine API socket in running containers, so they can use the socket again; mounts renewed: ${count - dead.length}`,
      );
    if (dead.length === 0) return;
    const pids = [...new Set(dead.map(({ pid }) => pid))].slice(0, MAX_NAMED).join(", ");
    log(
      `a container still mounts the Docker Engine API socket of an earlier tswarmd, so the container's calls to the API fail; restart the container of process ${pids}`,
      "warning",
    );
  } catch (error) {
    if (signal.aborted) return;
    log(
      `cannot remount the Docker Engine API socket in containers: ${(error as Error).message}; restart the containers that mount the socket`,
      "warning",
    );
  }
}

/**
 * Runs the program, under systemd outside of the daemon's sandbox. A daemon that stops lets it finish, or a container might be left without any socket.
 * @returns the first line of its errors, unless they go to the journal
 */
async function remount(sockets: readonly string[]): Promise<string> {
  const command = [process.execPath, PROGRAM, ...sockets];
  const [program, ...args] = outsideSandbox(command, "remount the Docker Engine API socket in containers", TIMEOUT_S);
  const options = { timeout: TIMEOUT_S * 1000, killSignal: "SIGKILL" } as const;
  const { stderr } = await promisify(execFile)(program!, args, options).catch(
    (error: Error & { readonly stderr?: string }) => ({ stderr: error.stderr || error.message }),
  );
  return stderr.split("\n", 1)[0]!;
}
