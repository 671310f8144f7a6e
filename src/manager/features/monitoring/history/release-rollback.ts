/** Decides what the return to a release means for each service of a stack. */

import { isDeepStrictEqual } from "node:util";
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import type { RollbackChoices } from "../../../../api/generated/tswarm/v1/history.js";
import {
  ServiceRollback_Action as Action,
  Release_Doubt as Doubt,
  type PlanRollbackResponse,
  type Release,
  type ReleasedService,
  type RestoreServiceRequest,
  type ServiceRollback,
  Release_State as State,
} from "../../../../api/generated/tswarm/v1/releases.js";
import { asWritten } from "../../../../model/images/service-images.js";
import {
  hasConverged,
  isGood,
  KEPT_RELEASES,
  keptReleases,
  lastWorking,
  previousRelease,
} from "../../../../model/stacks/releases.js";
import type { ManualRollback } from "../../../../model/updates/manual-rollback.js";
import { outcomeOf } from "../../../../model/updates/rollback-choices.js";
import { rerunsSchemaMigration } from "../../../../model/updates/rollback-target.js";
import { failedPrecondition, notFound } from "../../../../rpc/status-error.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import { serviceChanges } from "../../../events/service-events.js";
import { specVersionOf } from "../../../orchestrator/new-task.js";
import { rollbackByHand } from "../../../task-rules/kept-restrictions.js";
import { withoutCredentials } from "../../../task-rules/registry-credentials.js";
import { missingObjects } from "../../../task-rules/task-references.js";
import { routeSecrets } from "../../ingress/route-secrets.js";
import { withPresentNetworks } from "./project-down.js";
import { isAwaited, isMixOf, releasedAs, withPresentState } from "./release-comparison.js";
import { judgedReleases, unrecordedRelease } from "./release-convergence.js";
import { releasesOf, servicesOf, stackOf } from "./release-records.js";
import { guardingServices, releaseBasis } from "./release-restrictions.js";
import { type ReplacedSince, replacedSince } from "./replaced-since.js";
import { findRevision } from "./revision-records.js";

/** Returns the release that a rollback without a target returns to. */
export function defaultTarget(read: StoreReader, stack: string): number | undefined {
  const releases = judgedReleases(read, stack);
  return isChangedSince(read, releases) ? lastWorking(releases) : previousRelease(releases);
}

/** Returns the newest release if a project's default has undone it, and nobody has changed a service since. */
export function undoneRelease(read: StoreReader, stack: string): Release | undefined {
  const newest = releasesOf(read, stack).at(-1);
  const isAsUndone = newest?.undone && isDeepStrictEqual(newest.undone.specVersions, specVersionsOf(read, stack));
  return isAsUndone && !isGood(newest) ? newest : undefined;
}

export function specVersionsOf(read: StoreReader, stack: string): Record<string, number> {
  return Object.fromEntries(servicesOf(read, stack).map((service) => [service.id, specVersionOf(service)]));
}

/** Whether another client has changed the stack since its newest, good release. A partial rollback does not count. */
function isChangedSince(read: StoreReader, releases: readonly Release[]): boolean {
  const newest = releases.at(-1);
  if (!newest || !isGood(newest)) return false;
  const previous = previousRelease(releases);
  const both = releases.filter((one) => one === newest || one.number === previous);
  return !isMixOf(read, servicesOf(read, newest.stack), both);
}

/** Says what a rollback undoes or passes over, beyond the newest release. */
export function rollbackNotes(read: StoreReader, { stack, number }: Release): readonly string[] {
  const releases = judgedReleases(read, stack);
  const newest = releases.at(-1)!;
  const isChanged = isChangedSince(read, releases);
  return [
    ...releases
      .filter((one) => one.number >= number && !hasConverged(one) && (one !== newest || isChanged))
      .map((one) => `release ${one.number} did not converge${one.number === number ? "" : ", and is skipped"}`),
    ...(isChanged
      ? [
          `the services were changed after release ${newest.number}; ` +
            "the rollback undoes these changes, but first saves them in the history as a release",
        ]
      : []),
  ];
}

/**
 * @param number 0 for the release before the present one
 * @param name the only service to check
 * @throws StatusError unless the release can be restored
 */
export function restorableRelease(read: StoreReader, stack: string, number: number, name?: string): Release {
  const releases = releasesOf(read, stack);
  const wanted = number || defaultTarget(read, stack);
  const release = releases.find((one) => one.number === wanted);
  if (!release) {
    if (servicesOf(read, stack).length === 0) throw notFound(`no such stack: ${stack}`);
    if (!wanted && releases.length === 0) {
      throw notFound(
        `the stack ${stack} has no earlier release, because tsctl has not deployed it; to roll back one of its services, run "tsctl service rollback SERVICE"`,
      );
    }
    const what = wanted
      ? `release ${wanted}`
      : `earlier release${releases.some(({ doubt }) => doubt) ? " that is known to have run successfully" : ""}`;
    throw notFound(`the stack ${stack} has no ${what}; to list its releases, run "tsctl stack history ${stack}"`);
  }
  const obstacle = obstacleOf(read, release, releases, name);
  if (obstacle)
    throw failedPrecondition(
      `release ${wanted} of ${stack} cannot be restored: ${obstacle}; to list the other releases, run "tsctl stack history ${stack}"`,
    );
  return release;
}

/** Says why a release cannot be restored. @param releases all of its stack */
export function obstacleOf(
  read: StoreReader,
  release: Release,
  releases: readonly Release[],
  only?: string,
): string | undefined {
  if (!isGood(release)) return "its deployment did not succeed";
  if (!keptReleases(releases).includes(release)) return `only the last ${KEPT_RELEASES} releases are kept`;
  if (releases.at(-1)?.down && servicesOf(read, release.stack).length === 0)
    return 'the project is down, so "tsctl up" has to start it first';
  for (const { name, id, revision } of release.services) {
    if (only !== undefined && name !== only) continue;
    const kept = findRevision(read, id, revision)?.revision.spec;
    if (!kept) return `the settings of service ${name} are no longer in the history`;
    const spec = withPresentNetworks(read, kept, releases);
    const ofRoutes = routeSecrets(read, spec).filter((one) => read.find("secret", "name", nameKey(one)).length === 0);
    const [missing] = [...missingObjects(read, spec), ...ofRoutes.map((one) => `secret ${one}`)];
    if (missing) return `the ${missing} of service ${name} was removed`;
    const present = serviceNamed(read, name);
    if (present && stackOf(present) !== release.stack) return `the service ${name} is not part of the stack any more`;
    if (present && present.spec?.mode?.$case !== spec.mode?.$case) return `the service ${name} has another mode now`;
  }
  return undefined;
}

/** @throws StatusError when access would open */
export function planRollback(
  read: StoreReader,
  release: Release,
  choices: RollbackChoices | undefined,
): Pick<PlanRollbackResponse, "services" | "outcome"> {
  const state = stateOfStack(read, release.stack);
  const restored = release.services.map((one) => ({
    ...planService(read, release, one, state, choices),
    name: one.name,
  }));
  const added = servicesOf(read, release.stack).filter((service) => !releasedAs(release, serviceName(service)));
  const guards = choices?.allowsOpening ? [] : guardingServices(read, added, restored);
  const written = restored.filter(({ action }) => action !== Action.SKIP);
  const notes = [
    ...written.flatMap((one) => one.notes),
    ...guards.map(
      (one) =>
        `service ${serviceName(one)} is not removed, because its URLs would then reach another service without its access rules`,
    ),
  ];
  const removal = (service: Service): ServiceRollback => ({
    name: serviceName(service),
    action: Action.REMOVE,
    spec: undefined,
    changes: [],
  });
  return {
    services: [
      ...restored.map(({ name, action, spec, changes }) => ({ name, action, spec: asWritten(spec), changes })),
      ...added.map((service) => (guards.includes(service) ? unchanged(service) : removal(service))),
    ],
    outcome: outcomeOf(
      notes,
      written.flatMap(({ replaced }) => replaced),
      choices,
    ),
  };
}

/** Plans a rollback that changes nothing. It names all services, since a client takes the others for removed. */
export function unchangedServices(read: StoreReader, stack: string): readonly ServiceRollback[] {
  return servicesOf(read, stack).map(unchanged);
}

function unchanged(service: Service): ServiceRollback {
  const spec = asWritten(withoutCredentials(service.spec!));
  return { name: serviceName(service), action: Action.KEEP, spec, changes: [] };
}

interface StackState {
  readonly releases: readonly Release[];
  /** Whether the stack runs what no release has recorded yet, and that has not failed. */
  readonly isChangedByHand: boolean;
}

function stateOfStack(read: StoreReader, stack: string): StackState {
  const releases = judgedReleases(read, stack);
  // A rollback that is under way has recorded that already.
  if (releases.at(-1)?.state === State.UNFINISHED) return { releases, isChangedByHand: false };
  const found = unrecordedRelease(read, servicesOf(read, stack), releases);
  return { releases, isChangedByHand: found !== undefined && found.doubt !== Doubt.BROKEN };
}

interface RestoredService extends Pick<ServiceRollback, "action" | "changes">, ManualRollback, ReplacedSince {
  /** With the digests that the release ran. */
  readonly spec: ServiceSpec;
  readonly present: Service | undefined;
  /** The version that the present service gave the specification. */
  readonly specVersion?: Service["specVersion"];
}

/** Plans the service that a request names. @throws StatusError */
export function planRestore(read: StoreReader, { stack, number, name }: RestoreServiceRequest): RestoredService {
  const release = restorableRelease(read, stack, number, name);
  const released = release.services.find((one) => one.name === name);
  if (!released) throw notFound(`release ${number} of ${stack} has no service ${name}`);
  return planService(read, release, released, stateOfStack(read, stack), rollbackOrigin(read, stack, number)?.choices);
}

/** Returns what the author of the rollback that is under way has asked for. */
export function rollbackOrigin(read: StoreReader, stack: string, number: number): Release["origin"] {
  const origin = releasesOf(read, stack).at(-1)?.origin;
  return origin?.restores === number ? origin : undefined;
}

/** Plans one service of a release that can be restored. */
function planService(
  read: StoreReader,
  release: Release,
  { name, id, revision }: ReleasedService,
  { releases, isChangedByHand }: StackState,
  choices: RollbackChoices | undefined,
): RestoredService {
  const kept = findRevision(read, id, revision)!;
  const present = serviceNamed(read, name);
  const later = releases.filter(({ number }) => number > release.number);
  const isScaledSince = later.some(({ origin }) => origin?.scaled.includes(name));
  const old = withPresentNetworks(read, kept.revision.spec!, releases);
  const earlier = present ? withPresentState(old, present.spec!, isScaledSince) : old;
  const { spec: restricted, notes } = rollbackByHand(
    read,
    releaseBasis(read, release, earlier, present),
    earlier,
    choices,
  );
  const { spec, replaced } = replacedSince(read, releases, present, restricted, choices, isChangedByHand);
  const changes = present ? serviceChanges({ spec: withoutCredentials(present.spec!) }, { spec }, read) : [];
  // A release that records other clients' writes has no `depends_on`, so the later releases are asked too.
  const awaited = isAwaited(spec, release.state === State.FOUND ? [release, ...later] : [release]);
  const tasks = read.find("task", "service", id);
  const isSkipped = rerunsSchemaMigration({ spec, specVersion: kept.specVersion }, present, tasks, awaited);
  const write = present ? Action.UPDATE : Action.CREATE;
  const action = present && changes.length === 0 ? Action.KEEP : isSkipped ? Action.SKIP : write;
  return {
    action,
    spec,
    changes,
    notes,
    replaced,
    present,
    specVersion: present?.id === id ? kept.specVersion : undefined,
  };
}

export function serviceNamed(read: StoreReader, name: string): Service | undefined {
  return read.find("service", "name", nameKey(name))[0];
}
