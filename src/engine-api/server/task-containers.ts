/** Describes tasks that are processes as the containers that clients of Docker expect, on nodes without an engine. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { humanDuration, timestampMs } from "../../api/time.js";
import { NODE_LABEL } from "../../model/labels/spec-labels.js";
import { taskName } from "../../model/labels/task-label.js";
import { readWorkload } from "../../model/workload.js";

const NEVER = "0001-01-01T00:00:00Z";

/** Maps the state of a task to a container state of Docker. */
export function stateOf(task: Task): "created" | "running" | "exited" {
  const state = task.status?.state ?? TaskState.NEW;
  if (state < TaskState.STARTING) return "created";
  return state <= TaskState.RUNNING ? "running" : "exited";
}

export function containerName(task: Task): string {
  return taskName(task);
}

export function labelsOf(task: Task): Readonly<Record<string, string>> {
  return {
    "com.docker.swarm.task": "",
    "com.docker.swarm.task.id": task.id,
    "com.docker.swarm.task.name": taskName(task),
    "com.docker.swarm.node.id": task.nodeId,
    "com.docker.swarm.service.id": task.serviceId,
    "com.docker.swarm.service.name": task.serviceAnnotations?.name ?? "",
    [NODE_LABEL]: task.nodeId,
  };
}

/** Returns a task as an entry of `GET /containers/json`, without its networks. */
export function summaryOf(task: Task) {
  const command = commandOf(task);
  const state = stateOf(task);
  return {
    Id: task.id,
    Names: [`/${containerName(task)}`],
    // A process runs on the files of its host, and the program is all there is to name.
    Image: command[0] ?? "",
    ImageID: "",
    Command: command.join(" "),
    Created: Math.floor(timestampMs(task.meta?.createdAt) / 1000),
    Ports: [],
    Labels: labelsOf(task),
    State: state,
    Status: statusOf(task, state),
    HostConfig: { NetworkMode: "none" },
    NetworkSettings: { Networks: {} },
    Mounts: [],
  };
}

/** Returns a task as the response of `GET /containers/{id}/json`, without its networks. */
export function detailsOf(task: Task) {
  const [path = "", ...args] = commandOf(task);
  const { settings } = readWorkload(task.spec);
  const state = stateOf(task);
  const since = timeOf(task.status?.timestamp);
  const container = task.status?.runtimeStatus?.value;
  return {
    Id: task.id,
    Created: timeOf(task.meta?.createdAt),
    Path: path,
    Args: args,
    State: {
      Status: state,
      Running: state === "running",
      Paused: false,
      Restarting: false,
      OOMKilled: false,
      Dead: false,
      Pid: state === "running" ? (container?.pid ?? 0) : 0,
      ExitCode: container?.exitCode ?? 0,
      Error: task.status?.err ?? "",
      StartedAt: state === "running" ? since : NEVER,
      FinishedAt: state === "exited" ? since : NEVER,
    },
    Image: "",
    Name: `/${containerName(task)}`,
    RestartCount: 0,
    Driver: "",
    Platform: "linux",
    HostConfig: { NetworkMode: "none", LogConfig: { Type: "json-file", Config: {} }, RestartPolicy: { Name: "no" } },
    Mounts: [],
    Config: {
      Hostname: settings.hostname || task.id.slice(0, 12),
      User: settings.user,
      Env: settings.env,
      Cmd: [path, ...args],
      Image: path,
      WorkingDir: settings.dir,
      Tty: false,
      OpenStdin: false,
      Labels: labelsOf(task),
    },
    NetworkSettings: { Ports: {}, Networks: {} },
  };
}

function commandOf(task: Task): readonly string[] {
  const workload = readWorkload(task.spec);
  return workload.kind === "process" ? workload.spec.command : [];
}

function statusOf(task: Task, state: ReturnType<typeof stateOf>): string {
  const span = humanDuration(Math.max(0, Date.now() - timestampMs(task.status?.timestamp)));
  if (state === "created") return "Created";
  if (state === "running") return `Up ${span}`;
  const container = task.status?.runtimeStatus?.value;
  return `Exited (${container?.exitCode ?? 0}) ${span} ago`;
}

function timeOf(timestamp: Parameters<typeof timestampMs>[0]): string {
  return timestamp ? new Date(timestampMs(timestamp)).toISOString() : NEVER;
}
