/** Opens the proxy's ports, and runs its script with them. What is started here outlives the caller. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { SETUP_PATH } from "../shell.js";
import type { ProxyFolder, ProxyLaunch } from "./proxy-folder.js";
import { closeProxyPorts, openProxyPorts } from "./proxy-ports.js";

const TIMEOUT_MS = 30_000;

/** Resolves once the script has a process. @throws Error of one line; the details are in the launch's output file */
export async function spawnProxy(folder: ProxyFolder, { namespacePath, hasIpv6, output }: ProxyLaunch): Promise<void> {
  const args = [
    ...[`--net=${namespacePath}`, "--"],
    ...["unshare", "--mount", "--uts", "--ipc", "--pid", "--propagation=slave", "--"],
    // The child of setsid(1) is process 1 of the new namespace. With unshare's own --fork, its parent would stay and hold the ports.
    ...["setsid", "--fork", "/bin/sh", folder.script],
  ];
  const sockets = openProxyPorts(hasIpv6);
  let messages: number | undefined;
  let ended: Promise<unknown[]>;
  try {
    messages = openSync(output, "a", 0o600);
    const stdio = ["ignore" as const, messages, messages, ...sockets];
    ended = once(spawn("nsenter", args, { env: { PATH: SETUP_PATH }, cwd: "/", stdio, timeout: TIMEOUT_MS }), "exit");
  } finally {
    closeProxyPorts(sockets);
    if (messages !== undefined) closeSync(messages);
  }
  const [status] = await ended;
  if (status !== 0) throw new Error("cannot enter the ingress sandbox");
}
