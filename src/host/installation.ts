/**
 * Finds the files of this installation. Code that runs in a bundle cannot find them relative to its own module, because the bundle is in another
 * directory.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** The directory of the compiled modules and the bundles. */
export const BUILD = import.meta.dirname.replace(/^(.*\/build)\/.*$/s, "$1");

/** The programs and worker threads that the build bundles, each with its main module. */
export const BUNDLES = {
  start: "src/host/run-bundle.ts",
  tsctl: "src/cli/main.ts",
  tswarmd: "src/daemon/main.ts",
  manager: "src/manager/main.ts",
  remove: "src/daemon/remove.ts",
  "host-checks": "src/host/main.ts",
  remount: "src/daemon/engine-api/remount.ts",
  "state-writer": "src/daemon/state/state-writer.ts",
  "proxy-starter": "src/agent/ingress/proxy-starter.ts",
  "password-hashes": "src/agent/ingress/passwords/hash-worker.ts",
  "project-files": "src/agent/project-files/files-worker.ts",
  "task-traffic": "src/agent/task-traffic/traffic-worker.ts",
  "socket-keeper": "src/agent/dns/keeper/main.ts",
  "volume-blocks": "src/agent/volumes/transfer/blocks/main.ts",
  "engine-api": "src/daemon/engine-api/api-thread.ts",
  dashboard: "src/daemon/dashboard/dashboard-thread.ts",
  "data-plane": "src/agent/network/data-plane/data-plane-worker.ts",
  "ipv6-proxy": "src/agent/ipv6-clients/proxy-worker.ts",
} as const;

export type BundleName = keyof typeof BUNDLES;

/**
 * Node's options for tswarmd. The size of the young generation applies to all threads, whatever their `resourceLimits`
 * say. A smaller one costs CPU time while tasks change, and a larger one only memory.
 */
export const DAEMON_NODE_OPTIONS: readonly string[] = ["--max-semi-space-size=8"];

export function bundlePath(name: BundleName): string {
  return join(BUILD, "bundles", `${name}.cjs`);
}

/** Returns the version in package.json. */
export function packageVersion(): string {
  return (JSON.parse(readFileSync(join(BUILD, "../package.json"), "utf8")) as { version: string }).version;
}

/** The file in the directory of the build that has its whole version. */
export const VERSION_FILE = "package/version.txt";

/** Returns the version that tells builds of one release apart (src/packages/version.ts), or only the release while the build is unfinished. */
export function buildVersion(): string {
  const path = join(BUILD, VERSION_FILE);
  return existsSync(path) ? readFileSync(path, "utf8").trim() : packageVersion();
}
