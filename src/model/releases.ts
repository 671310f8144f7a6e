/** The rules for the releases of a stack: which ones are kept, and which one a rollback returns to. The module is pure. */
import { type Release, Release_State as State } from "../api/generated/tswarm/v1/releases.js";

/** This many good releases keep their revisions, images, secrets and configs. */
export const KEPT_RELEASES = 5;
/** This many of the newest releases are listed, and the kept ones. */
const LISTED_RELEASES = 20;
export const MAX_RELEASE_MESSAGE = 200;
/** Begins the update status of a service that returns to a release. */
export const RELEASE_ROLLBACK = "manually requested rollback to release";

/** Whether the release's deployment came to its end without a failure. */
export function isGood({ state }: Pick<Release, "state">): boolean {
  return state === State.DEPLOYED || state === State.DETACHED || state === State.FOUND;
}

/** Failed releases do not count, so that attempts at a repair never push out what has worked. @param releases oldest first, as in all functions here */
export function keptReleases(releases: readonly Release[]): readonly Release[] {
  return releases.filter(isGood).slice(-KEPT_RELEASES);
}

export function expiredReleases(releases: readonly Release[]): readonly Release[] {
  const kept = keptReleases(releases);
  return releases.slice(0, -LISTED_RELEASES).filter((release) => !kept.includes(release));
}

/**
 * Returns the number of the release that a rollback returns to by default: the last good one before the present one. After a rollback, the present
 * one is that which was restored, so a second rollback goes further back, and not to the bad release. A rollback that has failed is tried again.
 */
export function previousRelease(releases: readonly Release[]): number | undefined {
  const newest = releases.at(-1);
  if (!newest) return undefined;
  if (newest.origin?.restores && !isGood(newest)) return newest.origin.restores;
  let present = newest.number;
  for (const { number, origin } of releases.toReversed()) {
    if (number === present && origin?.restores) present = origin.restores;
  }
  return releases.findLast((release) => release.number < present && isGood(release))?.number;
}
