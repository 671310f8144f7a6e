/** Detects a half-deployed release, which only some services have. It compares the services, whoever wrote them. */

import { isDeepStrictEqual } from "node:util";
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { UpdateStatus_UpdateState as UpdateState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { HalfRelease } from "../../../../api/generated/tswarm/v1/deployments.js";
import { type Release, Release_State as State } from "../../../../api/generated/tswarm/v1/releases.js";
import { compareTimes } from "../../../../api/time.js";
import { hasConverged, isGood } from "../../../../model/stacks/releases.js";
import { isStoppedByUser } from "../../../../model/stacks/user-stop.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import { matchesRelease, releasedAs, runsOnce } from "../../monitoring/history/release-comparison.js";

/** Whether a service has the newest release or an earlier one; undefined if it was changed outside of both. */
type Side = "ahead" | "behind" | undefined;

interface ReleaseIntent {
  /** The services that were to be written; none if the client has not told. */
  readonly names: readonly string[];
  sideOf(service: Service): Side;
}

/** @param releases oldest first */
export function halfRelease(
  read: StoreReader,
  services: readonly Service[],
  releases: readonly Release[],
): HalfRelease | undefined {
  const newest = releases.at(-1);
  if (!newest || isGood(newest)) return undefined;
  const { number, state, time, author, origin } = newest;
  const goal = releases.find((one) => one.number === origin?.restores);
  const { names, sideOf } = goal ? rollbackIntent(read, releases, goal) : deploymentIntent(read, releases);
  // Neither an undo nor a rollback reverts a schema migration, so those are on neither side.
  const skipsOneShots = goal !== undefined || state === State.FAILED;
  const sides = new Map<string, Side>(names.map((name) => [name, releasedAs(newest, name) ? undefined : "behind"]));
  for (const service of services)
    sides.set(serviceName(service), skipsOneShots && runsOnce(service.spec!, [newest]) ? undefined : sideOf(service));
  const on = (wanted: Side): string[] => [...sides].flatMap(([name, side]) => (side === wanted ? name : []));
  const half = { number, state, time, author, ahead: on("ahead"), behind: on("behind"), isGuess: names.length === 0 };
  return half.ahead.length > 0 && half.behind.length > 0 ? half : undefined;
}

function deploymentIntent(read: StoreReader, releases: readonly Release[]): ReleaseIntent {
  const newest = releases.at(-1)!;
  const { written: names = [], scaled = [] } = newest.origin ?? {};
  const written = new Set(names);
  const earlier = releases.slice(Math.max(0, releases.findLastIndex(hasConverged)), -1);
  const sideOf = (service: Service): Side => {
    const name = serviceName(service);
    const update = service.updateStatus;
    const state = update?.startedAt && compareTimes(update.startedAt, newest.time) > 0 ? update.state : undefined;
    const isUnchanged = isUnchangedSince(read, service, newest);
    if (isUnchanged && state === UpdateState.PAUSED) return "behind";
    const same = earlier.filter((one) => matchesRelease(read, service, one));
    // A file may return a service to an earlier version, or change only its replicas, which are not compared.
    const mayHaveIt = state === undefined ? scaled.includes(name) : state < UpdateState.ROLLBACK_STARTED;
    // A retry writes the same specifications as new revisions, so equal content does not make a service old.
    const isOld = same.some((one) => isGood(one) || isDeepStrictEqual(releasedAs(one, name), releasedAs(newest, name)));
    if (isOld && !mayHaveIt && (written.size === 0 || written.has(name))) return "behind";
    // No update rolls a stopped service back, so it may still have the version of an earlier release that has failed.
    if (same.length > 0 && isStoppedByUser(service.spec)) return undefined;
    return (isUnchanged || same.length > 0) && !same.some(isGood) ? "ahead" : undefined;
  };
  return { names, sideOf };
}

function rollbackIntent(read: StoreReader, releases: readonly Release[], goal: Release): ReleaseIntent {
  const before = releases.findLast((one) => isGood(one) || one.origin?.restores !== goal.number);
  const sideOf = (service: Service): Side => {
    if (matchesRelease(read, service, goal)) return matchesRelease(read, service, before) ? undefined : "ahead";
    return isUnchangedSince(read, service, releases.at(-1)!) ? "behind" : undefined;
  };
  return { names: goal.services.map(({ name }) => name), sideOf };
}

/** Whether a service is unchanged since a release. An unfinished release lists no services, so all of them count. */
function isUnchangedSince(read: StoreReader, service: Service, release: Release): boolean {
  return release.state === State.UNFINISHED || matchesRelease(read, service, release);
}
