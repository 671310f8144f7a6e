/** The mark by which tswarm-shutdown.service tells the agent that the host is shutting down. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { RUNTIME_FOLDER } from "../model/nodes/local-sockets.js";

export const SHUTDOWN_MARK = join(RUNTIME_FOLDER, "shutdown");

export function isHostShuttingDown(): boolean {
  return existsSync(SHUTDOWN_MARK);
}
