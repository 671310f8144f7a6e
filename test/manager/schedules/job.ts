/** One scheduled job in a whole manager, with agents that speak the real protocol. The tests move the clock, and decide how each task ends. */
import type { ExecutionContext } from "ava";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { LocalManagerService } from "../../../src/api/generated/tswarm/v1/manager.js";
import {
  type JobRun,
  JobRun_State as RunState,
  type ScheduleStatus,
  SchedulesService,
} from "../../../src/api/generated/tswarm/v1/schedules.js";
import { keptEvents } from "../../../src/manager/features/monitoring/history/kept-events.js";
import { runsOf } from "../../../src/manager/features/tasks/schedules/schedule-status.js";
import { type PartialServiceSpec, TestCluster } from "../test-cluster.js";

export type Labels = Readonly<Record<string, string>>;

export const EVERY_10S: Labels = { "tswarm.schedule": "*/10 * * * * *" };
export const NO_RESTART = { restart: { condition: 0 } } as const;

export function jobSpec(labels: Labels, more: PartialServiceSpec = {}): ServiceSpec {
  return ServiceSpec.fromPartial({
    annotations: { name: "report", labels },
    mode: { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1 } },
    ...more,
    task: { runtime: { $case: "container", value: { image: "report" } }, ...more.task },
  });
}

export class Job {
  constructor(
    readonly cluster: TestCluster,
    readonly id: string,
  ) {}

  static async create(t: ExecutionContext, spec: ServiceSpec, nodes = 1): Promise<Job> {
    const cluster = await TestCluster.start(t, nodes);
    return new Job(cluster, (await cluster.createService(spec)).id);
  }

  get tasks(): readonly Task[] {
    return this.cluster.tasks(this.id);
  }

  get running(): readonly Task[] {
    return this.tasks.filter(({ status }) => status?.state === TaskState.RUNNING);
  }

  /** The oldest first. */
  get runs(): readonly JobRun[] {
    return this.cluster.manager.store.view((read) => runsOf(read, this.id)).toReversed();
  }

  get states(): string {
    return this.runs.map(({ state, count }) => RunState[state] + (count > 1 ? `×${count}` : "")).join(" ");
  }

  get events(): readonly string[] {
    const events = this.cluster.manager.store.view((read) => keptEvents(read, { serviceId: this.id }));
    return events.filter(({ type }) => type === "service").map(({ message }) => message);
  }

  async status(): Promise<ScheduleStatus | undefined> {
    return (await this.cluster.call(SchedulesService.listSchedules, { serviceIds: [this.id] })).schedules[0];
  }

  async metric(name: string): Promise<number> {
    const { text } = await this.cluster.call(LocalManagerService.metrics, {});
    return Number(new RegExp(`^${name}\\{service="report"\\} (\\S+)$`, "m").exec(text)?.[1]);
  }

  runNow(): Promise<JobRun> {
    return this.cluster.call(SchedulesService.startRun, { serviceId: this.id });
  }

  async update(spec: ServiceSpec): Promise<void> {
    await this.cluster.updateService(this.id, () => spec);
    await this.settle();
  }

  /** Waits until the leader's loops, which wake each other, have nothing to do. */
  async settle(): Promise<void> {
    for (let version = -1; version !== this.cluster.manager.store.version;) {
      version = this.cluster.manager.store.version;
      await new Promise((resolve) => setImmediate(resolve));
      await this.cluster.manager.idle();
    }
  }

  async pass(seconds: number, agents = this.cluster.agents): Promise<void> {
    await this.settle();
    await this.cluster.pass(seconds * 1000, agents);
    await this.settle();
  }

  untilRunning(count = 1): Promise<void> {
    return this.cluster.until(`${count} tasks run`, () => this.running.length === count);
  }

  /** Ends a task, by default the one that runs. */
  async end(state: TaskState, task?: Task): Promise<void> {
    if (!task) await this.untilRunning();
    const { id, nodeId } = task ?? this.running[0]!;
    await this.cluster.agents
      .find((one) => one.nodeId === nodeId)!
      .report(id, state, state === TaskState.FAILED ? "exit status 3" : "");
    await this.cluster.until("the task has ended", () => !this.running.some((one) => one.id === id));
    await this.settle();
  }
}
