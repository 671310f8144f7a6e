/** Finds out whether this host's Docker Engine is in a swarm of its own. It reads the engine's files, because at a boot the engine may start later. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { attempt } from "../../async/attempt.js";

const CONFIG = "/etc/docker/daemon.json";
const DEFAULT_DATA_ROOT = "/var/lib/docker";
/** The engine writes this file when it enters a swarm, and removes it when it leaves. */
const STATE = "swarm/docker-state.json";

export function isInDockerSwarm(config = CONFIG): boolean {
  return existsSync(join(dataRootOf(config), STATE));
}

function dataRootOf(config: string): string {
  // Most hosts have no such file, and no engine starts with a malformed one. The engine accepts a byte order mark, which `trim` removes.
  const root: unknown = attempt(() => JSON.parse(readFileSync(config, "utf8").trim())["data-root"]);
  return typeof root === "string" && root !== "" ? root : DEFAULT_DATA_ROOT;
}
