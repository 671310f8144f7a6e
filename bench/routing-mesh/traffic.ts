/** Builds and runs traffic.c. */
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { BUILD } from "../../scripts/fabric/programs.js";

/** A round of traffic.c: Gbit/s in each direction, and round trips and connections a second. */
export type Rates = Readonly<Record<"upload" | "download" | "roundTrips" | "connections", number>>;

export interface Round extends Rates {
  /** Unlike `connections`, it leaves out the time in which other programs ran. */
  readonly connectionsPerCpuSecond: number;
}

/** Who calls what, and who answers. The client and the tasks are paths of network namespaces. */
export interface Call {
  readonly client: string;
  readonly address: string;
  readonly port: number;
  readonly tasks: readonly string[];
}

export const PUBLISHED_PORT = 8080;
export const TARGET_PORT = 80;
const TRAFFIC = join(BUILD, "routing-mesh-traffic");

export function buildTraffic(): void {
  const source = join(BUILD, "../bench/routing-mesh/traffic.c");
  execFileSync("gcc", ["-O2", "-Wall", "-o", TRAFFIC, source], { stdio: "inherit" });
}

/** A call of the published port at a host, from outside the cluster. */
export function outsideCall(cluster: Cluster, host: string, tasks: readonly string[]): Call {
  const client = `/run/netns/${cluster.host("client").namespace}`;
  return { client, address: cluster.host(host).address, port: PUBLISHED_PORT, tasks };
}

/** Returns how many tasks answer when each could get one connection; 0 when a connection fails. */
export function answeringTasks(call: Call): number {
  return Number(spawnSync(TRAFFIC, argumentsOf(call, 0, 0), { encoding: "utf8" }).stdout);
}

/** @param length multiplies the work of each round */
export function measure(call: Call, rounds: number, length = 1): readonly Round[] {
  const output = execFileSync(TRAFFIC, argumentsOf(call, rounds, length), { encoding: "utf8" });
  const lines = output.trim().split("\n");
  return lines.map((line) => JSON.parse(line) as Round);
}

/** Stops all programs of the hosts during `work`, so that only the kernel's path counts. */
export function whileStopped<T>(clusters: readonly Cluster[], work: () => T): T {
  const pids = clusters
    .flatMap(({ hosts }) => hosts)
    .flatMap(
      ({ namespace }) => execFileSync("ip", ["netns", "pids", namespace], { encoding: "utf8" }).match(/\d+/g) ?? [],
    );
  // A short command of a daemon may have ended meanwhile, so the status is ignored.
  spawnSync("kill", ["-s", "SIGSTOP", ...pids]);
  try {
    return work();
  } finally {
    spawnSync("kill", ["-s", "SIGCONT", ...pids]);
  }
}

function argumentsOf({ client, address, port, tasks }: Call, rounds: number, length: number): readonly string[] {
  return [rounds, length, address, port, TARGET_PORT, client, ...tasks].map(String);
}
