/** What the tests of images do as users: they run docker and tsctl, call the Engine API, and look at what the engines really run. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import type { ExecutionContext } from "ava";
import { askEngine } from "../../scripts/fabric/engine-api.js";
import type { RegistryCluster } from "../../scripts/fabric/registry-cluster.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { running } from "../cluster/with-cluster.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";

export interface ApiSpec {
  Name: string;
  Labels?: Record<string, string>;
  TaskTemplate: { ContainerSpec: { Image: string; Labels?: Record<string, string> }; ForceUpdate?: number };
  Mode?: { Replicated: { Replicas: number } };
  UpdateConfig?: { Parallelism: number; Monitor: number };
  RollbackConfig?: { Parallelism: number; Monitor: number };
}

interface ApiAnswer {
  readonly status: number;
  readonly Warnings?: readonly string[] | null;
  readonly message?: string;
}

/** Updates replace all tasks at once and are hardly monitored, and restarts do not wait. */
export const QUICK =
  "--update-parallelism 0 --update-monitor 1ms --rollback-parallelism 0 --rollback-monitor 1ms --restart-delay 1ms";

export class ImageUser {
  readonly docker: DockerCliUser;

  constructor(
    private readonly t: ExecutionContext,
    private readonly bed: RegistryCluster,
  ) {
    this.docker = new DockerCliUser(t, bed.dockerEnvironment());
    t.teardown(async () => {
      await bed.registry.serve();
      const ids = bed.cluster.control(["service", "ls", "-q"]).split("\n").filter(Boolean);
      if (ids.length > 0) bed.cluster.control(["service", "rm", ...ids]);
    });
  }

  /** Runs a command of tsctl that has to succeed. @returns all that it prints */
  tsctl(command: string): string {
    const { status, stdout, stderr } = this.bed.cluster.outcome(command.split(" "));
    this.t.is(status, 0, `tsctl ${command}: ${stderr}`);
    return stdout + stderr;
  }

  /** Writes a Compose file. @returns its path */
  composeFile(services: Readonly<Record<string, object>>): string {
    const path = join(this.bed.cluster.directory, "compose.yaml");
    writeFileSync(path, JSON.stringify({ version: "3.8", services }));
    return path;
  }

  create(spec: ApiSpec): Promise<ApiAnswer> {
    return this.#ask("POST", "/services/create", spec);
  }

  /** Reads a service, changes its specification and sends it back, as clients of the API do. */
  async update(name: string, change: (spec: ApiSpec) => void): Promise<ApiAnswer> {
    for (;;) {
      const { Spec, Version } = await this.#ask<{ Spec: ApiSpec; Version: { Index: number } }>(
        "GET",
        `/services/${name}`,
      );
      change(Spec);
      const answer = await this.#ask<ApiAnswer>("POST", `/services/${name}/update?version=${Version.Index}`, Spec);
      if (!answer.message?.includes("out of sequence")) return answer;
    }
  }

  force(name: string, image?: string): Promise<ApiAnswer> {
    return this.update(name, ({ TaskTemplate }) => {
      TaskTemplate.ForceUpdate = (TaskTemplate.ForceUpdate ?? 0) + 1;
      if (image !== undefined) TaskTemplate.ContainerSpec.Image = image;
    });
  }

  /** Waits until the service's containers are those of its up-to-date tasks, and checks which versions they print. @returns the tasks' ids */
  async expect(service: string, ...versions: readonly string[]): Promise<readonly string[]> {
    let found: readonly Container[] = [];
    await this.bed.cluster.until(`${service} has converged`, async () => {
      const filters = JSON.stringify({ service: [service], "_up-to-date": ["true"], "desired-state": ["running"] });
      const path = `/tasks?filters=${encodeURIComponent(filters)}`;
      const current = ((await json(await this.#send("GET", path))) as readonly { ID: string }[]).map(({ ID }) => ID);
      const up = running(this.bed.cluster, service).filter(({ id }) => current.includes(id));
      found = await this.#containers(service);
      const isUp = ({ task, version }: Container) => version !== "" && up.some(({ id }) => id === task);
      return found.length === versions.length && found.every(isUp);
    });
    this.t.deepEqual(found.map(({ version }) => version).sort(), versions);
    return found.map(({ task }) => task).sort();
  }

  /** Kills all containers of a service. */
  async crash(service: string): Promise<void> {
    for (const { socket, id } of await this.#containers(service))
      await askEngine(socket, "POST", `/containers/${id}/kill`);
  }

  async #containers(service: string): Promise<readonly Container[]> {
    const { cluster } = this.bed;
    const filters = encodeURIComponent(JSON.stringify({ label: [`com.docker.swarm.service.name=${service}`] }));
    const found: Container[] = [];
    for (const { socket } of cluster.hosts.map(({ name }) => cluster.engines.of(name))) {
      const listed = JSON.parse(await askEngine(socket, "GET", `/containers/json?filters=${filters}`)) as Listed[];
      for (const { Id: id, Labels } of listed) {
        // A container that is being removed has no log.
        const log = await askEngine(socket, "GET", `/containers/${id}/logs?stdout=1`).catch(() => "");
        found.push({ socket, id, task: Labels["com.docker.swarm.task.id"]!, version: /v\d+/.exec(log)?.[0] ?? "" });
      }
    }
    return found;
  }

  async #ask<Answer>(method: string, path: string, body?: object): Promise<Answer & { readonly status: number }> {
    const answer = await this.#send(method, path, body);
    return { ...((await json(answer)) as Answer), status: answer.statusCode! };
  }

  async #send(method: string, path: string, body?: object): Promise<IncomingMessage> {
    const socketPath = localSockets(this.bed.cluster.socket).docker;
    const headers = { "content-type": "application/json" };
    const call = request({ socketPath, method, path, headers, agent: false }).end(body && JSON.stringify(body));
    return (await once(call, "response"))[0] as IncomingMessage;
  }
}

interface Listed {
  readonly Id: string;
  readonly Labels: Readonly<Record<string, string>>;
}

interface Container {
  readonly socket: string;
  readonly id: string;
  readonly task: string;
  readonly version: string;
}

/** Returns what a client of the API sends for a service whose updates and restarts are quick. */
export function apiSpec(Name: string, Image: string, Replicas = 1): ApiSpec {
  const quick = { Parallelism: 0, Monitor: 1e6 };
  const TaskTemplate = { ContainerSpec: { Image }, RestartPolicy: { Condition: "any", Delay: 1e6 } };
  return { Name, TaskTemplate, Mode: { Replicated: { Replicas } }, UpdateConfig: quick, RollbackConfig: quick };
}

/** The same for a Compose file. */
export const QUICK_DEPLOY = { update_config: { parallelism: 0, monitor: "1ms" }, restart_policy: { delay: "1ms" } };
