/** Detects tasks that were told to stop and go on running, so that a client can stop waiting. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { drainAllowanceMs, drainTimeoutMs } from "../../model/network/service-traffic.js";
import { hasFault } from "../../model/status/task-facts.js";
import { stopGraceMs } from "../../model/task-limits.js";
import { isWanted, stateOf } from "../../model/task-states.js";
import { quote } from "../../model/text/shell-quote.js";
import { isUpdating } from "../../model/updates/last-converged.js";
import { serviceName, taskName } from "../objects.js";
import type { ServiceView } from "./view.js";

/** How long a node may retry a stop, or be late with it. An engine that restarts is back by then. */
const MARGIN_MS = 30_000;

export function runsUnwanted(task: Task): boolean {
  return !isWanted(task) && stateOf(task) === TaskState.RUNNING;
}

/** Whether a task runs, or may still start. */
export function mayRun(task: Task): boolean {
  return stateOf(task) <= TaskState.RUNNING && (isWanted(task) || stateOf(task) >= TaskState.ASSIGNED);
}

/** Returns the time after which a task that still runs counts as one that does not stop. */
export function stopLimitMs(task: Task, service: Service | undefined): number {
  if (hasFault(task)) return MARGIN_MS;
  return drainAllowanceMs(task, drainTimeoutMs(service?.spec)) + stopGraceMs(task.spec) + 2 * MARGIN_MS;
}

/** Measures by the client's own clock for how long tasks have been stopping, or failing to. */
export class StopWait {
  readonly #firstSeenMs = new Map<string, number>();

  /** Says which task does not stop. While an update is in progress, the cluster decides how that ends. */
  failure({ service, tasks, readyNodes }: ServiceView, nowMs: number): string | undefined {
    let overdue: Task | undefined;
    for (const task of tasks.filter(runsUnwanted)) {
      const key = `${task.id} ${hasFault(task)}`;
      if (!readyNodes.has(task.nodeId) || !this.#firstSeenMs.has(key)) this.#firstSeenMs.set(key, nowMs);
      if (nowMs - this.#firstSeenMs.get(key)! >= stopLimitMs(task, service)) overdue ??= task;
    }
    if (!overdue || isUpdating(service)) return undefined;
    const name = serviceName(service);
    const why = hasFault(overdue) ? `: ${overdue.status!.err}` : "";
    return `service ${name} was updated, but its old task ${taskName(overdue)} does not stop${why}; see "tsctl why ${quote(name)}"`;
  }
}
