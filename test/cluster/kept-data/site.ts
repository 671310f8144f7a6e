/** One client's copy of the story's services in a cluster, with the rows that they have acknowledged. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { runningTasks } from "../../../scripts/fabric/control-client.js";
import { until } from "../../../scripts/fabric/poll.js";
import { runInFolder } from "../story-parts.js";
import { CLIENTS, type Client, composeText, type Wish } from "./clients.js";
import { STORY_SERVICES } from "./services.js";
import { SERVICES, type ServiceName } from "./story.js";

export interface StoryTask {
  readonly id: string;
  readonly service: ServiceName;
  readonly node: string;
}

/** Four sites poll side by side. */
const POLL_INTERVAL_MS = 1000;

export class Site {
  /** Says which task has lacked which rows. */
  readonly losses: string[] = [];
  readonly #cluster: Cluster;
  readonly #folder: string;
  readonly #acknowledged = new Map<ServiceName, Set<string>>(SERVICES.map((name) => [name, new Set()]));
  #wish: Wish;
  #rows = 0;

  constructor(cluster: Cluster, stack: string) {
    this.#cluster = cluster;
    this.#folder = join(cluster.directory, "projects", stack);
    this.#wish = { stack, version: 1, replicas: undefined };
    mkdirSync(this.#folder, { recursive: true });
  }

  /** Runs the client's commands, and waits until what they have asked for runs. @throws Error when one fails */
  async change(action: keyof Client, replicas: number | undefined = this.#wish.replicas): Promise<void> {
    const { stack, version } = this.#wish;
    this.#wish = { stack, replicas, version: version + (action === "update" ? 1 : 0) };
    writeFileSync(join(this.#folder, "compose.yaml"), composeText(this.#wish));
    const before = action === "update" || action === "recreate" ? await this.runningTasks() : [];
    await Promise.all(
      CLIENTS[stack]![action](this.#wish).map((command) => runInFolder(this.#cluster, this.#folder, command)),
    );
    await this.untilRunning(before);
  }

  /** @param ended the tasks that must have been replaced */
  async untilRunning(ended: readonly StoryTask[] = []): Promise<void> {
    await this.#until(`all replicas of ${this.#wish.stack} run`, async () => {
      const tasks = await this.runningTasks();
      const isOld = tasks.some(({ id }) => ended.some((task) => task.id === id));
      return !isOld && tasks.length === SERVICES.length - 1 + (this.#wish.replicas ?? 1);
    });
  }

  async runningTasks(): Promise<readonly StoryTask[]> {
    const { hosts, socket } = this.#cluster;
    const names = new Map(hosts.map(({ name }) => [this.#cluster.nodeId(name), name]));
    return (await runningTasks(socket)).flatMap(({ id, nodeId, serviceName }) => {
      const service = SERVICES.find((name) => serviceName === `${this.#wish.stack}_${name}`);
      return service ? { id, service, node: names.get(nodeId)! } : [];
    });
  }

  /** Has each running task store a row, and notes the acknowledged rows that it lacks. */
  async writeAndRead(after: string): Promise<void> {
    for (const { id, service, node } of await this.runningTasks()) {
      const acknowledged = this.#acknowledged.get(service)!;
      const rows = await this.#addRow(id, service);
      const lacking = acknowledged.difference(rows);
      if (lacking.size > 0)
        this.losses.push(`after ${after}, ${this.#wish.stack}_${service} on ${node} lacks ${[...lacking].join(" ")}`);
      for (const row of rows) acknowledged.add(row);
    }
  }

  /** A server that has just started does not answer yet. @returns all rows that the task has */
  async #addRow(taskId: string, service: ServiceName): Promise<ReadonlySet<string>> {
    let text = "";
    await this.#until(`${this.#wish.stack}_${service} stores a row`, async () => {
      const command = STORY_SERVICES[service].addRow(`row${++this.#rows}`);
      const { status, stdout } = await this.#cluster.outcomeMeanwhile(["exec", taskId, ...command]);
      text = stdout;
      return status === 0;
    });
    return new Set(text.trim().split("\n"));
  }

  #until(what: string, holds: () => Promise<boolean>): Promise<void> {
    const explain = async () => (await this.#cluster.outcomeMeanwhile(["why"])).stdout;
    return until(what, holds, { ...this.#cluster.polling, intervalMs: POLL_INTERVAL_MS, explain });
  }
}
