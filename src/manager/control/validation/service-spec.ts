/** This module checks what a service may ask for. Texts are SwarmKit's where its clients show them. */

import { isDeepStrictEqual } from "node:util";
import type { ServiceSpec, TaskSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import type { GenericResource, Resources } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { ConstraintError, parseConstraints } from "../../../model/constraint.js";
import { asWritten } from "../../../model/images/service-images.js";
import { labelsOfService } from "../../../model/labels/label-faults.js";
import { isSameEndpoint, meaningOf } from "../../../model/task-meaning.js";
import { invalidArgument } from "../../../rpc/status-error.js";
import { orInvalid } from "../../calls/refusals.js";
import { withoutPull } from "../../orchestrator/dirty.js";
import { checkRestart, checkUpdate } from "./change-policy.js";
import { type ClusterPort, checkEndpoint } from "./endpoint-spec.js";
import { checkName } from "./name.js";
import { checkRuntime } from "./runtime-spec.js";
import type { SpecFeatures } from "./service-labels.js";
import { checkLabels, labelRegistry } from "./service-labels.js";
import { checkServiceTemplates } from "./templates.js";

/** The smallest CPU and memory amounts are SwarmKit's: a thousandth of a CPU, and 4 MiB. */
const MIN_NANO_CPUS = 1e6;
const MIN_MEMORY_BYTES = 4 * 1024 * 1024;
/** Every task is kept in the memory of every manager, so a larger count is refused as a mistake before it exhausts them. */
const MAX_REPLICAS = 1_000_000;

/**
 * Validates the parts of a service specification that do not depend on other objects.
 * @param stored the specification that the service has now, if it exists
 * @param previous the one that it had before
 * @throws StatusError: INVALID_ARGUMENT, or UNIMPLEMENTED for what this version cannot run
 */
export function checkServiceSpec(
  spec: ServiceSpec,
  clusterPorts: readonly ClusterPort[],
  stored: ServiceSpec | undefined,
  features: SpecFeatures,
  previous?: ServiceSpec,
): void {
  checkName(spec.annotations);
  checkLabels(labelsOfService(spec), labelsOfService(stored), labelRegistry(features), labelsOfService(previous));
  for (const feature of features.all) feature.checkSpec?.(spec, stored);
  checkMode(spec);
  if (!spec.task) throw invalidArgument("TaskSpec: missing task specification");
  // What Docker or an earlier release has stored may break a rule, and must not keep the service from being scaled or placed.
  if (!stored || !hasSameRuntime(spec, stored)) checkRuntime(spec.task);
  checkTask(spec.task);
  checkServiceTemplates(spec);
  checkUpdate(spec.update, "update");
  checkUpdate(spec.rollback, "rollback");
  if (!stored || !isSameEndpoint(spec.endpoint, stored.endpoint)) checkEndpoint(spec.endpoint, clusterPorts);
}

/** Whether two specifications run the same, with the same resources, whatever the manager has added to either. */
export function hasSameRuntime(a: ServiceSpec, b: ServiceSpec): boolean {
  const [one, other] = [a, b].map((spec) => {
    const { task } = asWritten(spec);
    const { runtime, resources } = task ? withoutPull(meaningOf(task)) : { runtime: undefined, resources: undefined };
    return [runtime, resources];
  });
  return isDeepStrictEqual(one, other);
}

function checkMode({ mode, update }: ServiceSpec): void {
  switch (mode?.$case) {
    case "replicated":
      checkCount(mode.value.replicas, "Number of replicas");
      return;
    case "global":
      return;
    case "replicatedJob":
      checkCount(mode.value.maxConcurrent, "Maximum concurrent jobs");
      checkCount(mode.value.totalCompletions, "Total completed jobs");
      break;
    case "globalJob":
      break;
    default:
      throw invalidArgument("ServiceSpec: missing service mode: replicated, global, replicated job or global job");
  }
  if (update) throw invalidArgument("Jobs may not have an update config");
}

function checkCount(count: number, what: string): void {
  if (!(count >= 0 && count <= MAX_REPLICAS)) throw invalidArgument(`${what} must be at most ${MAX_REPLICAS}`);
}

function checkTask(task: TaskSpec): void {
  checkResources(task.resources?.limits);
  checkResources(task.resources?.reservations);
  checkRestart(task.restart);
  orInvalid(ConstraintError, () => parseConstraints(task.placement?.constraints ?? []));
}

function checkResources(resources: Resources | undefined): void {
  if (!resources) return;
  const { nanoCpus, memoryBytes, generic } = resources;
  generic.forEach(checkGeneric);
  if (nanoCpus !== 0 && nanoCpus < MIN_NANO_CPUS) {
    throw invalidArgument(`invalid cpu value ${nanoCpus / 1e9}: Must be at least ${MIN_NANO_CPUS / 1e9}`);
  }
  if (memoryBytes !== 0 && memoryBytes < MIN_MEMORY_BYTES) {
    throw invalidArgument(`invalid memory value ${memoryBytes}: Must be at least 4MiB`);
  }
}

/** Checks a generic resource: an amount of a kind, or one value of it by its name. */
function checkGeneric({ resource }: GenericResource): void {
  const kind = resource?.value.kind ?? "";
  if (kind === "") throw invalidArgument("invalid generic resource: its kind is missing");
  const isGood = resource?.$case === "discreteResourceSpec" ? resource.value.value > 0 : resource?.value.value !== "";
  if (!isGood)
    throw invalidArgument(`invalid argument for resource ${kind}: it must be greater than 0, or a named value`);
}
