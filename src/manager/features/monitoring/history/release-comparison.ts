/** Compares what a stack runs with its releases. Any client may have written its services. The module is pure. */
import { isDeepStrictEqual } from "node:util";
import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { type Release, type ReleasedService, ReleaseOrigin } from "../../../../api/generated/tswarm/v1/releases.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { specChanges } from "../../../../model/history/spec-changes.js";
import { hasSchedule, PAUSED_LABEL } from "../../../../model/schedules/labels.js";
import { hasRunToEnd, mayFinish, runsToCompletion, wouldRunAgain } from "../../../../model/stacks/runs-once.js";
import { withoutStop, withStopOf } from "../../../../model/stacks/user-stop.js";
import { heldNode, withHold } from "../../../../model/volumes/migration-hold.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import { specVersionOf } from "../../../orchestrator/new-task.js";
import { withoutCredentials } from "../../../task-rules/registry-credentials.js";
import { findRevision } from "./revision-records.js";

const BY_NAME = new WeakMap<Release, ReadonlyMap<string, ReleasedService>>();

export function releasedAs(release: Release, name: string): ReleasedService | undefined {
  return getOrAdd(BY_NAME, release, () => new Map(release.services.map((one) => [one.name, one]))).get(name);
}

/** Whether a service is as a release has left it, apart from what belongs to no release. */
export function matchesRelease(read: StoreReader, service: Service, release: Release | undefined): boolean {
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
    services.every((service) => releases.some((release) => matchesRelease(read, service, release)))
  );
}

/**
 * Gives a released specification the state that no rollback changes: replicas that no deployment has set, the pause of
 * a schedule, a migration hold, the count of restarts, and whether the service is stopped.
 */
export function withPresentState(released: ServiceSpec, live: ServiceSpec, isScaledSince: boolean): ServiceSpec {
  const [old, present] = [withoutStop(released), withoutStop(live)];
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
  return withStopOf(live, withHold(spec, heldNode(present)));
}

/** Whether the service runs to completion, as a schema migration does, by itself or in one of the releases. */
export function runsOnce(spec: ServiceSpec, releases: readonly Release[], tasks?: readonly Task[]): boolean {
  return runsToCompletion(spec, isAwaited(spec, releases), tasks);
}

/** Whether others wait for the service to complete in one of the releases. */
export function isAwaited({ annotations }: ServiceSpec, releases: readonly Release[]): boolean {
  return releases.some(({ origin }) =>
    origin?.dependencies.some(({ needs, condition }) => needs === annotations?.name && condition === "completed"),
  );
}

/**
 * Marks the schema migrations that no service waits for, since their tasks are gone after a prune and no rollback may
 * run them again. The mark is a dependency without a service.
 */
export function withSchemaMigrations(read: StoreReader, release: Release, earlier: readonly Release[]): Release {
  const named = release.origin?.dependencies.filter(({ service }) => service !== "") ?? [];
  const having = (dependencies: typeof named): Release => ({
    ...release,
    origin: ReleaseOrigin.fromPartial({ ...release.origin, dependencies }),
  });
  const plain = release.origin ? having(named) : release;
  const further = release.services.flatMap(({ id, name, revision }) => {
    const spec = read.get("service", id)!.spec!;
    const tasks = read.find("task", "service", id);
    const same = earlier.filter((one) => isDeepStrictEqual(releasedAs(one, name), { name, id, revision }));
    const isUnnamed = runsOnce(spec, same, hasRunToEnd(spec, tasks) ? tasks : []) && !runsOnce(spec, [plain]);
    return isUnnamed ? completionMark(name) : [];
  });
  return further.length > 0 ? having([...named, ...further]) : plain;
}

/** Marks the services that have completed since the release was made, so that a rollback does not run them again. */
export function withFinished(read: StoreReader, release: Release): Release {
  const finished = release.services.filter(({ id }) => {
    const service = read.get("service", id);
    if (!service?.spec || !mayFinish(service.spec) || runsOnce(service.spec, [release])) return false;
    return matchesRelease(read, service, release) && wouldRunAgain(service, read.find("task", "service", id));
  });
  if (finished.length === 0) return release;
  const dependencies = [...(release.origin?.dependencies ?? []), ...finished.map(({ name }) => completionMark(name))];
  return { ...release, origin: ReleaseOrigin.fromPartial({ ...release.origin, dependencies }) };
}

function completionMark(needs: string): ReleaseOrigin["dependencies"][number] {
  return { service: "", needs, condition: "completed", isOptional: false };
}
