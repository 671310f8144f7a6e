/** What a node remembers of its tasks' networks across restarts, and publishes to the other nodes as rows. */
import { EndpointState, type RowUpdate } from "../../api/generated/tswarm/v1/link.js";
import type { Log } from "../../log/log.js";
import type { EndpointDirectory } from "../cluster-view.js";
import { TaskError } from "../runtime/contract.js";
import type { DataPlaneClient } from "./data-plane/data-plane-client.js";
import type { DataPlaneChange, DataPlaneProblem } from "./data-plane/data-plane-protocol.js";
import { problemLine } from "./data-plane/problem-line.js";
import { JoinedNetworks } from "./joined-networks.js";
import type { LocalTask } from "./local-task.js";
import { NetworkCheckpoint } from "./network-checkpoint.js";
import type { LocalNetworkState, StoredTask } from "./network-state-file.js";
import type { RowOwner } from "./rows/endpoint-rows.js";
import { PortReports } from "./rows/port-reports.js";
import { RowPublisher } from "./rows/row-publisher.js";
import type { SandboxSockets } from "./task-readiness.js";

export interface TaskRecordsOptions extends Pick<SandboxSockets, "servedPorts"> {
  readonly owner: RowOwner;
  readonly stateDir: string;
  readonly dataPlane: DataPlaneClient;
  readonly directory: EndpointDirectory;
  /** Returns the wall-clock time in milliseconds since 1970. */
  readonly now: () => number;
  readonly log: Log;
}

export class TaskRecords {
  /** By task id. */
  readonly stored = new Map<string, StoredTask>();
  readonly rows: RowPublisher;
  readonly networks: JoinedNetworks;
  readonly checkpoint: NetworkCheckpoint;
  readonly #options: TaskRecordsOptions;
  readonly #portReports: PortReports | undefined;

  constructor(options: TaskRecordsOptions) {
    const { directory, owner, now, stateDir, log } = options;
    this.#options = options;
    this.rows = new RowPublisher(directory, owner, now);
    this.networks = new JoinedNetworks({ directory, rows: this.rows, change: (change) => this.change(change) });
    this.checkpoint = new NetworkCheckpoint(stateDir, () => this.#local, directory, log);
    this.#portReports = options.servedPorts && new PortReports(options.servedPorts);
  }

  get tasks(): readonly LocalTask[] {
    return [...this.stored.values()].map(({ task }) => task);
  }

  /** Gives the data plane and the other nodes what an earlier run has recorded. */
  restore(): void {
    const local = this.checkpoint.restore();
    this.rows.continueAfter(local.revision ?? 0);
    this.rows.rotation.restore(local.standings);
    this.networks.learn(local.networks);
    if (local.ingress) this.networks.useIngress(local.ingress);
    for (const stored of local.tasks) {
      const { task, state } = stored;
      this.stored.set(task.id, stored);
      this.change({ kind: "task", task });
      if (state !== undefined) void this.rows.publishTask(task, state, 0);
    }
    this.subscribe();
  }

  subscribe(): void {
    this.networks.subscribe(this.tasks);
  }

  withdraw(taskId: string): void {
    const attached = this.stored.get(taskId);
    if (!attached || attached.state === undefined) return;
    this.stored.set(taskId, { task: attached.task });
    this.rows.withdrawTask(attached.task);
    void this.checkpoint.record();
  }

  /** Publishes a task's state. @returns whether the other nodes have applied it before the deadline */
  async publish(taskId: string, state: EndpointState, deadlineMs: number): Promise<boolean> {
    const attached = this.stored.get(taskId);
    if (!attached) throw new TaskError(`task ${taskId} has no sandbox`, false);
    this.stored.set(taskId, { task: attached.task, state });
    const [isConfirmed] = await Promise.all([
      this.rows.confirmTask(attached.task, state, deadlineMs),
      this.checkpoint.write(),
    ]);
    return isConfirmed;
  }

  publishAgain(taskId: string): void {
    const stored = this.stored.get(taskId);
    if (stored?.state !== undefined) void this.rows.publishTask(stored.task, stored.state, 0);
    void this.checkpoint.record();
  }

  taskIn(taskId: string, state: EndpointState): LocalTask | undefined {
    const stored = this.stored.get(taskId);
    return stored?.state === state ? stored.task : undefined;
  }

  reportPorts(update: RowUpdate): void {
    try {
      for (const task of this.#portReports?.due(update, this.stored.values(), performance.now()) ?? []) {
        this.stored.set(task.id, { task, state: EndpointState.ENDPOINT_ACTIVE });
        this.publishAgain(task.id);
      }
    } catch (error) {
      // Somebody may have removed a sandbox, which the data plane repairs.
      this.#options.log(`cannot read the listening ports of a task: ${(error as Error).message}`, "warning");
    }
  }

  /** Tells the nodes of encrypted networks that the kernel receives with another key now. */
  announceKey(lamportTime: number): void {
    this.rows.networkKey = lamportTime;
    const isEncrypted = ({ networkId }: { readonly networkId: string }) =>
      this.networks.all.get(networkId)?.encryption === "ipsec";
    for (const { task, state } of this.stored.values()) {
      const attachments = task.attachments.filter(isEncrypted);
      if (state !== undefined) void this.rows.publishTask({ ...task, attachments }, state, 0);
    }
    const { ingress } = this.networks;
    if (ingress && isEncrypted(ingress)) this.rows.publishIngress(ingress);
    void this.checkpoint.record();
  }

  /** Sends a change to the data plane. Nobody has to wait for the result, which never rejects. */
  change(
    change: DataPlaneChange,
    then: (problems: readonly DataPlaneProblem[]) => void = (problems) => this.report(problems),
  ): Promise<void> {
    return this.#options.dataPlane
      .change(change)
      .then(then, (error: unknown) =>
        this.#options.log(`data plane: ${error instanceof Error ? error.message : error}`, "warning"),
      );
  }

  report(problems: readonly DataPlaneProblem[]): void {
    for (const problem of problems) {
      this.#options.log(problemLine(problem, this.stored.get(problem.place)?.task.name), "warning");
    }
  }

  get #local(): LocalNetworkState {
    const { all, ingress } = this.networks;
    const { revision, rotation } = this.rows;
    const tasks = [...this.stored.values()];
    return { tasks, networks: [...all.values()], ...(ingress ? { ingress } : {}), revision, standings: rotation.saved };
  }
}
