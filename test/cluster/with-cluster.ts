/** Provides hosts for a test, shows their logs when it fails, and removes them afterwards. It also reads the tasks of services by tsctl. */
import { availableParallelism, loadavg } from "node:os";
import { join, resolve } from "node:path";
import type { ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import type { ClusterOptions } from "../../scripts/fabric/cluster-options.js";

/** @param tag a short name that is unique among the tests */
export async function withCluster(
  t: ExecutionContext,
  tag: string,
  setting: Omit<ClusterOptions, "tag">,
  work: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  // This timeout is generous because every wait has its own.
  t.timeout(1_200_000);
  const cluster = await Cluster.start({ ...setting, tag: `${tag}${process.pid % 10000}` });
  try {
    await work(cluster);
  } catch (error) {
    t.log(cluster.logs());
    throw error;
  } finally {
    await cluster.remove();
  }
}

/**
 * Returns a heartbeat period that detects failures sooner than the default without taking a busy machine for a dead one. Three periods of 2 s suffice up to a
 * load of two per processor; a higher load needs longer.
 */
export function heartbeatSeconds(): number {
  const [load = 0] = loadavg();
  return Math.min(10, Math.max(2, Math.ceil(load / availableParallelism())));
}

/** Flags of tswarmd for a test that needs its leader to stay. By default, a leader that stands still for a second may be replaced. */
export const STEADY_LEADER = ["--election-tick", "40"] as const;

const DEMO = resolve(import.meta.dirname, "../../../scripts/demo");

/** A program that answers each request with the name of its task. */
export const webServer = (): readonly string[] => [
  ...["--env", "TASK_NAME={{.Task.Name}}", "--", process.execPath, join(DEMO, "web-server.mjs")],
];

/** Where requests come from: a host, and a command prefix that enters the right namespace there. */
export interface RequestOrigin {
  readonly host: string;
  readonly command: readonly string[];
}

/** Makes a request larger than one packet. */
const PADDING = "padding:$(printf %02000d 0)";

/** Sends eight requests and returns the distinct responses and error messages, sorted. */
export function answersTo(cluster: Cluster, url: string, { host, command }: RequestOrigin): readonly string[] {
  // The server closes each connection. curl stops at the first failed request.
  const ask = `curl --silent --show-error --fail-early --max-time 15 -H ${PADDING} "${url}?[1-8]" 2>&1 || true`;
  const lines = cluster
    .run(host, [...command, "sh", "-c", ask])
    .trimEnd()
    .split("\n");
  return [...new Set(lines)].sort();
}

/** Returns the sorted names of the tasks that answer the host "client" at port 8080 of an address, and any error messages. */
export function answersAt(cluster: Cluster, address: string): readonly string[] {
  return answersTo(cluster, `http://${address}:8080/`, { host: "client", command: [] });
}

export interface TaskRow {
  readonly id: string;
  readonly slot: number;
  readonly node: string;
  readonly currentState: string;
  readonly desiredState: string;
  readonly error: string;
}

export function tasks(cluster: Cluster, service: string): readonly TaskRow[] {
  return JSON.parse(cluster.control(["service", "ps", service, "--format", "json"])) as TaskRow[];
}

export function running(cluster: Cluster, service: string): readonly TaskRow[] {
  return tasks(cluster, service).filter((task) => task.currentState === "running" && task.desiredState === "running");
}
