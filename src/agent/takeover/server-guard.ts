/** Keeps `docker compose up` from starting a service beside its task, and reports second servers on the tasks' data. */
import { mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { HealthReport, SecondServer } from "../../api/generated/tswarm/v1/node_reports.js";
import { attempt } from "../../async/attempt.js";
import type { Log } from "../../log/log.js";
import { replaceFileSync } from "../../security/at-rest/replace-file.js";
import { allowStart, blockStart } from "../engine/compose-containers.js";
import type { EngineClient } from "../engine/engine-client.js";
import { type NodeVolumes, TASK_VOLUMES } from "../volumes/node-volumes.js";
import { type ComposeContainer, deployedServices, planPlaceholders } from "./placeholder-plan.js";
import { createPlaceholder, listComposeContainers, removePlaceholder } from "./placeholders.js";
import { guardedData, secondServers } from "./second-servers.js";

export interface ServerGuardOptions {
  readonly client: EngineClient;
  readonly volumes: NodeVolumes;
  readonly nodeId: string;
  readonly stateDir: string;
  tasks(): readonly Task[];
  readonly log: Log;
}

/** Events say when to ask the engine. The slow look covers those that were lost. */
const LOOK_MS = 30_000;
const RETRY_MS = 3000;
/**
 * No event tells of an ended task that is removed, so the tasks are compared this often while there are placeholders.
 */
const COMPARE_MS = 250;
/** Joins the changes of many tasks into one comparison. */
const SETTLE_MS = 20;
/** A second server is reported for this long after its end, so that a notification tells of a short one too. */
const REMEMBERED_MS = 60_000;

export class ServerGuard {
  readonly #options: ServerGuardOptions;
  /** Lists the services that Compose has run here, since `docker compose down` leaves no trace of them. */
  readonly #file: string;
  #known: ReadonlySet<string>;
  #found: readonly (SecondServer & { readonly seenMs: number })[] = [];
  #hasPlaceholders = false;
  /** What the last look has depended on. */
  #subjects = "";
  #lookAtMs = 0;
  #problem: string | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isDue = false;
  #round: Promise<void> | undefined;
  #isStarted = false;

  constructor(options: ServerGuardOptions) {
    this.#options = options;
    this.#file = join(options.stateDir, TASK_VOLUMES, "compose-services");
    this.#known = new Set(attempt(() => readFileSync(this.#file, "utf8").split("\n").filter(Boolean)));
  }

  start(): void {
    this.#isStarted = true;
    this.onTasks();
  }

  /** The placeholders stay, as the tasks do. */
  stop(): void {
    this.#isStarted = false;
    clearTimeout(this.#timer);
  }

  onTasks(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    if (!this.#round) this.#schedule(SETTLE_MS);
  }

  /** Called when a container that is no task has started, ended or was removed. */
  onContainer(): void {
    this.#lookAtMs = 0;
    this.#isDue = true;
    if (!this.#round) this.#schedule(0);
  }

  report(): Partial<HealthReport> {
    const servers = this.#remembered().map(({ seenMs: _, ...server }) => server);
    return servers.length > 0 ? { secondServers: { servers } } : {};
  }

  #remembered() {
    return this.#found.filter(({ hasEnded, seenMs }) => !hasEnded || performance.now() - seenMs < REMEMBERED_MS);
  }

  #schedule(delayMs: number): void {
    clearTimeout(this.#timer);
    if (!this.#isStarted) return;
    this.#timer = setTimeout(() => {
      this.#isDue = false;
      this.#round = this.#lookIfDue().finally(() => {
        this.#round = undefined;
        const pauseMs = this.#hasPlaceholders ? COMPARE_MS : this.#lookAtMs - performance.now();
        this.#schedule(this.#isDue ? 0 : Math.max(SETTLE_MS, pauseMs));
      });
    }, delayMs).unref();
  }

  async #lookIfDue(): Promise<void> {
    try {
      const tasks = this.#options.tasks();
      const deployed = deployedServices(tasks);
      const servers = guardedData(tasks, []).map(({ task }) => task.id);
      const subjects = JSON.stringify([deployed, servers]);
      if (subjects === this.#subjects && performance.now() < this.#lookAtMs) return;
      this.#subjects = subjects;
      this.#lookAtMs = performance.now() + LOOK_MS;
      const { client, nodeId } = this.#options;
      const ofCompose = deployed.length + this.#known.size > 0 ? await listComposeContainers(client, nodeId) : [];
      // Neither of the two may fail because of the other.
      const outcomes = await Promise.allSettled([this.#place(tasks, ofCompose), this.#find(tasks, ofCompose)]);
      for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
      this.#problem = undefined;
    } catch (error) {
      const { message } = error as Error;
      if (message !== this.#problem) this.#options.log(`containers beside tasks: ${message}`, "notice");
      this.#problem = message;
      this.#lookAtMs = performance.now() + RETRY_MS;
    }
  }

  async #place(tasks: readonly Task[], ofCompose: readonly ComposeContainer[]): Promise<void> {
    const { client, nodeId } = this.#options;
    const { create, remove, block, allow, known } = planPlaceholders(deployedServices(tasks), ofCompose, this.#known);
    if (known.size > this.#known.size) {
      mkdirSync(dirname(this.#file), { recursive: true, mode: 0o700 });
      replaceFileSync(this.#file, [...known].join("\n"));
      this.#known = known;
    }
    this.#hasPlaceholders = create.length > 0 || ofCompose.some(({ isPlaceholder }) => isPlaceholder);
    // An old container on which the engine fails must not leave the names free.
    const changes = Promise.allSettled([
      ...block.map(({ id }) => blockStart(client, id)),
      ...allow.map(({ id }) => allowStart(client, id)),
    ]);
    for (const one of create) await createPlaceholder(client, nodeId, one);
    await Promise.all(remove.map((one) => removePlaceholder(client, one)));
    for (const change of await changes) if (change.status === "rejected") throw change.reason;
  }

  async #find(tasks: readonly Task[], ofCompose: readonly ComposeContainer[]): Promise<void> {
    const guarded = guardedData(tasks, ofCompose);
    const volumes = guarded.flatMap(({ volume }) => volume.names);
    const running = secondServers(guarded, await this.#options.volumes.standaloneUsers({ volumes, ports: [] }));
    const seenMs = performance.now();
    const ended = this.#remembered()
      .filter((one) => !running.some(({ serviceId }) => serviceId === one.serviceId))
      .map((one) => (one.hasEnded ? one : { ...one, hasEnded: true, seenMs }));
    this.#found = [...running.map((one) => ({ ...one, seenMs })), ...ended];
  }
}
