/** Names backends and servers. A server's name holds all of its settings, so servers are compared by name and never changed. This module is pure. */
import type { WantedServer } from "../wanted.js";

/**
 * Within a few of these intervals HAProxy closes the connections that it does not need. That ends the last connections of a draining task, and
 * comes before a server's own limit for idle connections (2 s in gunicorn, 5 s in Node.js), at which a request could cross the server's FIN.
 */
const PURGE_INTERVAL = "250ms";

/** Returns the name of a backend of the pool. */
export function slotName(index: number): string {
  return `s${index}`;
}

export function isSlot(backend: string): boolean {
  return /^s\d+$/.test(backend);
}

/** With the task's id in it, a task that gets an old task's address gets none of its connections. */
export function serverName({ taskId, address, port, isH2c }: WantedServer): string {
  return `${taskId}:${address}:${port}:${isH2c ? "h2c" : "http"}`;
}

function serverOfName(name: string): WantedServer {
  const [taskId = "", address = "", port, protocol] = name.split(":");
  return { taskId, address, port: Number(port), isH2c: protocol === "h2c" };
}

/** Returns what follows the name, in the configuration and in `add server`. */
export function serverSettings(name: string): string {
  const { address, port, isH2c } = serverOfName(name);
  return `${address}:${port} pool-purge-delay ${PURGE_INTERVAL} pool-max-conn -1${isH2c ? " proto h2" : ""}`;
}
