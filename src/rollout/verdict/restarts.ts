/** Says which services a deployment restarts. The module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { PlannedService } from "../../api/generated/tswarm/v1/deployments.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { isSocketMount } from "../../model/docker/docker-socket.js";
import { isJob } from "../../model/service-spec.js";
import type { PlanFacts } from "../../model/verdict/facts.js";
import { writableMounts, writesToVolume } from "../../model/volumes/writable-mounts.js";
import { serviceName } from "../../operations/objects.js";
import { specDifferences } from "../changed-services.js";
import { replacesTasks } from "../plan/service-change.js";
import type { RolloutPlan } from "../steps.js";

/** The comparison is slow, and each round asks. */
const STARTS_TASKS = new WeakMap<PlannedService, boolean>();
const INDEXES = new WeakMap<RolloutPlan, PlanIndex>();

interface PlanIndex {
  readonly byName: ReadonlyMap<string, PlannedService>;
  /** The services that write to a volume, and get new tasks. */
  readonly writers: readonly PlannedService[];
}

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

/** @param isWritten whether the deployment has written the service */
export function planFacts(plan: RolloutPlan, service: Service, isWritten: boolean): PlanFacts {
  const { writers } = indexOf(plan);
  const planned = plannedService(plan, service);
  const isJudged = isWritten && !plan.isUndo && !plan.detach && !plan.origin?.restores;
  return {
    isUpdate: isJudged && planned !== undefined && replacesVersion(planned) && !isJob(service.spec),
    restartsDatabase: writers.some((one) => one !== planned && hasOtherVolume(one.spec, service.spec)),
  };
}

export function plannedService(plan: RolloutPlan, service: Service): PlannedService | undefined {
  return indexOf(plan).byName.get(serviceName(service));
}

function indexOf(plan: RolloutPlan): PlanIndex {
  return getOrAdd(INDEXES, plan, () => ({
    byName: new Map(plan.services.map((one) => [one.name, one])),
    writers: plan.services.filter((one) => writesToVolume(one.spec) && startsTasks(one)),
  }));
}

/** A service that is written although the plan has no change for it gets another attempt. */
function replacesVersion(planned: PlannedService): boolean {
  return planned.before !== undefined && !planned.runsOnce && (!planned.spec || startsTasks(planned));
}

/** A worker that shares the uploads of a web service is not its database. */
function hasOtherVolume(writer: ServiceSpec | undefined, user: ServiceSpec | undefined): boolean {
  const shared = writableMounts(user).flatMap(({ source }) => source || []);
  return writableMounts(writer).some((mount) => !isSocketMount(mount) && !shared.includes(mount.source));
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
