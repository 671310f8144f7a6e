/** Decides what the return to a release means for each service of a stack. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  ServiceRollback_Action as Action,
  type Release,
  type ReleasedService,
  type RestoreServiceRequest,
  type ServiceRollback,
} from "../../api/generated/tswarm/v1/releases.js";
import { isGood, KEPT_RELEASES, keptReleases, previousRelease } from "../../model/releases.js";
import { hasSchedule, PAUSED_LABEL } from "../../model/schedules/labels.js";
import { asWritten } from "../../model/service-images.js";
import { isJob } from "../../model/service-spec.js";
import { heldNode, withHold } from "../../model/volume-hold.js";
import { failedPrecondition, notFound } from "../../rpc/status-error.js";
import { nameKey, type StoreReader } from "../../store/tables.js";
import { serviceChanges } from "../events/service-events.js";
import { serviceName } from "../names.js";
import { withoutCredentials } from "../registry-credentials.js";
import { missingObjects } from "../task-references.js";
import { releasesOf, servicesOf, stackOf } from "./release-records.js";
import { findRevision } from "./revision-records.js";

/** @param number 0 for the release before the present one @throws StatusError unless the release can be restored */
export function restorableRelease(read: StoreReader, stack: string, number: number): Release {
  const releases = releasesOf(read, stack);
  const wanted = number || previousRelease(releases);
  const release = releases.find((one) => one.number === wanted);
  if (!release) {
    if (servicesOf(read, stack).length === 0) throw notFound(`no such stack: ${stack}`);
    const what = wanted ? `release ${wanted}` : "earlier release";
    throw notFound(`the stack ${stack} has no ${what}: see "tsctl stack history ${stack}"`);
  }
  const obstacle = obstacleOf(read, release, releases);
  if (obstacle) throw failedPrecondition(`release ${wanted} of ${stack} cannot be restored: ${obstacle}`);
  return release;
}

/** Says why a release cannot be restored. @param releases all of its stack */
export function obstacleOf(read: StoreReader, release: Release, releases: readonly Release[]): string | undefined {
  if (!isGood(release)) return "its deployment did not succeed";
  if (!keptReleases(releases).includes(release)) return `only the last ${KEPT_RELEASES} releases are kept`;
  for (const { name, id, revision } of release.services) {
    const spec = findRevision(read, id, revision)?.revision.spec;
    if (!spec) return `the history lacks the settings of service ${name}`;
    const [missing] = missingObjects(read, spec);
    if (missing) return `the ${missing} of service ${name} was removed`;
    const present = serviceNamed(read, name);
    if (present && stackOf(present) !== release.stack) return `the service ${name} is not part of the stack any more`;
    if (present && present.spec?.mode?.$case !== spec.mode?.$case) return `the service ${name} has another mode now`;
  }
  return undefined;
}

export function planRollback(read: StoreReader, release: Release): readonly ServiceRollback[] {
  const restored = release.services.map((released): ServiceRollback => {
    const { action, spec, changes } = planService(read, release, released);
    return { name: released.name, action, spec: asWritten(spec), changes };
  });
  const added = servicesOf(read, release.stack)
    .map(serviceName)
    .filter((name) => !release.services.some((one) => one.name === name));
  return [...restored, ...added.map((name) => ({ name, action: Action.REMOVE, spec: undefined, changes: [] }))];
}

interface ServicePlan extends Pick<ServiceRollback, "action" | "changes"> {
  /** With the digests that the release ran. */
  readonly spec: ServiceSpec;
  readonly present: Service | undefined;
  /** The version that the present service gave the specification. */
  readonly specVersion?: Service["specVersion"];
}

/** Plans the service that a request names. @throws StatusError */
export function planRestore(read: StoreReader, { stack, number, name }: RestoreServiceRequest): ServicePlan {
  const release = restorableRelease(read, stack, number);
  const released = release.services.find((one) => one.name === name);
  if (!released) throw notFound(`release ${number} of ${stack} has no service ${name}`);
  return planService(read, release, released);
}

/** Plans one service of a release that can be restored. */
export function planService(read: StoreReader, release: Release, { name, id, revision }: ReleasedService): ServicePlan {
  const kept = findRevision(read, id, revision)!;
  const present = serviceNamed(read, name);
  const isScaledSince = releasesOf(read, release.stack).some(
    ({ number, origin }) => number > release.number && origin?.scaled.includes(name),
  );
  const old = kept.revision.spec!;
  const spec = present ? withPresentState(old, present.spec!, isScaledSince) : old;
  const changes = present ? serviceChanges({ spec: withoutCredentials(present.spec!) }, { spec }, read) : [];
  const isAwaited = release.origin?.dependencies.some((one) => one.needs === name && one.condition === "completed");
  // An old migration must not run against the present data.
  const runsOnce = isAwaited || (isJob(spec) && !hasSchedule(spec));
  const write = present ? Action.UPDATE : Action.CREATE;
  const action = present && changes.length === 0 ? Action.KEEP : runsOnce ? Action.SKIP : write;
  return { action, spec, changes, present, specVersion: present?.id === id ? kept.specVersion : undefined };
}

/** Keeps what belongs to no release: replicas that no deployment has set, the pause of a schedule, a migration's hold and the count of restarts. */
function withPresentState(old: ServiceSpec, present: ServiceSpec, isScaledSince: boolean): ServiceSpec {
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

function serviceNamed(read: StoreReader, name: string): Service | undefined {
  return read.find("service", "name", nameKey(name))[0];
}
