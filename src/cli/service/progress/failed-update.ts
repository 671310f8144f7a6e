/** Explains an update that the cluster has paused or rolled back while a command waited for it. */
import { errorExcerpt } from "../../../model/logs/error-excerpt.js";
import { isJob } from "../../../model/service-spec.js";
import { readUpdate, type UpdateReport } from "../../../model/status/update-report.js";
import type { FindTask } from "../../../model/status/update-wording.js";
import type { Hint } from "../../../model/text/message-parts.js";
import { NO_PASSING_TASK } from "../../../model/updates/awaited-checks.js";
import { hasOtherPreviousTask } from "../../../model/updates/recent-update.js";
import type { Connection } from "../../../operations/connection.js";
import { endedUpdate } from "../../../operations/convergence/assess.js";
import type { ServiceView } from "../../../operations/convergence/view.js";
import { serviceName, taskName } from "../../../operations/objects.js";
import { lastLines } from "../../../rollout/progress/task-failure.js";
import { DetailedError } from "../../failure.js";
import type { NameOf } from "../../names.js";
import {
  failureHeadline,
  failureSentence,
  logLines,
  READ_LOG_LINES,
  reportClauses,
  SHOWN_LOG_LINES,
  stepJobOf,
} from "./failure-text.js";

export class FailedUpdate {
  #seen: ServiceView | undefined;
  /** A rollback that has completed no longer says why it began. */
  #rollback: UpdateReport | undefined;

  note(seen: ServiceView): void {
    this.#seen = seen;
    const report = readUpdate(seen.service.updateStatus);
    if (report.kind === "rolled-back") this.#rollback = report;
  }

  /** @returns undefined unless the cluster has given up the update */
  async explain(connection: Connection, nodeOf: NameOf, now: () => number): Promise<DetailedError | undefined> {
    const failure = this.#seen && !isJob(this.#seen.service.spec) && endedUpdate(this.#seen);
    if (!failure) return undefined;
    const { service, tasks } = this.#seen!;
    const findTask: FindTask = (id) => {
      const task = tasks.find((one) => one.id === id);
      const where = task?.nodeId ? ` on ${nodeOf(task.nodeId)}` : "";
      return task && { place: taskName(task) + where, reason: task.status?.err ?? "" };
    };
    const report = (failure.kind === "rolled-back" && this.#rollback) || failure.report;
    const taskId = report?.cause?.taskId ?? report?.cause?.blocker?.taskId ?? "";
    const task = findTask(taskId);
    const log = task ? errorExcerpt(await lastLines(connection, taskId, READ_LOG_LINES, now), SHOWN_LOG_LINES) : [];
    const [name, job] = [serviceName(service), stepJobOf(report?.cause)];
    const canRollBack = failure.kind === "update-paused" && hasOtherPreviousTask(service);
    const rollBack = `tsctl service rollback ${name}`;
    const hints: (Hint | false)[] = [
      log.length > 0 && ["To see the whole log", `tsctl service logs ${taskId}`],
      job !== undefined && ["To see the step's log", `tsctl service logs ${job}`],
      ["To see what is wrong", `tsctl why ${name}`],
      canRollBack && !report?.obstacle && ["To roll the service back", rollBack],
      canRollBack && report?.obstacle?.text === NO_PASSING_TASK && ["To roll back, if no migration runs", rollBack],
    ];
    return new DetailedError(
      failureHeadline(failure),
      [...reportClauses(report, findTask).map(failureSentence), ...logLines(task?.place ?? "", log)],
      hints.filter((hint) => hint !== false),
    );
  }
}
