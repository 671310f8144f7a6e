/**
 * Detects crash loops. A service often fails until its dependencies are ready, so failures count only once no other service of the stack is still
 * starting.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type Progress, type ServiceView, slotKey } from "../../client/convergence/view.js";
import { taskName } from "../../client/objects.js";

/** The number of failures of one slot after which the service counts as failed. One or two may be transient; each further one costs a restart delay. */
const MAX_FAILURES = 3;

export class CrashLoops {
  /** The ids of failed tasks that do not count. */
  readonly #ignored = new Set<string>();

  /**
   * Looks for a service that fails again and again.
   * @param services the services that were created or updated, as they are now
   * @returns the service, and why it does not run; undefined while it may still start
   */
  find<T extends { readonly view: ServiceView; readonly progress: Progress }>(
    services: readonly T[],
  ): { readonly service: T; readonly reason: string } | undefined {
    const candidates = services.map((service) => ({
      service,
      progress: service.progress,
      failed: failedTasks(service.view),
    }));
    if (candidates.some(({ progress, failed }) => !progress.converged && failed.length === 0)) {
      for (const { failed } of candidates) for (const { id } of failed) this.#ignored.add(id);
      return undefined;
    }
    for (const { service, progress, failed } of candidates) {
      const counted = failed.filter(({ id }) => !this.#ignored.has(id));
      const slot = progress.converged ? undefined : counted.find((task) => countOf(counted, task) >= MAX_FAILURES);
      if (slot) {
        const reason = slot.status?.err || "no reason";
        return {
          service,
          reason: `task ${taskName(slot)} failed ${MAX_FAILURES} times: ${reason}`,
        };
      }
    }
    return undefined;
  }
}

function failedTasks({ tasks, upToDate }: ServiceView): readonly Task[] {
  return tasks.filter(({ id, status }) => upToDate.has(id) && status?.state === TaskState.FAILED);
}

function countOf(tasks: readonly Task[], task: Task): number {
  return tasks.filter((other) => slotKey(other) === slotKey(task)).length;
}
