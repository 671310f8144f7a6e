/** Implements `tsctl task top TASK`. */
import { TASK_ACCESS } from "../../api/access-services.js";
import type { CommandDefinition } from "../command-maker.js";
import type { Action } from "../invocation.js";
import { printJson } from "../render/list.js";
import { renderTable } from "../render/table.js";
import { findRunningTask } from "./running.js";

const showProcesses: Action = async (invocation) => {
  const connection = await invocation.connect();
  const { id: taskId, nodeId } = await findRunningTask(connection, invocation.args[0]!);
  const { titles, rows } = await connection.call(TASK_ACCESS.processes, { nodeId, taskId });
  const lines = rows.map(({ cells }) => cells);
  if (invocation.settings.format === "json") {
    const object = (cells: readonly string[]) =>
      Object.fromEntries(titles.map((title, at) => [title.toLowerCase(), cells[at] ?? ""]));
    printJson(invocation, lines.map(object));
  } else {
    const columns = titles.map((title, at) => ({ title, value: (cells: readonly string[]) => cells[at] ?? "" }));
    invocation.terminal.write(renderTable(columns, lines));
  }
};

/** Defines `tsctl task top`. */
export const TASK_TOP_COMMAND: CommandDefinition = { run: showProcesses };
