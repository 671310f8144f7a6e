/** One client's copy of the story's services in a cluster, with those who try to get in. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { until } from "../../../scripts/fabric/poll.js";
import type { Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { openConnection } from "../../../src/client/open-connection.js";
import { keptReleases } from "../../../src/model/stacks/releases.js";
import { isUpdating } from "../../../src/model/updates/last-converged.js";
import { containerOf } from "../../../src/model/workload.js";
import type { Connection } from "../../../src/operations/connection.js";
import { listReleases } from "../../../src/operations/history/releases.js";
import { getIngress } from "../../../src/operations/ingress/status.js";
import { listServices, listTasks, serviceName } from "../../../src/operations/objects.js";
import { type Command, runInFolder } from "../story-parts.js";
import { CLIENTS, composeText } from "./clients.js";
import {
  FIRST_RESTRICTIONS,
  mayPass,
  type Restrictions,
  SERVICES,
  type ServiceName,
  VISITORS,
  type Wish,
} from "./services.js";
import { type Action, HOSTS } from "./story.js";
import { type Attempt, attemptText, passes, type Way, waysOf, wayText } from "./ways.js";

interface Seen {
  readonly service: Service;
  readonly running: readonly Task[];
  readonly ways: readonly Way[];
}

/** Four sites poll side by side. */
const POLL_INTERVAL_MS = 1000;
const UNCONFIRMED = /the new restrictions of \S+ are stored, but/;
const PORT_COUNT = 4;
const REQUEST_COUNT = 3;

function wishAfter(action: Action, wish: Wish): Wish {
  const next = { ...wish, revision: wish.revision + 1, isBroken: false };
  const without = (place: string) => wish.clients.filter((one) => one !== place);
  const wishes: Partial<Record<Action, Wish>> = {
    update: { ...next, version: wish.version + 1 },
    "narrow the lists": { ...next, clients: without("partner") },
    "narrow the lists in a broken release": { ...next, clients: without("contractor"), isBroken: true },
    "add a login": { ...next, hasLogin: true },
    "list clients by hand": { ...wish, isToolListed: true },
    scale: { ...wish, replicas: 2, isBroken: false },
  };
  return wishes[action] ?? { ...wish, isBroken: false };
}

export class Site {
  /** The attempts that have passed and must not have. */
  readonly breaches = new Set<string>();
  /** The number of attempts that must not pass. */
  attempts = 0;
  readonly #cluster: Cluster;
  readonly #folder: string;
  /** All that the cluster has ever listed, so that they are also tried while their service is away or comes back. */
  readonly #ways = new Map<string, Way>();
  #wish: Wish;
  /** What must hold. A new restriction counts from status 0 on; without that, from when it is first seen to hold everywhere. */
  #rules: Restrictions = FIRST_RESTRICTIONS;
  #isListOnlyByHand = false;
  #isUp = false;

  constructor(cluster: Cluster, stack: string, firstPort: number) {
    this.#cluster = cluster;
    this.#folder = join(cluster.directory, "projects", stack);
    this.#wish = { ...FIRST_RESTRICTIONS, stack, firstPort, version: 1, revision: 1, replicas: 1, isBroken: false };
    mkdirSync(this.#folder, { recursive: true });
  }

  /** Runs the client's commands. @throws Error when one fails, except for a broken release */
  async act(action: Action): Promise<void> {
    const wish = wishAfter(action, this.#wish);
    this.#wish = wish;
    // The user of `up` writes the list into the file only before `down`, which ends it. The other users do so at once.
    if (action === "list clients by hand") this.#isListOnlyByHand = wish.stack === "project";
    if (action === "remove") this.#isListOnlyByHand = false;
    writeFileSync(join(this.#folder, "compose.yaml"), composeText(wish, this.#isListOnlyByHand));
    const commands = CLIENTS[wish.stack]![action](wish, action.includes("oldest") ? await this.#oldestRelease() : 0);
    const outcomes = await Promise.allSettled(commands.map((command) => this.#run(command)));
    const failure = outcomes.find((outcome) => outcome.status === "rejected");
    if (failure && !wish.isBroken) throw failure.reason;
    if (!failure && wish.isBroken && wish.stack !== "docker")
      throw new Error(`the broken release of ${wish.stack} has passed`);
    this.#isUp = action !== "stop" && action !== "remove";
    const isConfirmed = outcomes.every((outcome) => outcome.status === "fulfilled" && outcome.value);
    if (wish.isBroken || !isConfirmed) await this.#untilClosed(wish);
    this.#rules = wish;
  }

  /** Waits until the services run, and everybody who may call them gets an answer on each node. */
  async untilServed(hasProxy: boolean, nodes: readonly string[]): Promise<void> {
    if (!this.#isUp) return;
    await this.#until(`${this.#wish.stack} serves its clients`, async () => {
      const seen = await this.#look();
      const ways = seen.flatMap((one) => one.ways);
      if (seen.length < SERVICES.length || !seen.every(isSettled)) return ["its services are not running yet"];
      if (ways.length < PORT_COUNT + (hasProxy ? REQUEST_COUNT : 0))
        return [`the cluster lists only ${ways.map(wayText).join(", ")}`];
      const allowed = this.#attemptsAt(ways, this.#rules, true).filter(
        ({ way, node }) =>
          nodes.includes(node) && (way.nodeId ?? this.#cluster.nodeId(node)) === this.#cluster.nodeId(node),
      );
      return (await this.#ending(allowed, false)).map((text) => `no answer for ${text}`);
    });
  }

  /** Lets everybody try each way that is forbidden to them, on each node. */
  async tryForbidden(step: string): Promise<void> {
    // The manager is away in some steps.
    await this.#look().catch(() => {});
    const forbidden = this.#attemptsAt([...this.#ways.values()], this.#rules, false);
    this.attempts += forbidden.length;
    for (const text of await this.#ending(forbidden, true)) this.breaches.add(`${step}: ${text}`);
  }

  /** @returns whether the nodes have confirmed the change in time, which those of a busy machine may not */
  async #run(command: Command): Promise<boolean> {
    try {
      await runInFolder(this.#cluster, this.#folder, command);
      return true;
    } catch (error) {
      if (!UNCONFIRMED.test(String(error))) throw error;
      console.log(`not confirmed in time: ${command.slice(0, 3).join(" ")}`);
      // docker has then left out the remaining services.
      if (command[0] === "docker" && command[1] === "stack") await this.#run(command);
      return false;
    }
  }

  #untilClosed(rules: Restrictions): Promise<void> {
    return this.#until(`the restrictions of ${this.#wish.stack} hold`, async () => {
      const seen = await this.#look();
      if (!seen.every(isSettled)) return ["its services are still changing"];
      const known = new Set(this.#attemptsAt([...this.#ways.values()], this.#rules, false).map(attemptText));
      const added = this.#attemptsAt([...this.#ways.values()], rules, false).filter(
        (one) => !known.has(attemptText(one)),
      );
      return (await this.#ending(added, true)).map((text) => `an answer for ${text}`);
    });
  }

  #attemptsAt(ways: readonly Way[], rules: Restrictions, areAllowed: boolean): readonly Attempt[] {
    return ways.flatMap((way) => {
      const service = way.service.slice(this.#wish.stack.length + 1) as ServiceName;
      return VISITORS.filter((visitor) => mayPass(rules, visitor, service, way.path) === areAllowed).flatMap(
        (visitor) => HOSTS.flatMap((node) => ([4, 6] as const).map((family) => ({ way, visitor, node, family }))),
      );
    });
  }

  /** Makes attempts side by side, and names those that pass, or those that do not. */
  async #ending(attempts: readonly Attempt[], hasPassed: boolean): Promise<readonly string[]> {
    const results = await Promise.all(attempts.map((attempt) => passes(this.#cluster, attempt)));
    return attempts.filter((_, at) => results[at] === hasPassed).map(attemptText);
  }

  async #look(): Promise<readonly Seen[]> {
    const [services, tasks, ingress] = await this.#ask((connection) =>
      Promise.all([listServices(connection), listTasks(connection), getIngress(connection)]),
    );
    const own = services.filter((service) => serviceName(service).startsWith(`${this.#wish.stack}_`));
    return own.map((service) => {
      const running = tasks.filter(
        ({ serviceId, status, desiredState }) =>
          serviceId === service.id && status?.state === TaskState.RUNNING && desiredState === TaskState.RUNNING,
      );
      const ways = waysOf(service, running, ingress);
      for (const way of ways) this.#ways.set(wayText(way), way);
      return { service, running, ways };
    });
  }

  /** Returns 0 for a client without releases. */
  async #oldestRelease(): Promise<number> {
    const { releases } = await this.#ask((connection) => listReleases(connection, this.#wish.stack));
    return keptReleases(releases)[0]?.number ?? 0;
  }

  async #ask<Answer>(question: (connection: Connection) => Promise<Answer>): Promise<Answer> {
    const connection = openConnection({ kind: "unix", path: this.#cluster.socket }, { timeoutMs: 10_000 });
    try {
      return await question(connection);
    } finally {
      connection.close();
    }
  }

  /** @param obstacles says what is still wrong */
  #until(what: string, obstacles: () => Promise<readonly string[]>): Promise<void> {
    let last: readonly string[] = [];
    const holds = async (): Promise<boolean> => {
      last = await obstacles().catch((error: Error) => [error.message]);
      return last.length === 0;
    };
    const explain = async () => [...last, (await this.#cluster.outcomeMeanwhile(["why"])).stdout].join("\n");
    return until(what, holds, { ...this.#cluster.polling, intervalMs: POLL_INTERVAL_MS, explain });
  }
}

/** Whether a service has all its replicas, in a version that is not broken. */
function isSettled({ service, running }: Seen): boolean {
  const { task, mode } = service.spec!;
  const { env } = containerOf(task)!;
  const current = running.filter(({ spec }) => isDeepStrictEqual(containerOf(spec)?.env, env));
  const replicas = mode?.$case === "replicated" ? mode.value.replicas : undefined;
  return !isUpdating(service) && !env.includes("BROKEN=yes") && current.length === replicas;
}
