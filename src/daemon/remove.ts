/**
 * `remove.js STATE_DIR` cleans up the host when the package is removed, before its programs are deleted. The node can return with the same
 * identity.
 */

import { existsSync } from "node:fs";
import { logTo } from "../log/log.js";
import { logLine } from "../log/log-line.js";
import { clearHost } from "./agent/clear-host.js";
import { readMembership } from "./state/membership.js";
import { StateDirectory } from "./state/state-directory.js";

async function main(stateDir: string | undefined): Promise<void> {
  if (!stateDir) throw new Error("missing argument: the state directory");
  const membership = existsSync(stateDir) ? readMembership(stateDir) : undefined;
  if (membership) {
    const state = StateDirectory.open(stateDir);
    try {
      await clearHost(stateDir, membership.nodeId, logTo(process.stderr, { part: "tswarmd", isJournal: false }).log);
    } finally {
      state.unlock();
    }
  }
}

main(process.argv[2]).catch((error: Error) => {
  process.stderr.write(`tswarmd: ${logLine(error.message)}\n`);
  process.exitCode = 1;
});
