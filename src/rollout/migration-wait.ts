/** Keeps an undo from stopping a task that may be migrating its data. The other services go back meanwhile. */
import { getOrAdd } from "../async/get-or-add.js";
import { MAY_BE_MIGRATING } from "../model/status/update-wording.js";
import { deadlineText, progressDeadlineMs } from "../model/updates/progress-deadline.js";
import type { ServiceView } from "../operations/convergence/view.js";
import { ClientError } from "../operations/failure.js";
import { serviceName } from "../operations/objects.js";
import type { RolloutPlan } from "./steps.js";

function migrationText(service: string): string {
  return `the new version of service ${service} ${MAY_BE_MIGRATING}`;
}

export function migrationWaitText({ service }: ServiceView): string {
  const deadline = deadlineText(progressDeadlineMs(service));
  return `waiting for up to ${deadline}, because ${migrationText(serviceName(service))}`;
}

/** Says why the undo gives up, and what to check before a rollback by hand. */
export function migrationRefusal(service: string): string {
  return `${migrationText(service)}; to rule out a migration first, run "tsctl service logs ${service}"`;
}

export class MigrationWait {
  readonly #spares: RolloutPlan["spares"];
  readonly #sinceMs = new Map<string, number>();

  constructor({ spares }: RolloutPlan) {
    this.#spares = spares;
  }

  /** Whether the service has to wait. @throws ClientError after its progress deadline */
  holds(name: string, view: ServiceView | undefined, nowMs: number): boolean {
    if (!view || !this.#spares?.(view.tasks)) return false;
    if (nowMs - getOrAdd(this.#sinceMs, name, () => nowMs) < progressDeadlineMs(view.service)) return true;
    throw new ClientError(migrationRefusal(name));
  }
}
