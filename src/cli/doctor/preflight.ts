/** Implements the preflight checks: what an installation needs of a host besides its kernel. */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync, statfsSync } from "node:fs";
import { createServer } from "node:net";
import { DEFAULT_DATA_PATH_PORT } from "../../model/data-path.js";
import { fail, pass, type SecurityFinding, type SecurityResult, unknown, warn } from "./security/probe.js";

/** The default port of managers, the same as in Docker Swarm. */
const MANAGER_PORT = 2377;
/** The free space that an installation requires: enough for the package, with room for a manager's log to grow. */
const MIN_FREE_BYTES = 1 << 30;
const STATE_PARENT = "/var/lib";

export async function preflightChecks(): Promise<readonly SecurityResult[]> {
  return [
    {
      name: "manager's port",
      describe: `TCP port ${MANAGER_PORT}, where managers answer`,
      remedy: `ss -ltnp sport = :${MANAGER_PORT} shows who has it; a swarm of Docker's own ends with docker swarm leave`,
      ...(await portIsFree(`TCP port ${MANAGER_PORT}`, listenTcp)),
    },
    {
      name: "tunnels' port",
      describe: `UDP port ${DEFAULT_DATA_PATH_PORT}, where overlay networks arrive`,
      remedy: `ss -lunp sport = :${DEFAULT_DATA_PATH_PORT} shows who has it; tsctl init --data-path-port takes another`,
      ...(await portIsFree(`UDP port ${DEFAULT_DATA_PATH_PORT}`, listenUdp)),
    },
    {
      name: "disk",
      describe: `room in ${STATE_PARENT}`,
      remedy: `make room: df -h ${STATE_PARENT}`,
      ...diskFinding(STATE_PARENT),
    },
    {
      name: "systemd",
      describe: "starts tswarmd, and keeps tasks through its restarts",
      remedy: "start tswarmd yourself, as root: tswarmd --help",
      ...(existsSync("/run/systemd/system") ? pass("it runs this host") : warn("it does not run this host")),
    },
  ];
}

async function portIsFree(port: string, listen: () => Promise<void>): Promise<SecurityFinding> {
  try {
    await listen();
    return pass(`${port} is free`);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    return code === "EADDRINUSE" ? fail(`${port} is taken`) : unknown(message);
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
