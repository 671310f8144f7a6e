import { Task } from "../../api/generated-json/docker/swarmkit/v1/objects.js";
import { isWithNode, silenceSpan } from "../../diagnosis/nodes/silent-nodes.js";
import { findTask, networkName, taskName } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { taskShape } from "../docker-json.js";
import { inspectEach } from "../inspect.js";
import type { Action } from "../invocation.js";
import { withTemplates } from "../leaf-command.js";
import { renderSections, type Section } from "../render/sections.js";
import { timestampText } from "../render/time-ago.js";
import { currentState, labelLines, taskState } from "../render/words.js";
import { PAYLOADS, runtimeSections, taskSettingSections } from "../service/describe.js";
import { formatTaskPorts } from "../values/port.js";
import { nodesOf, type TaskNodes } from "./nodes.js";

/** Implements `tsctl task inspect TASK…`. */
export const inspectTasks: Action = async (invocation) => {
  const connection = await invocation.connect();
  return inspectEach<Task>(invocation, {
    find: (argument) => findTask(connection, argument),
    shape: taskShape,
    // The report says the same as the message and the error.
    toJson: (task) => Task.toJSON({ ...task, status: task.status && { ...task.status, report: undefined } }),
    payloads: PAYLOADS,
    describe: async (task) => describe(task, await nodesOf(invocation, connection, [task]), invocation.terminal.now()),
  });
};

/** Defines `tsctl task inspect` and its flags. */
export const TASK_INSPECT_COMMAND: CommandDefinition = { configure: withTemplates, run: inspectTasks };

function describe(task: Task, { nodeOf, silentSinceOf }: TaskNodes, nowMs: number): string {
  const silentMs = isWithNode(task) ? silentSinceOf?.(task.nodeId) : undefined;
  const status = task.status;
  const container = status?.runtimeStatus?.$case === "container" ? status.runtimeStatus.value : undefined;
  const sections: Section[] = [
    ["ID", task.id],
    ["Name", taskName(task)],
    ["Service", task.serviceAnnotations?.name || task.serviceId],
    ["Slot", task.slot > 0 ? String(task.slot) : ""],
    ["Node", nodeOf(task.nodeId)],
    ["Created", timestampText(task.meta?.createdAt)],
    ["Labels", labelLines(task.annotations?.labels)],
    ["Desired state", taskState(task.desiredState)],
    ["Current state", currentState(task, nowMs)],
    ["Node silent", silentMs ? `for at least ${silenceSpan(silentMs, nowMs)}, so the state may have changed` : ""],
    ["Message", status?.message ?? ""],
    ["Error", status?.err ?? ""],
    ["Container", container?.containerId ?? ""],
    ["Process", container && container.pid > 0 ? String(container.pid) : ""],
    ["Exit status", container && container.exitCode !== 0 ? String(container.exitCode) : ""],
    ["Ports", formatTaskPorts(task, status?.portStatus?.ports ?? [])],
    [
      "Networks",
      task.networks.map(({ network, addresses, aliases }) =>
        [
          network ? networkName(network) || network.id : "",
          ...addresses,
          ...aliases.map((alias) => `alias=${alias}`),
        ].join(" "),
      ),
    ],
    ["Runs", runtimeSections(task.spec)],
    ...taskSettingSections(task.spec),
  ];
  return renderSections(sections);
}
