/** What running tasks use, as `tsctl task stats` measures it. */
import { TASK_ACCESS } from "../../api/access-services.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { TaskUsageRow } from "../../api/generated/tswarm/v1/access.js";
import { isRunning } from "./task-rows.js";
import type { ComputedPart, ViewContext } from "./view.js";

const INTERVAL_MS = 3000;
const MAX_TASKS = 500;

export interface Usage {
  /** In percent of one processor; undefined until there are two samples. */
  readonly cpuPercent: number | undefined;
  readonly memoryBytes: number;
}

/** The usage by the ids of tasks. */
export type UsageData = Readonly<Record<string, Usage>>;

export function usageOf(samples: readonly TaskUsageRow[], earlier: readonly TaskUsageRow[]): UsageData {
  const isMeasured = ({ error }: TaskUsageRow) => error === "";
  const earlierById = new Map(earlier.filter(isMeasured).map((sample) => [sample.taskId, sample]));
  return Object.fromEntries(
    samples.filter(isMeasured).map(({ taskId, atMs, cpuMicros, memoryBytes }) => {
      const before = earlierById.get(taskId);
      const isRate = before !== undefined && atMs > before.atMs && cpuMicros >= before.cpuMicros;
      const cpuPercent = isRate ? (cpuMicros - before.cpuMicros) / 10 / (atMs - before.atMs) : undefined;
      return [taskId, { cpuPercent, memoryBytes }];
    }),
  );
}

/** @param tasksOf returns tasks of one node */
export function usagePart(tasksOf: (context: ViewContext) => readonly Task[]): ComputedPart {
  let samples: readonly TaskUsageRow[] = [];
  return {
    intervalMs: INTERVAL_MS,
    async compute(context): Promise<UsageData> {
      const running = tasksOf(context).filter((task) => task.serviceId !== "" && isRunning(context.snapshot(), task));
      if (running.length === 0) return {};
      const request = { nodeId: running[0]!.nodeId, taskIds: running.slice(0, MAX_TASKS).map(({ id }) => id) };
      const earlier = samples;
      samples = (await context.connection.call(TASK_ACCESS.usage, request)).tasks;
      return usageOf(samples, earlier);
    },
  };
}
