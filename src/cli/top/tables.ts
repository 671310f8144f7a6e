/** The tables of `tsctl top`. This module is pure. */
import type { Amount, NodeUsage, TaskUsage, UsageRow, WorkloadUsage } from "../../diagnosis/usage/cluster-usage.js";
import { graphTop } from "../../model/nodes/usage-history.js";
import { type Column, renderTable } from "../render/table.js";

/** Two graphs of this width leave room for the names on a screen of 80 columns. */
export const GRAPH_STEPS = 10;
const BARS = "▁▂▃▄▅▆▇█";

/** Draws the last hour, with a dot for each step without a sample. */
export function sparkline(amount: Amount): string {
  const top = graphTop(amount);
  const barOf = (value: number) => BARS[Math.min(BARS.length - 1, Math.floor((BARS.length * value) / top))];
  return amount.history.map((value) => (value === null ? "·" : barOf(value))).join("");
}

export function nodeTable(rows: readonly NodeUsage[], width: number | undefined): string {
  const disk: Column<NodeUsage> = {
    title: "DISK",
    value: ({ diskPercent }) => (diskPercent ? `${Math.ceil(diskPercent.used)}%` : "-"),
    align: "right",
  };
  return renderTable([...usageColumns("NODE", "TOTAL"), disk], rows, { columns: width });
}

export function serviceTable(rows: readonly WorkloadUsage[], width: number | undefined): string {
  const tasks: Column<WorkloadUsage> = {
    title: "TASKS",
    value: ({ runningTasks }) => String(runningTasks),
    align: "right",
  };
  return renderTable([...usageColumns("SERVICE", "LIMIT"), tasks], rows, { columns: width });
}

export function taskTable(rows: readonly TaskUsage[], width: number | undefined): string {
  return renderTable<TaskUsage>(
    [...usageColumns("TASK", "LIMIT"), { title: "NODE", value: ({ node }) => node }],
    rows,
    { columns: width },
  );
}

function usageColumns(kind: string, limit: string): readonly Column<UsageRow>[] {
  return [
    { title: kind, value: ({ name }) => name },
    { title: `CPU/${limit}`, value: ({ cpuPercent }) => against(cpuPercent, (percent) => `${short(percent)}%`) },
    { title: "LAST HOUR", priority: "low", value: ({ cpuPercent }) => sparkline(cpuPercent) },
    { title: `MEM/${limit}`, value: ({ memoryBytes }) => against(memoryBytes, size) },
    { title: "LAST HOUR", priority: "low", value: ({ memoryBytes }) => sparkline(memoryBytes) },
  ];
}

function against({ used, limit }: Amount, format: (value: number) => string): string {
  return `${format(used).padStart(4)}${limit === null ? "" : `/${format(limit)}`}`;
}

/** Formats a size with the binary units that --limit-memory takes. */
function size(bytes: number): string {
  const mebibytes = bytes / 2 ** 20;
  return mebibytes < 1000 ? `${short(mebibytes)}M` : `${short(mebibytes / 1024)}G`;
}

function short(value: number): number {
  return Number(value.toFixed(value < 10 ? 1 : 0));
}
