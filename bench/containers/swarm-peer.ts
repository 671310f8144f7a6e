/** Docker's own Swarm on the engines of a cluster's hosts, at ports that tswarm does not use. */
import { setTimeout as pause } from "node:timers/promises";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { EngineClient } from "../../src/agent/runtime/docker/engine-client.js";

/** The port on which Docker's managers listen for nodes. */
export const PORT = 2399;
const DATA_PORT = 4790;
const LOOK_MS = 50;
const PATIENCE_MS = 180_000;

interface SwarmTask {
  readonly Status: { readonly State: string };
}

export class SwarmPeer {
  readonly #engines: readonly EngineClient[];
  readonly #image: string;
  #services = 0;

  private constructor(engines: readonly EngineClient[], image: string) {
    this.#engines = engines;
    this.#image = image;
  }

  /** Creates a swarm on the first host and joins the others. @param role the role of the joining hosts @param hosts defaults to all hosts */
  static async begin(
    cluster: Cluster,
    image: string,
    role: "Manager" | "Worker" = "Worker",
    hosts = cluster.hosts,
  ): Promise<SwarmPeer> {
    const engines = hosts.map(({ name }) => new EngineClient(cluster.engines.of(name).socket));
    const addresses = hosts.map(({ address }) => `${address}:${PORT}`);
    const [first, ...others] = engines;
    const place = (at: number) => ({ ListenAddr: `0.0.0.0:${PORT}`, AdvertiseAddr: addresses[at] });
    await first!.json({
      method: "POST",
      path: "/swarm/init",
      body: { ...place(0), DataPathPort: DATA_PORT, Spec: {} },
    });
    type Swarm = { readonly JoinTokens: Readonly<Record<typeof role, string>> };
    const { JoinTokens: tokens } = await first!.json<Swarm>({ path: "/swarm" });
    for (const [at, engine] of others.entries()) {
      const body = { ...place(at + 1), RemoteAddrs: [addresses[0]], JoinToken: tokens[role] };
      await engine.json({ method: "POST", path: "/swarm/join", body });
    }
    return new SwarmPeer(engines, image);
  }

  /** Measures the time until all tasks of a new service run, and the time until they are removed from every engine. */
  async createAndRemove(count: number): Promise<{ readonly createdMs: number; readonly removedMs: number }> {
    const [manager] = this.#engines;
    const name = `peer${++this.#services}`;
    const spec = {
      Name: name,
      TaskTemplate: { ContainerSpec: { Image: this.#image } },
      Mode: { Replicated: { Replicas: count } },
    };
    const began = Date.now();
    await manager!.json({ method: "POST", path: "/services/create", body: spec });
    const filters = JSON.stringify({ service: [name] });
    const ranAt = await when(async () => {
      const tasks = await manager!.json<readonly SwarmTask[]>({ path: "/tasks", query: { filters } });
      return tasks.filter(({ Status: { State: state } }) => state === "running").length === count;
    });
    const endedAt = Date.now();
    await manager!.json({ method: "DELETE", path: `/services/${name}` });
    const label = JSON.stringify({ label: [`com.docker.swarm.service.name=${name}`] });
    const goneAt = await when(async () => {
      const query = { all: "1", filters: label };
      const lists = this.#engines.map((engine) => engine.json<readonly object[]>({ path: "/containers/json", query }));
      return (await Promise.all(lists)).every(({ length }) => length === 0);
    });
    return { createdMs: ranAt - began, removedMs: goneAt - endedAt };
  }

  async end(): Promise<void> {
    for (const engine of [...this.#engines].reverse()) {
      await engine.json({ method: "POST", path: "/swarm/leave", query: { force: "1" } });
      engine.close();
    }
  }
}

async function when(holds: () => Promise<boolean>): Promise<number> {
  const end = Date.now() + PATIENCE_MS;
  while (!(await holds())) {
    if (Date.now() > end) throw new Error(`Docker's Swarm: not within ${PATIENCE_MS / 1000} s`);
    await pause(LOOK_MS);
  }
  return Date.now();
}
