import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { TaskState, TaskStatus } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { IMAGE_IDS_LABEL } from "../../../model/images/service-images.js";
import { answerText, fails } from "../../../model/ingress/check-results.js";
import { errorOf } from "../../../model/labels/task-label.js";
import { startingCheck } from "../../../model/updates/awaited-checks.js";
import { containerOf } from "../../../model/workload.js";
import { port } from "./endpoint.js";
import { attachedNetworkToJson } from "./network.js";
import { metaToJson } from "./object-meta.js";
import { resources } from "./resources.js";
import { taskTemplate } from "./task-template.js";
import { textMap, timeText } from "./values.js";
import { widened } from "./wide-integers.js";

/** The first version in which a task lists its cluster volumes, of which tswarm has none. */
const CLUSTER_VOLUMES_SINCE = 42;

export function taskStateWord(state: TaskState): string {
  return (TaskState[state] ?? "unknown").toLowerCase();
}

export function taskToJson(task: Task, version: number): object {
  const { annotations, spec, networks, assignedGenericResources: generic, jobIteration } = task;
  const assigned = resources.encode({ nanoCpus: 0, memoryBytes: 0, generic }, version) as object;
  const attachments = networks.flatMap(({ network, addresses }) =>
    network
      ? [
          {
            Network: attachedNetworkToJson(network, version),
            Addresses: addresses.length > 0 ? addresses : undefined,
          },
        ]
      : [],
  );
  return {
    ...metaToJson(task),
    Labels: textMap.encode(annotations?.labels ?? {}, version),
    Spec: widened(taskTemplate.encode(shownSpec(spec), version), task.serviceAnnotations, "tasktemplate"),
    ServiceID: task.serviceId || undefined,
    Slot: task.slot || undefined,
    NodeID: task.nodeId || undefined,
    Status: statusToJson(shownStatus(task), version),
    DesiredState: taskStateWord(task.desiredState),
    NetworksAttachments: attachments.length > 0 ? attachments : undefined,
    ...assigned,
    ...(jobIteration ? { JobIteration: { Index: jobIteration.index || undefined } } : {}),
    ...(version >= CLUSTER_VOLUMES_SINCE ? { Volumes: null } : {}),
  };
}

/** Leaves out the label with the ids of local images, as the specification of the service does. */
function shownSpec(spec: TaskSpec | undefined): TaskSpec {
  const container = containerOf(spec);
  if (container?.labels[IMAGE_IDS_LABEL] === undefined) return spec ?? TaskSpec.fromPartial({});
  const { [IMAGE_IDS_LABEL]: _, ...labels } = container.labels;
  return { ...spec!, runtime: { $case: "container", value: { ...container, labels } } };
}

/** Docker's client reports success once all tasks run, so one starts until it has passed, as with a health check. */
function shownStatus(task: Task): TaskStatus {
  const status = { ...(task.status ?? TaskStatus.fromPartial({})), err: errorOf(task) };
  const check = startingCheck(task);
  if (!check) return status;
  return { ...status, state: TaskState.STARTING, err: status.err || (fails(check) ? answerText(check) : "") };
}

function statusToJson(status: TaskStatus, version: number): object {
  const { timestamp, state, message, err, runtimeStatus, portStatus } = status;
  const container = runtimeStatus?.value;
  // Another process may have the id of one that has ended.
  const pid = state > TaskState.RUNNING ? 0 : container?.pid;
  const ports = (portStatus?.ports ?? []).map((one) => port.encode(one, version));
  return {
    Timestamp: timeText(timestamp),
    State: taskStateWord(state),
    Message: message || undefined,
    Err: err || undefined,
    ...(container
      ? {
          ContainerStatus: { ContainerID: container.containerId, PID: pid, ExitCode: container.exitCode },
        }
      : {}),
    PortStatus: ports.length > 0 ? { Ports: ports } : {},
  };
}
