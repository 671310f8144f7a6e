/**
 * Detects crash loops. A service often fails until its dependencies are ready, so failures count only once no other service of the stack is still
 * starting. One that cannot start, as when no node suits it, may stay so for ever and is not waited for.
 */

import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { FailedAttempts } from "../../operations/convergence/failed-attempts.js";
import type { Progress, ServiceView, SlotProgress } from "../../operations/convergence/view.js";
import { serviceName } from "../../operations/objects.js";

interface Assessed {
  readonly view: ServiceView;
  readonly progress: Progress;
}

export class CrashLoops {
  /** The failures of each service, by its id. */
  readonly #attempts = new Map<string, FailedAttempts>();
  #hasNewFailure = false;

  /** Whether the last call of {@link find} saw a task that had failed since the call before. */
  get hasNewFailure(): boolean {
    return this.#hasNewFailure;
  }

  /**
   * Looks for a service that fails again and again.
   * @param services the services that were created or updated, as they are now
   * @returns the service, and why it does not run; undefined while it may still start
   */
  find<T extends Assessed>(services: readonly T[]): { readonly service: T; readonly reason: string } | undefined {
    const candidates = services.map((service) => ({ service, attempts: this.#attemptsOf(service.view) }));
    this.#hasNewFailure = candidates.filter(({ service, attempts }) => attempts.note(service.view)).length > 0;
    if (candidates.some(({ service, attempts }) => isStarting(service.progress) && !attempts.hasFailed)) {
      for (const { attempts } of candidates) attempts.forgive();
      return undefined;
    }
    for (const { service, attempts } of candidates) {
      const reason = attempts.reason(service.view);
      if (reason !== undefined)
        return { service, reason: reason + pendingText(services.filter((other) => other !== service)) };
    }
    return undefined;
  }

  #attemptsOf({ service: { id } }: ServiceView): FailedAttempts {
    return getOrAdd(this.#attempts, id, () => new FailedAttempts());
  }
}

/** Whether a service is on its way, so that waiting for it ends. */
export function isStarting(progress: Progress): boolean {
  return !progress.converged && whyPending(progress) === undefined;
}

/** Returns why a service has tasks that cannot start, while it has none that is on its way; otherwise undefined. */
function whyPending({ slots, wanted, stopping, step, completed }: Progress): string | undefined {
  if (stopping > 0 || step !== undefined) return undefined;
  if (wanted === undefined) return "it has no task on any node";
  // A job's running task ends, and may make room for the next.
  const settled = completed === undefined ? TaskState.RUNNING : TaskState.COMPLETE;
  const open = slots.filter(({ state }) => state !== undefined && state < settled);
  return open.every(isHeld) ? open[0]?.reason : undefined;
}

/** Whether the cluster has said why it does not start the slot's task. */
function isHeld({ state = TaskState.NEW, reason, reasonKind }: SlotProgress): boolean {
  return reasonKind ? reasonKind === "hold" : state <= TaskState.PENDING && reason !== "";
}

/** Names the first service that is pending, since the failing one may need it. */
function pendingText(services: readonly Assessed[]): string {
  for (const { view, progress } of services) {
    const why = whyPending(progress);
    if (why !== undefined) return `; the service ${serviceName(view.service)} does not start either: ${why}`;
  }
  return "";
}
