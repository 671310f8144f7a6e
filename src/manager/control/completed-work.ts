/** Refuses the rollback of a service that would repeat a one-time task, such as an earlier schema migration. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { isScheduled } from "../../model/schedules/labels.js";
import { isJob } from "../../model/service-spec.js";
import { isComplete } from "../../model/task-states.js";
import type { ServiceVersion } from "../../model/updates/last-converged.js";
import { rerunsSchemaMigration } from "../../model/updates/rollback-target.js";
import { failedPrecondition } from "../../rpc/status-error.js";
import type { StoreReader } from "../../store/tables.js";
import { serviceName } from "../calls/names.js";
import { specVersionOf } from "../orchestrator/new-task.js";
import type { ServiceWrite } from "./hooks.js";

/** @throws StatusError (FAILED_PRECONDITION) */
export function refuseRepeatedWork({ path, spec, stored, revisionVersion }: ServiceWrite, read: StoreReader): void {
  const specVersion = path === "rollback-to" ? revisionVersion : stored!.previousSpecVersion;
  if (!repeatsWork({ spec, specVersion }, stored!, read.find("task", "service", stored!.id))) return;
  const name = serviceName(stored!);
  throw failedPrecondition(
    `cannot roll back service ${name}; the service runs once and exits, and a rollback would run its earlier version again; ` +
      `to run that version on purpose, update the service to its image and settings; to list them, run "tsctl service history ${name}"`,
  );
}

function repeatsWork(target: ServiceVersion, present: Service, tasks: readonly Task[]): boolean {
  if (isScheduled({ ...present, spec: target.spec, previousSpec: present.spec })) return false;
  const { mode } = target.spec!;
  if (mode?.$case === "replicated" && mode.value.replicas === 0) return false;
  if (mode?.$case === "replicatedJob" && mode.value.totalCompletions === 0) return false;
  if (!isJob(target.spec)) return rerunsSchemaMigration(target, present, tasks, false);
  // Every write starts a job. If the history has lost the version's tasks, any completed task counts.
  const own = tasks.filter((task) => specVersionOf(task) === specVersionOf(target));
  return (own.length > 0 ? own : tasks).some(isComplete);
}
