/** Provides hosts that have a Docker Engine each and are in no cluster yet, shows their logs when a test fails, and removes them afterwards. */
import { readFileSync } from "node:fs";
import type { ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { DockerSwarm } from "../../scripts/fabric/docker-swarm.js";
import type { EngineSettings } from "../../scripts/fabric/engine.js";
import { chosenFirewallBackend, enginePath } from "../../scripts/fabric/engine-choice.js";

const ENGINE_LOG_LINES = 15;

export interface Hosts {
  readonly hosts: readonly string[];
  /** Further hosts, without engines. */
  readonly clients?: readonly string[];
  /** The content of the engines' daemon.json. */
  readonly engines?: EngineSettings;
}

/**
 * `cluster.startDaemon` makes the first host the manager of a new tswarm cluster, and `cluster.startWaiting` starts a tswarmd that is in none.
 * @param tag two letters that are unique among the tests
 */
export async function withHosts(
  t: ExecutionContext,
  tag: string,
  setting: Hosts,
  work: (cluster: Cluster, swarm: DockerSwarm) => Promise<void>,
): Promise<void> {
  // This timeout is generous because every wait has its own.
  t.timeout(3_600_000);
  // On a real host, the operator and tsctl have the same nft as the engine.
  if (chosenFirewallBackend() === "nftables") process.env.PATH = enginePath();
  const cluster = Cluster.prepare({ engines: {}, ...setting, tag: `${tag}${process.pid % 10000}`, ownSessions: true });
  try {
    await cluster.engines.start(cluster.hosts);
    await work(cluster, new DockerSwarm(cluster)).catch((error: unknown) => {
      t.log(cluster.logs());
      for (const name of setting.hosts) t.log(engineLog(cluster, name));
      throw error;
    });
  } finally {
    await cluster.remove();
  }
}

function engineLog(cluster: Cluster, name: string): string {
  const lines = readFileSync(cluster.engines.of(name).logFile, "utf8").trimEnd().split("\n");
  return lines
    .slice(-ENGINE_LOG_LINES)
    .map((line) => `dockerd on ${name}: ${line}`)
    .join("\n");
}
