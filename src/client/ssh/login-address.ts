/** Finds the addresses to which ssh connects for a login. Nothing is sent to the host. */
import { execFile } from "node:child_process";
import { lookup } from "node:dns/promises";
import { promisify } from "node:util";
import { within } from "../../async/timeout.js";
import { type SshHost, sshDestination } from "./host.js";
import type { StartOptions } from "./start.js";

const TIMEOUT_MS = 5000;

/**
 * Asks ssh for the real name, since that of a login may be an alias of ssh_config(5), and then this machine's resolver.
 * @returns none when that fails, or when the login passes a proxy, where the name may mean another host
 */
export async function loginAddresses(host: SshHost, env: StartOptions["env"]): Promise<readonly string[]> {
  try {
    const options = { env, timeout: TIMEOUT_MS };
    const { stdout } = await promisify(execFile)("ssh", ["-G", ...sshDestination(host)], options);
    const name = /^hostname (\S+)$/m.exec(stdout)?.[1];
    if (name === undefined || /^proxy(?:jump|command) (?!none$)/m.test(stdout)) return [];
    return ((await within(TIMEOUT_MS, lookup(name, { all: true }))) ?? []).map(({ address }) => address);
  } catch {
    return [];
  }
}
