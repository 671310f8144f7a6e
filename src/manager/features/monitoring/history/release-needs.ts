/** Lists the secrets, configs and networks that kept releases need, so that clean-ups spare them. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import type { Release } from "../../../../api/generated/tswarm/v1/releases.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { STACK_LABEL } from "../../../../model/labels/stack-labels.js";
import type { NewEvent } from "../../../../store/cause.js";
import type { StoreEvent } from "../../../../store/change.js";
import { Overlay } from "../../../../store/overlay.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import { specDependencies } from "../../../task-rules/task-references.js";
import { routeSecrets } from "../../ingress/route-secrets.js";
import { allKeptReleases, releasesOf } from "./release-records.js";
import { findRevision } from "./revision-records.js";

interface ReleasedSpec {
  readonly id: string;
  readonly spec: ServiceSpec;
}

/** A cache, since a clean-up asks once for each object that it removes. */
const SPECS = new WeakMap<Release, readonly ReleasedSpec[]>();

export function releasedSpecs(read: StoreReader, release: Release): readonly ReleasedSpec[] {
  return getOrAdd(SPECS, release, () =>
    release.services.flatMap(({ id, revision }) => {
      const spec = findRevision(read, id, revision)?.revision.spec;
      return spec ? { id, spec } : [];
    }),
  );
}

function idsNeededBy(read: StoreReader, release: Release): readonly string[] {
  return releasedSpecs(read, release).flatMap(({ spec }) => [
    ...(spec.task ? specDependencies(spec.task) : []).map(({ id }) => id),
    ...routeSecrets(read, spec).flatMap((name) => read.find("secret", "name", nameKey(name))[0]?.id ?? []),
    ...[...(spec.task?.networks ?? []), ...spec.networks].map(({ target }) => target),
  ]);
}

/**
 * Lists the secrets, configs and networks that a kept release of any stack needs.
 * @param owner the stack that has created them; empty for all objects
 */
export function neededIds(read: StoreReader, owner: string): readonly string[] {
  const ids = new Set(allKeptReleases(read).flatMap((release) => idsNeededBy(read, release)));
  return [...ids].filter((id) => {
    const object = read.get("secret", id) ?? read.get("config", id) ?? read.get("network", id);
    return owner === "" || object?.spec?.annotations?.labels[STACK_LABEL] === owner;
  });
}

/** Makes the event of a removal name the releases that needed the object. */
export function withEndedReleases(event: NewEvent, { kind, object }: StoreEvent, read: StoreReader): NewEvent {
  const before = new Overlay(read);
  before.put(kind, object);
  const ended = allKeptReleases(read).filter((release) => {
    const [had, has] = [idsNeededBy(before, release), idsNeededBy(read, release)];
    // A network that `down` removes returns with the next deployment.
    if (releasesOf(read, release.stack).some(({ down }) => down?.networkNames[object.id])) return false;
    // A route falls back to an earlier version of its secret.
    return had.includes(object.id) && (has.includes(object.id) || has.length < had.length);
  });
  return withReleaseNames(event, ended);
}

/** Adds to the event of a removal which releases can no longer be restored. */
export function withReleaseNames(event: NewEvent, ended: readonly Release[]): NewEvent {
  if (ended.length === 0) return event;
  const releases = ended.map(({ stack, number }) => `${stack}/${number}`).join();
  const texts = [...Map.groupBy(ended, ({ stack }) => stack)].map(
    ([stack, some]) =>
      `release${some.length > 1 ? "s" : ""} ${some.map(({ number }) => number).join(", ")} of ${stack}`,
  );
  const message = `${event.message}, which ends ${texts.join(" and ")}`;
  return { ...event, message, attributes: { ...event.attributes, releases }, warning: true };
}
