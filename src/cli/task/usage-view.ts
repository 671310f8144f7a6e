/** Calculates what tasks use from two samples of their counters. These functions are pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { TaskUsageRow } from "../../api/generated/tswarm/v1/access.js";
import type { Column } from "../render/table.js";
import { formatSize } from "../values/amount.js";
import { displayName } from "./columns.js";
import type { TaskNodes } from "./nodes.js";

export interface UsageView {
  readonly task: Task;
  readonly usage: TaskUsageRow;
  /** The CPU use in percent of one processor; undefined when there was no earlier sample. */
  readonly cpuPercent: number | undefined;
}

/** Calculates a task's usage. @param before the earlier sample of the same task */
export function usageView(task: Task, usage: TaskUsageRow, before: TaskUsageRow | undefined): UsageView {
  const isRate = before !== undefined && before.error === "" && usage.error === "" && usage.atMs > before.atMs;
  const micros = isRate ? Math.max(0, usage.cpuMicros - before.cpuMicros) : 0;
  return { task, usage, cpuPercent: isRate ? micros / 10 / (usage.atMs - before.atMs) : undefined };
}

export function usageColumns({ nodeOf }: TaskNodes): Column<UsageView>[] {
  const unlessMissing =
    (text: (view: UsageView) => string) =>
    (view: UsageView): string =>
      view.usage.error === "" ? text(view) : "-";
  return [
    { title: "NAME", value: ({ task }) => displayName(task, nodeOf) },
    { title: "NODE", priority: "high", value: ({ task }) => nodeOf(task.nodeId) },
    { title: "CPU %", value: unlessMissing(({ cpuPercent }) => cpuPercent?.toFixed(1) ?? "-"), align: "right" },
    {
      title: "MEM USAGE / LIMIT",
      value: unlessMissing(({ usage: { memoryBytes, memoryLimitBytes } }) => {
        return `${shortSize(memoryBytes)} / ${memoryLimitBytes > 0 ? shortSize(memoryLimitBytes) : "-"}`;
      }),
    },
    { title: "PIDS", priority: "medium", value: unlessMissing(({ usage }) => String(usage.pids)), align: "right" },
    {
      title: "BLOCK I/O",
      priority: "low",
      value: unlessMissing(({ usage }) => `${shortSize(usage.readBytes)} / ${shortSize(usage.writtenBytes)}`),
    },
  ];
}

/** Formats a size with about three digits, since it changes all the time. */
function shortSize(bytes: number): string {
  const [number = "", unit = ""] = /^([\d.]+)(.*)$/.exec(formatSize(bytes))?.slice(1) ?? [];
  return `${Number(Number(number).toPrecision(3))}${unit}`;
}

export function usageJson({ task, usage, cpuPercent }: UsageView, { nodeOf }: TaskNodes): Record<string, unknown> {
  return {
    id: task.id,
    name: displayName(task, nodeOf),
    nodeId: task.nodeId,
    node: nodeOf(task.nodeId),
    error: usage.error,
    cpuPercent: cpuPercent === undefined ? null : Number(cpuPercent.toFixed(2)),
    cpuSeconds: usage.cpuMicros / 1e6,
    memoryBytes: usage.memoryBytes,
    memoryLimitBytes: usage.memoryLimitBytes,
    pids: usage.pids,
    readBytes: usage.readBytes,
    writtenBytes: usage.writtenBytes,
  };
}
