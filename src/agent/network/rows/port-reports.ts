/**
 * Tells a starting task which ports its service has. No specification names the ports of a virtual IP, but the tasks that serve it listen on them. So
 * when a task appears, each node looks at one of its own active tasks of that service, and adds what it finds to that task's rows.
 *
 * A node publishes this before it acknowledges the new task's row, so the report arrives before the new task starts.
 */
import { isDeepStrictEqual } from "node:util";
import { EndpointState, type ListeningPorts, type RowUpdate } from "../../../api/generated/tswarm/v1/link.js";
import { lifeState } from "../../cluster-view.js";
import type { LocalTask } from "../local-task.js";
import type { StoredTask } from "../network-state-file.js";

/** A task is looked at no more often than this, because a service that is scaled up has hundreds of new tasks in a second. */
const MIN_INTERVAL_MS = 1000;

export class PortReports {
  readonly #look: (sandboxId: string) => ListeningPorts;
  readonly #lookedAtMs = new WeakMap<LocalTask, number>();

  /** @param look returns the ports that the programs of a sandbox listen on */
  constructor(look: (sandboxId: string) => ListeningPorts) {
    this.#look = look;
  }

  /**
   * Returns the tasks whose rows have to be published again after an update, each with its ports.
   * @param tasks the node's tasks, oldest first
   */
  due(update: RowUpdate, tasks: Iterable<StoredTask>, nowMs: number): readonly LocalTask[] {
    const starting = update.endpoints.filter((row) => lifeState(row) === EndpointState.ENDPOINT_CONNECTED);
    const serviceIds = new Set(starting.flatMap(({ serviceId }) => serviceId || []));
    const changed: LocalTask[] = [];
    for (const { task, state } of tasks) {
      if (serviceIds.size === 0) break;
      if (state !== EndpointState.ENDPOINT_ACTIVE || !serviceIds.delete(task.serviceId)) continue;
      if (nowMs - (this.#lookedAtMs.get(task) ?? Number.NEGATIVE_INFINITY) < MIN_INTERVAL_MS) continue;
      const listening = this.#look(task.id);
      const reported = isDeepStrictEqual(listening, task.listening) ? task : { ...task, listening };
      this.#lookedAtMs.set(reported, nowMs);
      if (reported !== task) changed.push(reported);
    }
    return changed;
  }
}
