/**
 * Detects crash loops. A service often fails until its dependencies are ready, so failures count only once no other service of the stack is still
 * starting.
 */
import { FailedAttempts } from "../../client/convergence/failed-attempts.js";
import type { Progress, ServiceView } from "../../client/convergence/view.js";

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
  find<T extends { readonly view: ServiceView; readonly progress: Progress }>(
    services: readonly T[],
  ): { readonly service: T; readonly reason: string } | undefined {
    const candidates = services.map((service) => ({ service, attempts: this.#attemptsOf(service.view) }));
    this.#hasNewFailure = candidates.filter(({ service, attempts }) => attempts.note(service.view)).length > 0;
    if (candidates.some(({ service, attempts }) => !service.progress.converged && !attempts.hasFailed)) {
      for (const { attempts } of candidates) attempts.forgive();
      return undefined;
    }
    for (const { service, attempts } of candidates) {
      const reason = attempts.reason(service.view);
      if (reason !== undefined) return { service, reason };
    }
    return undefined;
  }

  #attemptsOf({ service: { id } }: ServiceView): FailedAttempts {
    const attempts = this.#attempts.get(id) ?? new FailedAttempts();
    this.#attempts.set(id, attempts);
    return attempts;
  }
}
