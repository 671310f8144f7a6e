/** Helpers for table-driven orchestrator tests: services, tasks and nodes go in as rows, actions come out as lines. Times are in seconds. */
import { Node, Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  NodeSpec_Availability as Availability,
  TaskSpec,
} from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeStatus_State as NodeState,
  PortConfig_PublishMode as PublishMode,
  TaskState,
  type UpdateStatus,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../../src/async/get-or-add.js";
import type { Action, ActionGroup } from "../../../src/manager/orchestrator/action.js";
import { type Pass, ServiceReconciler } from "../../../src/manager/orchestrator/service-reconciler.js";
import { ServiceRules } from "../../../src/manager/orchestrator/service-rules.js";
import type { ServiceStoreView } from "../../../src/manager/orchestrator/service-store-view.js";
import type { Slot } from "../../../src/manager/orchestrator/slot.js";
import { SlotTable } from "../../../src/manager/orchestrator/slot-table.js";
import { writeReport } from "../../../src/model/status/task-report.js";

type ServiceFields = NonNullable<Parameters<typeof Service.fromPartial>[0]["spec"]>;

/** Caches task specs, so that equal arguments yield the same object. */
const specs = new Map<string, TaskSpec>();

export function taskSpec(image: string, more: Parameters<typeof TaskSpec.fromPartial>[0] = {}): TaskSpec {
  const key = JSON.stringify([image, more]);
  return getOrAdd(specs, key, () =>
    TaskSpec.fromPartial({ runtime: { $case: "container", value: { image } }, ...more }),
  );
}

export function replicated(replicas: number, more: ServiceFields = {}, version = 1): Service {
  return Service.fromPartial({
    id: "web",
    specVersion: { index: version },
    spec: {
      annotations: { name: "web" },
      task: taskSpec("one"),
      ...more,
      mode: { $case: "replicated", value: { replicas } },
    },
  });
}

/** The status of an update that began at a time. It has only a message, like that of a Docker leader. */
export function statusSince(state: UpdateStatus["state"], seconds: number, message = ""): UpdateStatus {
  return { state, startedAt: { seconds, nanos: 0 }, completedAt: undefined, message };
}

export function globalService(more: ServiceFields = {}): Service {
  const service = replicated(0, more);
  return { ...service, spec: { ...service.spec!, mode: { $case: "global", value: {} } } };
}

export interface TaskRow {
  readonly id: string;
  readonly slot?: number;
  readonly node?: string;
  readonly state: keyof typeof TaskState;
  /** The desired state. Defaults to RUNNING. */
  readonly wanted?: keyof typeof TaskState;
  /** When the task was created. */
  readonly at?: number;
  /** When the manager applied the task's status. */
  readonly since?: number;
  /** When the task was last written; by default, when its status was applied. */
  readonly changed?: number;
  readonly spec?: TaskSpec;
  readonly version?: number;
  /** The start time of the update that created the task. */
  readonly update?: number;
  /** The update in which the task counts as failed. */
  readonly failed?: number;
  /** Why the task was evicted from its node. */
  readonly evicted?: string;
  /** The job iteration that the task belongs to. */
  readonly iteration?: number;
  readonly err?: string;
  readonly hostPort?: number;
  /** Whether the task is on a network. */
  readonly isAttached?: boolean;
  readonly labels?: Readonly<Record<string, string>>;
  /** The labels of the service's routes when the task was created. */
  readonly routes?: Readonly<Record<string, string>>;
  readonly message?: string;
}

export function tasksOf(rows: readonly TaskRow[]): readonly Task[] {
  return rows.map(({ id, slot = 1, node = "", at = 0, since = 0, version = 1, ...row }) =>
    Task.fromPartial({
      id,
      serviceId: "web",
      slot,
      nodeId: node,
      spec: row.spec ?? taskSpec("one"),
      specVersion: { index: version },
      status: { state: TaskState[row.state], appliedAt: { seconds: since }, err: row.err ?? "", message: row.message },
      desiredState: TaskState[row.wanted ?? "RUNNING"],
      networks: row.isAttached ? [{ network: { id: "shop", spec: { annotations: { name: "shop" } } } }] : [],
      ...(row.routes && {
        serviceAnnotations: { labels: row.routes },
        networks: [{ network: { spec: { ingress: true } } }],
      }),
      ...(row.hostPort && { endpoint: { ports: [{ publishedPort: row.hostPort, publishMode: PublishMode.HOST }] } }),
      meta: { createdAt: { seconds: at }, updatedAt: { seconds: row.changed ?? since } },
      annotations: { labels: { ...marks(row, version), ...row.labels } },
      ...(row.iteration === undefined ? {} : { jobIteration: { index: row.iteration } }),
    }),
  );
}

function marks({ update, failed, evicted }: Partial<TaskRow>, version: number): Record<string, string> {
  const moment = (seconds: number) => `${new Date(seconds * 1000).toISOString()} ${version}`;
  return {
    ...(update === undefined ? {} : { "tswarm.update": moment(update) }),
    ...(failed === undefined ? {} : { "tswarm.update.failed": moment(failed) }),
    ...(evicted === undefined ? {} : { "tswarm.evicted": evicted }),
  };
}

export type NodeRow = "ready" | "down" | "drained" | "paused" | "unknown" | "labelled";

export function nodesOf(rows: Readonly<Record<string, NodeRow>>): readonly Node[] {
  return Object.entries(rows).map(([id, row]) =>
    Node.fromPartial({
      id,
      status: { state: row === "down" ? NodeState.DOWN : row === "unknown" ? NodeState.UNKNOWN : NodeState.READY },
      spec: {
        ...(row === "labelled" ? { annotations: { labels: { zone: "x" } } } : {}),
        availability:
          row === "drained" ? Availability.DRAIN : row === "paused" ? Availability.PAUSE : Availability.ACTIVE,
      },
    }),
  );
}

export function around(nowSeconds: number, nodes: Readonly<Record<string, NodeRow>> = {}) {
  const all = nodesOf(nodes);
  return { nowMs: nowSeconds * 1000, node: (id: string) => all.find((node) => node.id === id) };
}

export interface Table {
  readonly now?: number;
  readonly nodes?: Readonly<Record<string, NodeRow>>;
  readonly history?: number;
  readonly isExclusive?: boolean;
  readonly isObsolete?: boolean;
  readonly hasDockerManager?: boolean;
  readonly isProxied?: boolean;
}

/** Runs one reconciliation pass for a service with the given tasks and nodes. */
export function reconcile(
  service: Service | undefined,
  rows: readonly TaskRow[],
  {
    now = 1000,
    nodes = {},
    history = 5,
    isExclusive = false,
    isObsolete = false,
    hasDockerManager = false,
    isProxied = false,
  }: Table = {},
): Pass {
  const tasks = tasksOf(rows);
  const view: ServiceStoreView = {
    ...around(now, nodes),
    historyLimit: history,
    nodes: () => nodesOf(nodes),
    task: (id) => tasks.find((task) => task.id === id),
    tasksOf: () => tasks,
    isObsolete: () => isObsolete,
    hasDockerManager: () => hasDockerManager,
    isProxied: () => isProxied,
    replacesForRoutes: () => true,
    volumesOf: () => (isExclusive ? { isExclusive: () => true, isOrdered: true, holder: undefined } : undefined),
  };
  return outcome(new ServiceReconciler("web", service).pass(view));
}

/** Runs a generator to completion and returns its result. */
export function outcome<T>(work: Generator<undefined, T>): T {
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
  }
}

/** Groups the tasks of a non-global service into slots. */
export function slotsOf(tasks: readonly Task[]): readonly Slot[] {
  const table = new SlotTable(false);
  for (const task of tasks) table.put(task);
  return [...table.slots()];
}

/** A running task that an update has not replaced yet. */
export function oldTask(slot: number, more: Partial<TaskRow> = {}): TaskRow {
  return { id: `old${slot}`, slot, node: "a", state: "RUNNING", ...more };
}

export function rulesOf(service: Service): ServiceRules {
  return new ServiceRules(service, () => undefined);
}

/** Lists the times at which the reconciler wants to run again, in seconds, earliest first. */
export function timers(pass: Pass): readonly number[] {
  return pass.timers.map(({ atMs }) => atMs / 1000).sort((a, b) => a - b);
}

/** Formats steps as lines: "create 3 RUNNING", "t1 → SHUTDOWN", "delete t1", or a status message. */
export function lines({ steps }: { readonly steps: readonly ActionGroup[] }): readonly string[] {
  return steps.map((step) => step.map(line).join(", ")).sort();
}

function line(action: Action): string {
  switch (action.kind) {
    case "create":
      return `create ${action.slot || action.nodeId} ${TaskState[action.desiredState]}${action.like ? ` like ${action.like.id}` : ""}`;
    case "label":
      return `${action.taskId} ${action.value === undefined ? "stays" : "leaves"}`;
    case "desire":
      return `${action.taskId} → ${TaskState[action.desiredState]}`;
    case "remove":
      return `${action.taskId} → REMOVE`;
    case "delete":
      return `delete ${action.taskId}`;
    case "explain":
      return `${action.taskId} ${writeReport(action).message}`;
    case "update-status":
    case "roll-back":
      return action.status.message;
  }
}
