/** Implements `tsctl top`. */
import { askForUsage, gapLines, type UsageRow } from "../../diagnosis/usage/cluster-usage.js";
import { HISTORY_MS } from "../../model/nodes/usage-history.js";
import { byName, listNodes, listServices, listTasks } from "../../operations/objects.js";
import { snapshotOf } from "../../operations/snapshot/cluster-snapshot.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { printJson, printRemarks } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { oneOf } from "../values/amount.js";
import { resolveTarget } from "../why/why.js";
import { GRAPH_STEPS, nodeTable, serviceTable, taskTable } from "./tables.js";

const JSON_STEPS = 60;
const WEIGHTS = {
  cpu: (row: UsageRow) => row.cpuPercent.used,
  memory: (row: UsageRow) => row.memoryBytes.used,
  name: () => 0,
};

const top: Action = async (invocation) => {
  const { args, terminal, settings } = invocation;
  const flags = new FlagReader(invocation.flags);
  const kind = flags.value("--type", oneOf("service", "task", "node"));
  const argument = args[0] === undefined ? undefined : nonEmpty(args[0], "SERVICE|TASK|NODE");
  if (kind && argument === undefined) throw new UsageError(`--type needs the name of a ${kind}`);
  const weightOf = WEIGHTS[flags.value("--sort", oneOf("cpu", "memory", "name")) ?? "cpu"];
  const connection = await invocation.connect();
  const listed = await Promise.all([listNodes(connection), listServices(connection), listTasks(connection)]);
  const snapshot = snapshotOf({ nodes: listed[0], services: listed[1], tasks: listed[2] });
  const target = argument === undefined ? undefined : await resolveTarget(connection, snapshot, argument, kind);
  if (target?.kind === "host") throw new CommandError(`no such service, task or node: ${argument}`);
  const isJson = settings.format === "json";
  const showsTasks = target !== undefined || invocation.flags.tasks === true;
  const steps = isJson ? JSON_STEPS : GRAPH_STEPS;
  const graphs = { hostSteps: steps, serviceSteps: steps, taskSteps: showsTasks || isJson ? steps : 0 };
  const usage = await askForUsage(connection, snapshot, target, graphs, settings.waitTimeoutMs);
  if ((target?.kind === "task" ? usage.tasks : usage.nodes).length === 0) {
    throw new CommandError(
      gapLines(usage).join("; ") ||
        `task ${argument} has no samples of its CPU and memory use from the last hour; the task may have just started, or may not have run in that hour`,
    );
  }

  const sorted = <Row extends UsageRow>(rows: readonly Row[]) =>
    [...rows].sort((a, b) => weightOf(b) - weightOf(a) || byName(a.name, b.name));
  const nodes = sorted(usage.nodes);
  const services = sorted(target?.kind === "task" ? [] : usage.services);
  const tasks = sorted(usage.tasks);
  if (isJson) printJson(invocation, { stepSeconds: HISTORY_MS / steps / 1000, ...usage, nodes, services, tasks });
  else {
    const width = invocation.flags.trunc === false ? undefined : terminal.outputColumns();
    const tables = [
      target?.kind !== "service" && nodeTable(nodes, width),
      target?.kind !== "task" && serviceTable(services, width),
      showsTasks && taskTable(tasks, width),
    ];
    terminal.write(tables.filter(Boolean).join("\n"));
  }
  const worstFirst = [...tasks].sort((a, b) => b.oomKills - a.oomKills || b.refusedForks - a.refusedForks);
  printRemarks(
    invocation,
    worstFirst.flatMap(({ name, notes }) => notes.map((note) => `${name}: ${note}`)),
    "tsctl top",
  );
  printWarnings(terminal, gapLines(usage));
};

/** Defines `tsctl top` and its flags. */
export const TOP_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--type <type>", "Only look for an object of this type (service, task, node)")
      .option("--tasks", "Also show all running tasks")
      .option("--sort <column>", "Sort by cpu, memory or name (default cpu)")
      .option("--no-trunc", "Show all columns, and do not shorten values");
  },
  helpText:
    '\nFor the processes of a task, use "tsctl task top TASK".\n\nExamples:\n  tsctl top\n  tsctl top web\n  watch -n 10 tsctl top host2 --sort memory',
  run: top,
};
