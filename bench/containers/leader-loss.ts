/** Times the recovery from the loss of the leader's host through the Engine API, which tswarm and Docker Swarm both serve. */
import { randomInt, randomUUID } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { until } from "../../scripts/fabric/poll.js";
import type { EngineClient } from "../../src/agent/engine/engine-client.js";

const REPLICAS = 6;
/** The longest random delay before the loss. It exceeds one heartbeat period. */
const MAX_PHASE_MS = 6000;
/** A write that was forwarded to the lost leader gets no answer, so the client tries again after this time. */
const WRITE_TIMEOUT_MS = 250;
const WAIT = { intervalMs: 50, limitMs: 300_000 };

/** In seconds since the host was disconnected. */
export interface LossTimes {
  /** Until a write succeeds on another manager. */
  readonly write: number;
  /** Until all tasks of a service run on the other hosts. */
  readonly tasks: number;
}

interface Node {
  readonly ID: string;
  readonly Description: { readonly Hostname: string };
  readonly Status: { readonly State: string };
  readonly ManagerStatus: { readonly Leader?: boolean; readonly Reachability: string };
}

interface Task {
  readonly NodeID: string;
  readonly Status: { readonly State: string };
}

/** @param managers the Engine API of each host, by its name */
export async function loseLeader(
  cluster: Cluster,
  managers: ReadonlyMap<string, EngineClient>,
  image: string,
): Promise<LossTimes> {
  const leader = (await untilHealthy([...managers.values()][0]!)).find((node) => node.ManagerStatus.Leader)!;
  const host = leader.Description.Hostname;
  const [, survivor] = [...managers].find(([name]) => name !== host)!;
  const service = randomUUID();
  const Mode = { Replicated: { Replicas: REPLICAS } };
  const body = { Name: service, TaskTemplate: { ContainerSpec: { Image: image } }, Mode };
  await survivor.json({ method: "POST", path: "/services/create", body });
  const allRun = (exceptOn?: string) => async () => {
    const query = { filters: JSON.stringify({ service: [service], "desired-state": ["running"] }) };
    const tasks = await survivor.json<readonly Task[]>({ path: "/tasks", query }).catch(() => []);
    return tasks.filter((task) => task.Status.State === "running" && task.NodeID !== exceptOn).length === REPLICAS;
  };
  const writes = () => {
    const config = { Name: randomUUID(), Data: btoa("a") };
    return survivor.json({ method: "POST", path: "/configs/create", body: config, timeoutMs: WRITE_TIMEOUT_MS }).then(
      () => true,
      () => false,
    );
  };
  await until("the tasks run", allRun(), WAIT);
  await pause(randomInt(MAX_PHASE_MS));

  cluster.cut(host);
  const lostMs = performance.now();
  await until("a write succeeds", writes, WAIT);
  const write = (performance.now() - lostMs) / 1000;
  await until("the tasks run on the other hosts", allRun(leader.ID), WAIT);
  const tasks = (performance.now() - lostMs) / 1000;

  await survivor.json({ method: "DELETE", path: `/services/${service}` });
  cluster.heal(host);
  await untilHealthy(survivor);
  return { write, tasks };
}

/** Waits until all nodes are ready and reachable, and one leads. */
export async function untilHealthy(manager: EngineClient): Promise<readonly Node[]> {
  let nodes: readonly Node[] = [];
  const isHealthy = async () => {
    nodes = await manager.json<readonly Node[]>({ path: "/nodes" }).catch(() => []);
    const isUp = (node: Node) => node.Status.State === "ready" && node.ManagerStatus?.Reachability === "reachable";
    return nodes.every(isUp) && nodes.some((node) => node.ManagerStatus.Leader);
  };
  await until("all managers are ready", isHealthy, WAIT);
  return nodes;
}
