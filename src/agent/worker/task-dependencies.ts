/** What the manager of a task needs of its node. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Clock } from "../../async/clock.js";
import type { Log } from "../../log/log.js";
import type { Semaphore } from "../concurrency.js";
import type { TaskController } from "../runtime/contract.js";
import type { TaskFreezes } from "../task-freezes.js";
import type { TaskNetwork } from "./sandbox-lifecycle.js";
import type { SharedSandbox } from "./shared-sandbox.js";

export interface TaskDependencies {
  /** Returns the controller for a task. @throws TaskError when nothing on this node can run the task */
  readonly controllerFor: (task: Task) => TaskController;
  /** Kills and removes what is left of a task that has no controller. @throws Error when this node cannot, or lacks the task's runtime */
  readonly purge?: (task: Task) => Promise<void>;
  /** Returns why the node's policy forbids a task; absent on a node without one. @throws Error when that cannot be decided yet */
  readonly refusal?: ((task: Task) => Promise<string | undefined>) | undefined;
  readonly network: TaskNetwork;
  /** Filled by the managers of the node's tasks; without it, no task can be a sidecar. */
  readonly shared?: Map<string, SharedSandbox>;
  readonly freezes?: TaskFreezes | undefined;
  /** Limits how many tasks are started at once. */
  readonly starts: Semaphore;
  readonly clock: Clock;
  readonly random: () => number;
  /** How long the sandbox of a task that ended by itself stays after its end. */
  readonly lingerMs: number;
  /** Called when the task changed: its status, or what the manager says about it. */
  readonly changed: (task: Task, statusChanged: boolean) => void;
  readonly log: Log;
}
