/** Implements `tsctl ps`. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { readinessOf } from "../../model/readiness/readiness.js";
import { isStoppedByUser } from "../../model/stacks/user-stop.js";
import { readReport } from "../../model/status/task-report.js";
import { hasEnded, isWanted, stateOf } from "../../model/task-states.js";
import { containerOf, readWorkload } from "../../model/workload.js";
import { unlessFailed } from "../../operations/failure.js";
import { type Matchers, oneOfWords } from "../../operations/filters.js";
import { listTasks, taskName } from "../../operations/objects.js";
import { readRecovery } from "../../operations/recovery.js";
import { STACK_LABEL } from "../../rollout/stack.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { narrowImage } from "../render/image-cell.js";
import { addListFlags, printList, printRemarks, shortId } from "../render/list.js";
import { currentState } from "../render/words.js";
import { servicePorts } from "../service/list.js";
import { arrangeTasks, displayName, taskError, taskJson } from "../task/columns.js";
import { nodesOf } from "../task/nodes.js";
import { oneOf } from "../values/amount.js";
import { readFilters } from "../values/filter.js";
import { formatTaskPorts } from "../values/port.js";
import { addServicesFlags } from "./project-flags.js";
import { notDeployedText, openProject } from "./project-services.js";

/** The states of Docker's containers. No task is ever paused or removing. */
const STATES = ["created", "running", "restarting", "exited", "dead", "paused", "removing"] as const;

export interface Replica {
  readonly task: Task;
  readonly state: (typeof STATES)[number];
}

const FILTERS: Matchers<Replica> = { status: oneOfWords(STATES, ({ state }) => state) };

/** Returns the tasks that stand for Compose's containers: those of each slot that have not ended, or else its last. */
export function replicasOf(tasks: readonly Task[]): readonly Replica[] {
  const sorted = arrangeTasks(tasks).map(({ task }) => task);
  return [...Map.groupBy(sorted, taskName).values()].flatMap((slot) => {
    // A task that a lost node has last reported as running would stay for a day.
    const current = slot.filter((task) => !hasEnded(task) && isWanted(task));
    const hasFailed = slot.slice(current.length, current.length + 1).some((task) => hasEnded(task) && task.status!.err);
    return (current.length > 0 ? current : slot.slice(0, 1)).map((task) => ({ task, state: state(task, hasFailed) }));
  });
}

function state(task: Task, followsFailure: boolean): Replica["state"] {
  if (hasEnded(task)) return stateOf(task) === TaskState.ORPHANED ? "dead" : "exited";
  if (stateOf(task) === TaskState.RUNNING || task.status?.runtimeStatus?.value.pid) return "running";
  return !isWanted(task) ? "exited" : followsFailure ? "restarting" : "created";
}

/** Returns Docker's word for the health of a container; empty if it has no check, or does not run. */
export function healthOf({ task, state }: Replica): "" | "starting" | "healthy" | "unhealthy" {
  if (state !== "running") return "";
  if (readinessOf(task) === "unhealthy") return "unhealthy";
  // A status from Docker or 0.6.0 does not tell of a check, so only one in the specification is known.
  const [test = "NONE"] = readWorkload(task.spec).settings.healthcheck?.test ?? [];
  if (!readReport(task.status).hasHealthCheck && test === "NONE") return "";
  return stateOf(task) === TaskState.RUNNING ? "healthy" : "starting";
}

const ps: Action = async (invocation) => {
  const { terminal, settings } = invocation;
  const flags = new FlagReader(invocation.flags);
  const wanted = flags.values("--status", oneOf(...STATES)).map((word) => `status=${word}`);
  const filters = [...flags.texts("--filter"), ...wanted];
  const fits = readFilters(filters, FILTERS);
  if (flags.isSet("--services") && (flags.isSet("--quiet") || settings.template || settings.format === "json"))
    throw new UsageError("--services cannot be combined with --quiet or --format");
  const { stack, connection, services, named } = await openProject(invocation, 'use "tsctl task ls" for all tasks');
  const listed = named.length > 0 ? named : services.filter(({ isActive }) => isActive || !flags.has("--no-orphans"));
  const byId = new Map(listed.flatMap((one) => (one.live ? [[one.live.id, { ...one, live: one.live }]] : [])));
  const tasks = await listTasks(connection, { labels: { [STACK_LABEL]: stack } });
  const showsAll = flags.isSet("--all") || filters.length > 0;
  const rows = replicasOf(tasks.filter(({ serviceId }) => byId.has(serviceId)))
    .filter((one) => (showsAll ? fits(one) : one.state !== "exited" && one.state !== "dead"))
    .map((one) => ({ ...one, service: byId.get(one.task.serviceId)! }));
  if (flags.isSet("--services")) {
    for (const name of new Set(rows.map(({ service }) => service.name))) terminal.write(`${name}\n`);
    return undefined;
  }
  const { nodeOf, nodeStateOf, silentSinceOf } = await nodesOf(invocation, connection, tasks);
  const imageOf = ({ task }: Replica) => containerOf(task.spec)?.image.replace(/@.*$/, "") ?? "";
  const exitCodeOf = ({ task }: Replica) => task.status?.runtimeStatus?.value.exitCode ?? 0;
  const statusOf = (one: Replica) => {
    const { task } = one;
    const notes = [
      one.state === "running" && readinessOf(task) === "unhealthy" && "unhealthy",
      one.state === "restarting" && "restarting",
      exitCodeOf(one) !== 0 && `exit ${exitCodeOf(one)}`,
      !hasEnded(task) && nodeStateOf(task.nodeId) === "down" && "node is down",
    ].filter(Boolean);
    return currentState(task, terminal.now()) + (notes.length > 0 ? ` (${notes.join(", ")})` : "");
  };
  const portsOf = ({ task, service }: (typeof rows)[number]) =>
    hasEnded(task) ? [] : formatTaskPorts(task, servicePorts(service.live));
  await printList(invocation, {
    rows,
    id: ({ task }) => task.id,
    columns: [
      { title: "NAME", value: ({ task }) => displayName(task, nodeOf) },
      { title: "IMAGE", priority: "medium", narrow: (row, cells) => narrowImage(imageOf(row), cells), value: imageOf },
      { title: "SERVICE", priority: "low", value: ({ service }) => service.name },
      { title: "NODE", priority: "high", value: ({ task }) => nodeOf(task.nodeId) },
      { title: "STATUS", value: statusOf },
      { title: "PORTS", holds: "list", value: (row) => portsOf(row).join(", ") },
      { title: "HEALTH", priority: "high", value: healthOf },
    ],
    fields: {
      ID: ({ task }) => shortId(invocation, task.id),
      Project: () => stack,
      State: (row) => row.state,
      ExitCode: (row) => `${exitCodeOf(row)}`,
    },
    json: (row) => ({
      ...taskJson(row.task, nodeOf, nodeStateOf, silentSinceOf),
      service: row.service.name,
      state: row.state,
      exitCode: exitCodeOf(row),
      ports: portsOf(row),
      health: healthOf(row),
    }),
  });
  const stopped = [...byId.values()].filter(({ live }) => isStoppedByUser(live.spec)).map(({ name }) => name);
  const isHeld = (await unlessFailed(readRecovery(connection)))?.services.some((one) => one.stack === stack);
  const remarks = [
    ...(isHeld
      ? [
          `${stack} has been on hold since the cluster was recovered, so this list may differ from the tasks that really run; to see how to end the hold, run "tsctl why"`,
        ]
      : []),
    ...(isHeld || services.some(({ live }) => live) ? [] : [notDeployedText(stack)]),
    ...(stopped.length > 0 ? [`stopped until "tsctl start": ${stopped.join(", ")}`] : []),
    ...rows.flatMap(({ task }) => (taskError(task) ? `${displayName(task, nodeOf)}: ${taskError(task)}` : [])),
  ];
  if (!settings.template) printRemarks(invocation, remarks, "tsctl ps");
  return undefined;
};

/** Defines `tsctl ps` and its flags. */
export const PS_COMMAND: CommandDefinition = {
  configure(command) {
    addListFlags(addServicesFlags(command))
      .option("-a, --all", "Also show the replicas that have ended")
      .option("--services", "Only display the names of the services")
      .option("--status <status>", "Filter output by created, running, restarting or exited (repeatable)", repeated)
      .option("--filter <key=value>", "Filter output by status (repeatable)", repeated)
      .option("--orphans", "Include services that are not in the files or the active profiles (the default)")
      .option("--no-orphans", "Leave out services that are not in the files or the active profiles");
  },
  helpText: "\nExamples:\n  tsctl ps -a\n  tsctl ps --services --status running",
  run: ps,
};
