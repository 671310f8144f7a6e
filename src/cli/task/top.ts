/** Implements `tsctl task top TASK`. */
import { TASK_ACCESS } from "../../api/access-services.js";
import type { CommandDefinition } from "../command-maker.js";
import type { Action } from "../invocation.js";
import { printJson } from "../render/list.js";
import { renderTable } from "../render/table.js";
import type { Priority } from "../render/table-layout.js";
import { findRunningTask } from "./running.js";

type Cells = readonly string[];

/** The columns of `ps -ef` that a narrow screen may lose. The user, the PID and the command always stay. */
const PRIORITIES: ReadonlyMap<string, Priority> = new Map([
  ["TIME", "high"],
  ["PPID", "medium"],
  ["C", "low"],
  ["STIME", "low"],
  ["TTY", "low"],
]);

const showProcesses: Action = async (invocation) => {
  const connection = await invocation.connect();
  const { id: taskId, nodeId } = await findRunningTask(connection, invocation.args[0]!);
  const { titles, rows } = await connection.call(TASK_ACCESS.processes, { nodeId, taskId });
  const lines = rows.map(({ cells }) => cells);
  if (invocation.settings.format === "json") {
    const object = (cells: Cells) =>
      Object.fromEntries(titles.map((title, at) => [title.toLowerCase(), cells[at] ?? ""]));
    printJson(invocation, lines.map(object));
  } else {
    invocation.terminal.write(processTable(titles, lines, invocation.terminal.outputColumns()));
  }
};

/** @param width that of the screen; absent for a file or a pipe */
export function processTable(titles: readonly string[], rows: readonly Cells[], width: number | undefined): string {
  const columns = titles.map((title, at) => ({
    title,
    priority: PRIORITIES.get(title),
    value: (cells: Cells) => cells[at] ?? "",
  }));
  return renderTable(columns, rows, { columns: width });
}

/** Defines `tsctl task top`. */
export const TASK_TOP_COMMAND: CommandDefinition = { run: showProcesses };
