/**
 * Declares the addresses that a task on a lost host shares with its replacement until that starts. A Docker leader would
 * free such an address when one of the two tasks ends.
 */
import type { Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { taskLabel } from "../../../../model/labels/task-label.js";
import { haveSameAddress, sharesAddress } from "../../../../model/network/slot-addresses.js";
import type { Feature } from "../../../feature.js";
import { isOver } from "../../../task-rules/task-life.js";

const WHAT = "the IP address that it shares with the task it replaces on a lost node";
const REMEDY = "bring that node back, or remove it";

export const SHARED_ADDRESSES: Feature = {
  use: {
    byCluster: (read) => sharingTasks(read.all("task")).map((name) => `task ${name} waits with ${WHAT}`),
    onReturn: ({ worker, tasks = [] }) =>
      (worker ? [] : sharingTasks(tasks)).map((name) => ({
        subject: `task ${name}`,
        text: `Docker could give another service ${WHAT}; ${REMEDY} first`,
        isRefusal: true,
      })),
  },
};

function sharingTasks(tasks: readonly Task[]): readonly string[] {
  const live = tasks.filter((task) => !isOver(task));
  const hasRival = (task: Task): boolean =>
    live.some((other) => other !== task && other.serviceId === task.serviceId && haveSameAddress(task, other));
  return live.filter((task) => sharesAddress(task) && hasRival(task)).map(taskLabel);
}
