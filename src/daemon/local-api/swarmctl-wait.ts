/**
 * Holds the control socket of a node that is in no cluster, until swarmctl calls. swarmd initializes a cluster unasked, so swarmctl has no command for
 * that; tswarmd must not do so at its start, since "tsctl init" or "tsctl join" may follow.
 */
import { once } from "node:events";
import { lstatSync, unlinkSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import type { Log } from "../../log/log.js";
import { removeStale } from "./local-server.js";

/** The name of the control socket in SwarmKit's instructions for swarmd. */
const SWARMD_SOCKET = "swarm.sock";
const MAX_CONNECTIONS = 16;
/** How long a connection may be silent before its first message. */
const HELLO_TIMEOUT_MS = 10_000;

/** Whether the control socket is where SwarmKit's instructions put that of swarmd. */
export function isSwarmdSocket(socket: string, stateDir: string): boolean {
  return socket === join(stateDir, SWARMD_SOCKET);
}

/**
 * Listens at the path, for root alone. Clients other than swarmctl are disconnected, which tells them that no manager runs.
 * @param init resolves when a manager listens at the path; swarmctl's connection is then passed on to it
 * @returns a function that frees the path at once
 */
export async function waitForSwarmctl(path: string, init: () => Promise<void>, log: Log): Promise<() => void> {
  const passOn = async (client: Socket, hello: Buffer) => {
    await init();
    const manager = connect({ path });
    manager.write(hello);
    pipeline(client, manager, client, () => client.destroy());
  };
  const server = createServer((client) => {
    client.on("error", () => client.destroy());
    client.setTimeout(HELLO_TIMEOUT_MS, () => client.destroy());
    client.once("data", (hello: Buffer) => {
      client.pause().setTimeout(0);
      // grpc-go names the socket as the server in TLS's first message, which is not encrypted.
      if (!hello.includes(SWARMD_SOCKET)) {
        client.destroy();
        return;
      }
      passOn(client, hello).catch((error: Error) => {
        log(`cannot initialize a cluster for swarmctl: ${error.message}`, "warning");
        client.destroy();
      });
    });
  });
  server.maxConnections = MAX_CONNECTIONS;
  // An earlier cluster may have left the link to its manager's socket.
  if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink()) unlinkSync(path);
  await removeStale(path);
  const umask = process.umask(0o177);
  try {
    server.listen({ path });
  } finally {
    process.umask(umask);
  }
  await once(server, "listening");
  server.on("error", (error) => log(`the socket ${path}: ${error.message}`, "warning"));
  return () => void (server.listening && server.close());
}
