/** The parts that drive the node's tasks, and let users reach them. */

import { taskCapture } from "../../../agent/access/capture/task-capture.js";
import { connectionCheck } from "../../../agent/access/check/connection-check.js";
import { LocalTasks } from "../../../agent/access/local-tasks.js";
import { taskAccess } from "../../../agent/access/task-access.js";
import { withoutAttachments } from "../../../agent/attachments/without-attachments.js";
import { Worker } from "../../../agent/worker/worker.js";
import { templateNodeOf } from "../agent-description.js";
import { taskPolicy } from "../host-access-check.js";
import type { Offers, Part, PartContext } from "../part.js";
import { executorsOf, logsOf } from "./runtimes.js";

export function assignedTasks(parts: Offers): Pick<Worker, "tasks" | "controller"> {
  return { tasks: () => parts.worker.tasks(), controller: (id) => parts.worker.controller(id) };
}

export function worker({ options: { nodeId, settings, log }, parts, all }: PartContext): Part<Worker> {
  const { failures, attachments, volumes, network } = parts;
  const offers = new Worker({
    failures,
    stateDir: settings.stateDir,
    executors: [...executorsOf(parts), ...(attachments ? [attachments.executor] : [])],
    ...taskPolicy(settings.containers.noHostAccess ?? false, volumes),
    node: templateNodeOf(nodeId, settings.hostname),
    freezes: parts.freezes,
    network: withoutAttachments(network),
    report: (taskId, status) => {
      parts.session.report(taskId, status);
      for (const part of all()) part.onTaskStatus?.();
    },
    log,
  });
  return {
    offers,
    start: async () => {
      await offers.start();
      failures.catchUp();
    },
    stop: () => offers.stop(),
    report() {
      const ids = offers.tasks().flatMap(({ id }) => (offers.controller(id)?.isFrozen ? id : []));
      return ids.length > 0 ? { frozenTasks: { ids } } : {};
    },
  };
}

export function localTasks({ options: { nodeId, settings }, parts }: PartContext): Part<LocalTasks> {
  const assigned = assignedTasks(parts);
  const offers = new LocalTasks({
    nodeId,
    stateDir: settings.stateDir,
    sandboxes: () => parts.network.tasks,
    view: () => parts.gossip.directory.view(),
    ...assigned,
    peers: () => parts.gossip.view(),
    logsOf: (task) => logsOf(parts, task),
  });
  return {
    offers,
    handlers: [
      ...taskAccess(assigned.controller, assigned.tasks),
      ...connectionCheck({
        ...assigned,
        names: parts.names,
        engineDns: (taskId) => parts.network.engineDnsOf(taskId),
        resolverFiles: (task) => parts.network.resolverFiles(task),
      }),
    ],
    onNode: (node) => offers.networks.onNode(node),
    onTaskStatus: () => offers.tasksChanged(),
  };
}

export function captures({ options: { settings, managers }, parts }: PartContext): Part {
  const noHostAccess = settings.containers.noHostAccess ?? false;
  return {
    handlers: [taskCapture({ ...assignedTasks(parts), noHostAccess, managers: () => managers.ranks().flat() })],
  };
}
