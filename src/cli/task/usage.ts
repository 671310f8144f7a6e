/** Implements `tsctl task stats [TASK…]`. */

import { setTimeout as pause } from "node:timers/promises";
import { TASK_ACCESS } from "../../api/access-services.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskUsageRow } from "../../api/generated/tswarm/v1/access.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { nameList } from "../../operations/name-list.js";
import { byName, findService, listTasks, taskName } from "../../operations/objects.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { CommandError, ExitCode } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { printJson } from "../render/list.js";
import { Redraw } from "../render/redraw.js";
import { renderTable, visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { nodesOf, type TaskNodes } from "./nodes.js";
import { findRunningTask, isRunning } from "./running.js";
import { type UsageView, usageColumns, usageJson, usageView } from "./usage-view.js";

/** The time between two samples, one second as in `docker stats`. */
const PERIOD_MS = 1000;
/** The list of running tasks is refreshed once in this many samples, trading a short delay for less load on the manager. */
const LIST_PERIOD = 5;

type Sample = ReadonlyMap<string, TaskUsageRow>;

const showUsage: Action = async (invocation) => {
  const flags = new FlagReader(invocation.flags);
  const services = flags.values("--service", nonEmpty);
  const isOnce = flags.isFalse("--stream");
  const connection = await invocation.connect();
  const find = () => tasksToShow(connection, invocation.args, services);
  let tasks = await find();
  if (tasks.length === 0)
    throw new CommandError(services.length > 0 ? `no task of ${services.join(", ")} is running` : "no task is running");
  const show = display(invocation, isOnce);
  let before = await takeSample(connection, tasks);
  for (let round = 1; ; round++) {
    await pause(PERIOD_MS);
    // Tasks that were named are shown until they end.
    if (invocation.args.length === 0 && round % LIST_PERIOD === 0) tasks = await find();
    const now = await takeSample(connection, tasks);
    const views = tasks.map((task) => usageView(task, now.get(task.id)!, before.get(task.id)));
    show(views, await nodesOf(invocation, connection, tasks));
    if (isOnce) return views.every(({ usage }) => usage.error !== "") ? ExitCode.failure : ExitCode.success;
    before = now;
  }
};

/** Defines `tsctl task stats` and its flags. */
export const TASK_STATS_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--service <service>", "Only show tasks of this service (repeatable)", repeated)
      .option("--no-stream", "Print the first result only");
  },
  run: showUsage,
};

async function tasksToShow(
  connection: Connection,
  names: readonly string[],
  services: readonly string[],
): Promise<readonly Task[]> {
  const named = await Promise.all(names.map((name) => findRunningTask(connection, name)));
  const ids = (await Promise.all(services.map((name) => findService(connection, name)))).map(({ id }) => id);
  const isAll = names.length + ids.length === 0;
  const others = isAll || ids.length > 0 ? await listTasks(connection, { serviceIds: ids }) : [];
  const running = others.filter((task) => isRunning(task) && (isAll || ids.includes(task.serviceId)));
  const found = [...new Map([...named, ...running].map((task) => [task.id, task])).values()];
  return found.sort((a, b) => byName(taskName(a), taskName(b)) || byName(a.id, b.id));
}

/** Takes a sample with one call to each node; a node that does not answer does not affect the rows of the others. */
async function takeSample(connection: Connection, tasks: readonly Task[]): Promise<Sample> {
  const byNode = new Map<string, string[]>();
  for (const { id, nodeId } of tasks) byNode.set(nodeId, [...(byNode.get(nodeId) ?? []), id]);
  const rows = await Promise.all(
    [...byNode].map(async ([nodeId, taskIds]) => {
      try {
        return (await connection.call(TASK_ACCESS.usage, { nodeId, taskIds })).tasks;
      } catch (error) {
        if (!(error instanceof ClientError) || error.name === "UnreachableError") throw error;
        return taskIds.map((taskId) => TaskUsageRow.fromPartial({ taskId, error: error.message }));
      }
    }),
  );
  return new Map(rows.flat().map((row) => [row.taskId, row]));
}

/** Prepares how samples are shown. @returns a function that shows a sample; on a screen it replaces the one before */
function display(invocation: Invocation, isOnce: boolean): (views: readonly UsageView[], nodes: TaskNodes) => void {
  const { terminal, settings } = invocation;
  const screen = terminal.isOutputScreen && !isOnce ? new Redraw(terminal, (text) => terminal.write(text)) : undefined;
  return (views, nodes) => {
    if (settings.format === "json") {
      const json = views.map((view) => usageJson(view, nodes));
      if (isOnce) printJson(invocation, json);
      else terminal.write(`${JSON.stringify(json)}\n`);
      return;
    }
    const table = renderTable(usageColumns(nodes), views, { columns: terminal.outputColumns() });
    const errors = [...new Set(views.map(({ usage }) => usage.error).filter((error) => error !== ""))].map(visible);
    if (!screen) {
      terminal.write(table);
      for (const error of errors) {
        const names = views.filter(({ usage }) => visible(usage.error) === error).map(({ task }) => taskName(task));
        printWarnings(terminal, [`cannot show the usage of ${nameList(names)}: ${error}`]);
      }
      return;
    }
    const lines = [...table.trimEnd().split("\n"), ...errors];
    const room = Math.max(2, terminal.rows() - 2);
    screen.draw(lines.length > room ? [...lines.slice(0, room - 1), `… and ${lines.length - room + 1} more`] : lines);
  };
}
