/** Times the life of a service through the Engine API, which tswarm and Docker Swarm both serve. */
import { until } from "../../scripts/fabric/poll.js";
import type { EngineClient } from "../../src/agent/engine/engine-client.js";

/** How many tasks an update replaces at a time. */
export const PARALLELISM = 10;
const PATIENCE_MS = 600_000;
/** Each look costs the engines and the manager some of the time that is measured. */
const WAIT = { intervalMs: 250, limitMs: PATIENCE_MS };

/** In seconds. */
export interface LifeTimes {
  /** From the request until all tasks run. */
  readonly create: number;
  /** From the request until all tasks of the new version run. */
  readonly update: number;
  /** From the request until no engine has a container of the service. */
  readonly remove: number;
}

interface Task {
  readonly Spec: { readonly ForceUpdate: number };
  readonly Status: { readonly State: string };
}

export class ServiceLife {
  #services = 0;

  private constructor(
    private readonly manager: EngineClient,
    private readonly engines: readonly EngineClient[],
    private readonly image: string,
    private readonly name: string,
  ) {}

  /** Creates the network. @param name of the network, and the beginning of the names of services */
  static async begin(
    manager: EngineClient,
    engines: readonly EngineClient[],
    image: string,
    name: string,
  ): Promise<ServiceLife> {
    // Addresses that were released are not used again at once.
    const body = { Name: name, Driver: "overlay", IPAM: { Config: [{ Subnet: "10.200.0.0/20" }] } };
    await manager.json({ method: "POST", path: "/networks/create", body });
    return new ServiceLife(manager, engines, image, name);
  }

  /** @param aroundUpdate runs the rolling update, to measure more than its time */
  async play(count: number, aroundUpdate = (update: () => Promise<void>) => update()): Promise<LifeTimes> {
    const { manager } = this;
    const name = `${this.name}${++this.#services}`;
    const path = `/services/${name}`;
    const spec = (ForceUpdate: number) => ({
      Name: name,
      TaskTemplate: { ContainerSpec: { Image: this.image }, Networks: [{ Target: this.name }], ForceUpdate },
      Mode: { Replicated: { Replicas: count } },
      UpdateConfig: { Parallelism: PARALLELISM },
    });
    const allRun = (version: number) => async () => {
      const filters = JSON.stringify({ service: [name], "desired-state": ["running"] });
      const tasks = await manager.json<readonly Task[]>({ path: "/tasks", query: { filters } });
      return (
        tasks.filter(({ Spec, Status }) => Spec.ForceUpdate === version && Status.State === "running").length === count
      );
    };
    const create = await seconds(async () => {
      await manager.json({ method: "POST", path: "/services/create", body: spec(0) });
      await until(`the tasks of ${name} run`, allRun(0), WAIT);
    });
    const { Version } = await manager.json<{ readonly Version: { readonly Index: number } }>({ path });
    const update = await seconds(() =>
      aroundUpdate(async () => {
        const query = { version: String(Version.Index) };
        await manager.json({ method: "POST", path: `${path}/update`, query, body: spec(1) });
        await until(`the new tasks of ${name} run`, allRun(1), WAIT);
      }),
    );
    const remove = await seconds(async () => {
      await manager.json({ method: "DELETE", path });
      const query = { limit: "1", filters: JSON.stringify({ label: [`com.docker.swarm.service.name=${name}`] }) };
      for (const engine of this.engines) {
        const isGone = async () =>
          (await engine.json<readonly object[]>({ path: "/containers/json", query })).length === 0;
        await until(`the containers of ${name} are gone`, isGone, WAIT);
      }
    });
    return { create, update, remove };
  }
}

/** Starts containers without a network directly on the engines, all at once and as many on each, and removes them. @returns seconds until all ran */
export async function startAlone(engines: readonly EngineClient[], image: string, count: number): Promise<number> {
  const request = { method: "POST", timeoutMs: PATIENCE_MS } as const;
  const body = { Image: image, HostConfig: { NetworkMode: "none" } };
  const made: { readonly engine: EngineClient; readonly path: string }[] = [];
  const start = async (engine: EngineClient) => {
    const { Id } = await engine.json<{ readonly Id: string }>({ ...request, path: "/containers/create", body });
    made.push({ engine, path: `/containers/${Id}` });
    await engine.json({ ...request, path: `/containers/${Id}/start` });
  };
  const took = await seconds(() =>
    Promise.all(Array.from({ length: count }, (_, at) => start(engines[at % engines.length]!))),
  );
  await Promise.all(
    made.map(({ engine, path }) => engine.json({ ...request, method: "DELETE", path, query: { force: "1" } })),
  );
  return took;
}

async function seconds(work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await work();
  return (performance.now() - beganMs) / 1000;
}
