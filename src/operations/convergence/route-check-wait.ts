/** Limits the wait for a task that has yet to pass its route check. Such a task never fails by itself. */
import { getOrAdd } from "../../async/get-or-add.js";
import { answerText } from "../../model/ingress/check-results.js";
import { routeLabel } from "../../model/ingress/http-routes.js";
import { taskLabel } from "../../model/labels/task-label.js";
import { startingCheck } from "../../model/updates/awaited-checks.js";
import { isUpdating } from "../../model/updates/last-converged.js";
import { deadlineText, progressDeadlineMs } from "../../model/updates/progress-deadline.js";
import { serviceName } from "../objects.js";
import type { ServiceView } from "./view.js";

export class RouteCheckWait {
  readonly #sinceMs = new Map<string, number>();

  /** @returns undefined while all tasks have more time. The leader decides how an update ends. */
  failure({ service, tasks, upToDate }: ServiceView, nowMs: number): string | undefined {
    if (isUpdating(service)) return undefined;
    const limitMs = progressDeadlineMs(service);
    for (const task of tasks) {
      const check = upToDate.has(task.id) && startingCheck(task);
      if (!check || nowMs - getOrAdd(this.#sinceMs, task.id, () => nowMs) < limitMs) continue;
      const name = serviceName(service);
      const advice = `if that is expected, set the label ${routeLabel(check.route, "check")} to another path, or to none; to see the log, run "tsctl service logs ${name}"`;
      return `service ${name} has not passed its route check in ${deadlineText(limitMs)}: task ${taskLabel(task)} ${answerText(check)}; ${advice}`;
    }
    return undefined;
  }
}
