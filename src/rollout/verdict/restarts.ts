/** Says which services a deployment restarts. The module is pure. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { PlannedService } from "../../api/generated/tswarm/v1/deployments.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { isJob } from "../../model/service-spec.js";
import { writesToVolume } from "../../model/volumes/writable-mounts.js";
import { specDifferences } from "../changed-services.js";
import { replacesTasks } from "../plan/service-change.js";

/** The comparison is slow, and each round asks. */
const STARTS_TASKS = new WeakMap<PlannedService, boolean>();

/** Whether the plan gives a service that keeps running its first tasks, or new ones. */
export function startsTasks(planned: PlannedService): boolean {
  return getOrAdd(STARTS_TASKS, planned, () => differsInTasks(planned));
}

function differsInTasks({ before, spec, runsOnce }: PlannedService): boolean {
  if (!spec || runsOnce || isJob(spec)) return false;
  return (
    !before?.spec ||
    isStartedFromZero(before.spec, spec) ||
    isForced(before.spec, spec) ||
    replacesTasks(specDifferences(before.spec, spec))
  );
}

/** Programs crash and answer errors until their database is ready, and nothing tells when it is. */
export function restartsDatabase(services: readonly PlannedService[]): boolean {
  return services.some((one) => writesToVolume(one.spec) && startsTasks(one));
}

function isStartedFromZero({ mode: before }: ServiceSpec, { mode }: ServiceSpec): boolean {
  return (
    before?.$case === "replicated" &&
    mode?.$case === "replicated" &&
    before.value.replicas === 0 &&
    mode.value.replicas > 0
  );
}

function isForced(before: ServiceSpec, spec: ServiceSpec): boolean {
  return spec.task?.forceUpdate !== before.task?.forceUpdate;
}
