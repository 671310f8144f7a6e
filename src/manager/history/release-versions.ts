/** Compares what a stack runs with its releases. Any client may have written its services. The module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Release, ReleasedService } from "../../api/generated/tswarm/v1/releases.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { hasSchedule, PAUSED_LABEL } from "../../model/schedules/labels.js";
import { isJob } from "../../model/service-spec.js";
import { specChanges } from "../../model/spec-changes.js";
import { heldNode, withHold } from "../../model/volume-hold.js";
import type { StoreReader } from "../../store/tables.js";
import { serviceName } from "../names.js";
import { specVersionOf } from "../orchestrator/new-task.js";
import { withoutCredentials } from "../registry-credentials.js";
import { findRevision } from "./revision-records.js";

const BY_NAME = new WeakMap<Release, ReadonlyMap<string, ReleasedService>>();

export function releasedAs(release: Release, name: string): ReleasedService | undefined {
  return getOrAdd(BY_NAME, release, () => new Map(release.services.map((one) => [one.name, one]))).get(name);
}

/** Whether a service is as a release has left it, apart from what belongs to no release. */
export function isAsIn(read: StoreReader, service: Service, release: Release | undefined): boolean {
  const released = release && releasedAs(release, serviceName(service));
  if (!released) return false;
  const kept = findRevision(read, released.id, released.revision);
  // A specification that is too large for a revision cannot be compared.
  if (!kept) return released.revision === 0;
  if (released.id === service.id && specVersionOf(kept) === specVersionOf(service)) return true;
  const present = withoutCredentials(service.spec!);
  return specChanges(present, withPresentState(kept.revision.spec!, present, false)).length === 0;
}

/** Whether each service is as in one of the releases, and none is gone that all of them have. */
export function isMixOf(read: StoreReader, services: readonly Service[], releases: readonly Release[]): boolean {
  const names = new Set(services.map(serviceName));
  const isGone = ({ name }: ReleasedService) => !names.has(name) && releases.every((one) => releasedAs(one, name));
  return (
    !releases[0]?.services.some(isGone) &&
    services.every((service) => releases.some((release) => isAsIn(read, service, release)))
  );
}

/**
 * Keeps what belongs to no release: replicas that no deployment has set, the pause of a schedule, a migration's hold
 * and the count of restarts.
 */
export function withPresentState(old: ServiceSpec, present: ServiceSpec, isScaledSince: boolean): ServiceSpec {
  const { [PAUSED_LABEL]: _, ...labels } = old.annotations!.labels;
  const paused = hasSchedule(present)
    ? present.annotations?.labels[PAUSED_LABEL]
    : old.annotations!.labels[PAUSED_LABEL];
  const spec = {
    ...old,
    annotations: { ...old.annotations!, labels: paused === undefined ? labels : { ...labels, [PAUSED_LABEL]: paused } },
    mode: old.mode?.$case === "replicated" && !isScaledSince ? present.mode : old.mode,
    task: old.task && { ...old.task, forceUpdate: present.task?.forceUpdate ?? 0 },
  };
  return withHold(spec, heldNode(present));
}

/** Whether a write would run the service to its end: it is a job, or in one of the releases others wait for that. */
export function runsOnce(spec: ServiceSpec, releases: readonly Release[]): boolean {
  const isAwaited = ({ origin }: Release) =>
    origin?.dependencies.some(({ needs, condition }) => needs === spec.annotations?.name && condition === "completed");
  return (isJob(spec) && !hasSchedule(spec)) || releases.some(isAwaited);
}
