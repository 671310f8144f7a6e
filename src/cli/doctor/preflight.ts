/** Implements the preflight checks: what an installation needs of a host besides its kernel. */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync, statfsSync } from "node:fs";
import { createServer } from "node:net";
import { DEFAULT_DATA_PATH_PORT } from "../../model/network/data-path.js";
import { fail, pass, type SecurityFinding, type SecurityResult, unknown, warn } from "./security/probe.js";

/** The default port of managers, the same as in Docker Swarm. */
const MANAGER_PORT = 2377;
/** The free space that an installation requires: enough for the package, with room for a manager's log to grow. */
const MIN_FREE_BYTES = 1 << 30;
const STATE_PARENT = "/var/lib";

/** @param isSwarmHost whether the host's engine is in a Docker swarm, which holds the ports until the host is migrated */
export async function preflightChecks(isSwarmHost = false): Promise<readonly SecurityResult[]> {
  return [
    {
      name: "manager's port",
      describe: `TCP port ${MANAGER_PORT}, on which managers listen`,
      remedy: `to find the program that uses the port, run "ss -ltnp sport = :${MANAGER_PORT}"; if that program is Docker Swarm, run this check as root, so that it can recognize a swarm to migrate`,
      ...(await portIsFree(`TCP port ${MANAGER_PORT}`, listenTcp, isSwarmHost)),
    },
    {
      name: "tunnels' port",
      describe: `UDP port ${DEFAULT_DATA_PATH_PORT}, for overlay network traffic`,
      remedy: `to find the program that uses the port, run "ss -lunp sport = :${DEFAULT_DATA_PATH_PORT}"; to use another port, create the cluster with "tsctl init --data-path-port PORT"`,
      ...(await portIsFree(`UDP port ${DEFAULT_DATA_PATH_PORT}`, listenUdp, isSwarmHost)),
    },
    {
      name: "disk",
      describe: `free space in ${STATE_PARENT}`,
      remedy: `free up disk space: df -h ${STATE_PARENT}`,
      ...diskFinding(STATE_PARENT),
    },
    {
      name: "systemd",
      describe: "starts tswarmd and keeps tasks running when it restarts",
      remedy: 'start tswarmd manually as root; see "tswarmd --help"',
      ...(existsSync("/run/systemd/system") ? pass("running") : warn("not running")),
    },
  ];
}

async function portIsFree(port: string, listen: () => Promise<void>, isSwarmHost: boolean): Promise<SecurityFinding> {
  try {
    await listen();
    return pass(`${port} is free`);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== "EADDRINUSE") return unknown(message);
    return isSwarmHost ? pass(`${port} is Docker Swarm's until "tsctl migrate host"`) : fail(`${port} is in use`);
  }
}

async function listenTcp(): Promise<void> {
  const server = createServer().listen(MANAGER_PORT);
  await once(server, "listening");
  server.close();
}

async function listenUdp(): Promise<void> {
  const socket = createSocket("udp4");
  const bound = once(socket, "listening");
  socket.bind(DEFAULT_DATA_PATH_PORT);
  await bound;
  socket.close();
}

function diskFinding(folder: string): SecurityFinding {
  const { bavail, bsize } = statfsSync(folder);
  const found = `${((Number(bavail) * Number(bsize)) / 2 ** 30).toFixed(1)} GiB free in ${folder}`;
  return Number(bavail) * Number(bsize) < MIN_FREE_BYTES ? fail(`${found}: 1 GiB is needed`) : pass(found);
}
