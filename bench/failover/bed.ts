/** The cluster on which failover is measured: three hosts, each with one task of a service with a published port, and a client outside. */
import { replicaOf } from "../../scripts/demo/answers.js";
import { SERVER } from "../../scripts/demo/workload.js";
import { Cluster } from "../../scripts/fabric/cluster.js";
import type { ClusterOptions } from "../../scripts/fabric/cluster-options.js";
import { SteadyLoad, urlsAt } from "../../scripts/fabric/steady-load.js";
import { removeOnSignal } from "../remove-on-signal.js";
import type { Figure } from "../table.js";

export interface Settings {
  readonly runs: number;
  readonly busySeconds: number;
  readonly idleSeconds: number;
  readonly cluster: Pick<ClusterOptions, "daemonArguments" | "build">;
}

export type Row = (settings: Settings) => Promise<readonly Figure[]>;

export const HOSTS = ["host1", "host2", "host3"];
/** A fourth host without tasks, so that the cluster can lose its only manager and nothing else. */
export const APART = "manager";
const PORT = 8080;

export async function withWeb<T>(
  settings: Settings,
  managers: readonly string[],
  work: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const hosts = [...new Set([...managers, ...HOSTS])];
  const cluster = Cluster.prepare({
    ...settings.cluster,
    tag: `f${process.pid % 10000}`,
    hosts,
    managers,
    clients: ["client"],
  });
  const releaseSignals = removeOnSignal(cluster);
  try {
    await cluster.begin();
    await cluster.controlMeanwhile([
      ...["service", "create", "--name", "web", "--replicas", String(HOSTS.length), "--publish", `${PORT}:80`],
      ...["--constraint", `node.hostname!=${APART}`, "--env", "TASK_NAME={{.Task.Name}}", "--", ...SERVER],
    ]);
    return await work(cluster);
  } catch (error) {
    console.error(cluster.logs());
    throw error;
  } finally {
    releaseSignals();
    await cluster.remove();
  }
}

/** Starts a load, and resolves when every task has answered through each of these hosts. @param perSecond for each host */
export async function startLoad(cluster: Cluster, hosts: readonly string[], perSecond: number): Promise<SteadyLoad> {
  const load = new SteadyLoad(cluster, { from: "client", urls: urlsAt(cluster, hosts, PORT), perSecond });
  await cluster.until("every task answers through every host", () => {
    const ways = new Set(load.results.filter(({ answer }) => answer).map((one) => `${one.url} ${replicaOf(one)}`));
    return ways.size === hosts.length * HOSTS.length;
  });
  return load;
}
