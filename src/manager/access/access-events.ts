/** Which calls to nodes the history records, and in which words. An event holds no command, argument or path. The module is pure. */

import {
  type CopyInput,
  type ExecDetachedRequest,
  type ExecInput,
  type ForwardInput,
  TaskAccessService,
  type TaskSignalRequest,
} from "../../api/generated/tswarm/v1/access.js";
import { type ChangeProjectRequest, ComposeProjectsService } from "../../api/generated/tswarm/v1/compose_projects.js";
import { ConnectionCheckService } from "../../api/generated/tswarm/v1/connection_check.js";
import { OneOffAccessService } from "../../api/generated/tswarm/v1/one_off.js";
import { NetworkProbeService, type ProbeRequest } from "../../api/generated/tswarm/v1/probe.js";
import { type CaptureInput, TaskCaptureService } from "../../api/generated/tswarm/v1/task_capture.js";
import {
  type ReplaceFilesRequest,
  VolumeAccessService,
  type VolumeRemoveRequest,
} from "../../api/generated/tswarm/v1/volumes.js";
import { ONE_OFF_LABEL, taskLabel, toolboxTargetId } from "../../model/labels/task-label.js";
import { contains, parseAddress, rangeAround } from "../../model/network/address.js";
import { isSignal } from "../../model/process/process-rules.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import { containerOf } from "../../model/workload.js";
import type { NewEvent } from "../../store/cause.js";
import type { StoreReader } from "../../store/tables.js";
import { hostOf } from "../events/wording.js";

export interface RecordedCall<Request = never> {
  /** Access is recorded before the node hears of it, so that none goes unrecorded; a deletion, when it has succeeded. */
  readonly when: "before" | "after";
  /** True where a client repeats the call for one purpose, as for each connection of a forward. An author's like events are then recorded once an hour. */
  readonly repeats?: boolean;
  /** @returns undefined when the call concerns nothing that exists */
  describe(first: Request, read: StoreReader): NewEvent | undefined;
}

/** The recorded calls, by their paths. */
export const RECORDED_CALLS: Readonly<Record<string, RecordedCall>> = {
  [TaskAccessService.exec.path]: {
    when: "before",
    describe: ({ part }: ExecInput, read) =>
      part?.$case === "begin" ? taskAccess(read, part.value.taskId, "exec", "exec opened in") : undefined,
  },
  [TaskAccessService.execDetached.path]: {
    when: "before",
    describe: ({ begin }: ExecDetachedRequest, read) =>
      taskAccess(read, begin?.taskId ?? "", "exec", "detached exec opened in"),
  },
  [TaskAccessService.signal.path]: {
    when: "before",
    describe: ({ taskId, signal }: TaskSignalRequest, read) =>
      taskAccess(read, taskId, "kill", `signal ${isSignal(signal) ? `${signal} ` : ""}sent to`),
  },
  [TaskAccessService.forward.path]: {
    when: "before",
    repeats: true,
    describe: ({ part }: ForwardInput, read) =>
      part?.$case === "begin" ? taskAccess(read, part.value.taskId, "forward", "port forward opened to") : undefined,
  },
  [TaskCaptureService.capture.path]: {
    when: "before",
    describe: ({ part }: CaptureInput, read) =>
      part?.$case === "begin" ? taskAccess(read, part.value.taskId, "capture", "packet capture opened in") : undefined,
  },
  [TaskAccessService.copy.path]: {
    when: "before",
    describe: ({ part }: CopyInput, read) =>
      part?.$case === "begin"
        ? taskAccess(read, part.value.taskId, "copy", `copy of files opened ${part.value.toTask ? "to" : "from"}`)
        : undefined,
  },
  [OneOffAccessService.attach.path]: {
    when: "before",
    describe: ({ part }: ExecInput, read) =>
      part?.$case === "begin" ? oneOffAccess(read, part.value.taskId) : undefined,
  },
  [ConnectionCheckService.resolve.path]: taskCheck(({ taskId }: { taskId: string }) => taskId),
  [ConnectionCheckService.connect.path]: taskCheck(({ taskId }: { taskId: string }) => taskId),
  [NetworkProbeService.run.path]: taskCheck(taskProbingOutside),
  [VolumeAccessService.remove.path]: {
    when: "after",
    describe: ({ name, nodeId }: VolumeRemoveRequest, read) =>
      directoryOf(name) === undefined ? volumeDeletion(read, name, nodeId) : undefined,
  },
  [VolumeAccessService.replaceFiles.path]: {
    when: "before",
    describe({ volume: name, nodeId }: ReplaceFilesRequest, read) {
      const message = `started to copy a project's files to volume ${name} on ${hostOf(read, nodeId)}`;
      return { type: "volume", id: name, action: "copy", attributes: { name }, message, nodeId };
    },
  },
  [ComposeProjectsService.stop.path]: projectChange(
    "takeover",
    'stopped, so that "tsctl up" can take the project over',
  ),
  [ComposeProjectsService.restore.path]: projectChange(
    "takeover-undo",
    "started again, because the takeover was undone",
  ),
};

/** A toolbox is recorded as an exec in its target. */
function oneOffAccess(read: StoreReader, taskId: string): NewEvent | undefined {
  const task = read.get("task", taskId);
  const targetId = task && toolboxTargetId(task);
  const opened = targetId && taskAccess(read, targetId, "exec", `toolbox ${containerOf(task.spec)?.image} opened in`);
  return opened || taskAccess(read, taskId, "run", "command run in the one-off");
}

function taskCheck<Request>(taskOf: (request: Request, read: StoreReader) => string): RecordedCall<Request> {
  return {
    when: "before",
    repeats: true,
    describe: (request, read) =>
      taskAccess(read, taskOf(request, read), "check", "a network check (tsctl net check) was started in"),
  };
}

/** The probes of a plain `tsctl net check` stay on a task's own networks. One that leaves them is somebody's own check. */
function taskProbingOutside({ probes }: ProbeRequest, read: StoreReader): string {
  const outside = probes.find(({ from, address }) => {
    const task = read.get("task", from);
    if (!task || address === "") return false;
    const to = parseAddress(address);
    const subnets = task.networks.flatMap(({ addresses }) => addresses.flatMap((own) => rangeAround(own) ?? []));
    return !to || !subnets.some((subnet) => contains(subnet, to));
  });
  return outside?.from ?? "";
}

function projectChange(action: string, words: string): RecordedCall<ChangeProjectRequest> {
  return {
    when: "after",
    describe({ project, nodeId }, read) {
      const name = hostOf(read, nodeId);
      const message = `the "docker compose" containers of project "${project}" on ${name} were ${words}`;
      return { type: "node", id: nodeId, action, attributes: { name }, message, nodeId };
    },
  };
}

/** Describes an access to a task. @param words what was done, up to the task: "exec opened in" */
export function taskAccess(read: StoreReader, taskId: string, action: string, words: string): NewEvent | undefined {
  const task = read.get("task", taskId);
  if (!task) return undefined;
  const { id, nodeId } = task;
  const serviceId = task.annotations?.labels[ONE_OFF_LABEL] ?? task.serviceId;
  const name = taskLabel(task);
  const message = `${words} task ${name} on ${hostOf(read, nodeId)}`;
  return { type: "task", id, action, attributes: { name }, message, serviceId, nodeId };
}

export function volumeDeletion(read: StoreReader, name: string, nodeId: string): NewEvent {
  const message = `volume ${name} was deleted from ${hostOf(read, nodeId)} with its data`;
  return { type: "volume", id: name, action: "destroy", attributes: { name }, message, nodeId };
}
