/** The rules for the releases of a stack: which ones are kept, and which one a rollback returns to. The module is pure. */
import {
  Release_Doubt as Doubt,
  type Release,
  Release_State as State,
} from "../../api/generated/tswarm/v1/releases.js";

/** This many good releases keep their revisions, images, secrets and configs. */
export const KEPT_RELEASES = 5;
/** The present release and the one to return to are kept however many follow that do not converge. */
const KEPT_CONVERGED = 2;
/** This many of the newest releases are listed, and the kept ones. */
const LISTED_RELEASES = 20;
export const MAX_RELEASE_MESSAGE = 200;
export const EMPTY_VOLUMES_FLAG = "--allow-empty-volumes";
/** SwarmKit's request for a rollback has no field for that flag, so it is a label of the request's unused specification. */
export const EMPTY_VOLUMES_MARK = "tswarm-allow-empty-volumes";

/** Whether the release's deployment came to its end without a failure. */
export function isGood({ state }: Pick<Release, "state">): boolean {
  return state === State.DEPLOYED || state === State.DETACHED || state === State.FOUND;
}

/** Nobody has deployed a found release, so messages describe it by the deployment that found it. */
export function releaseName(number: number, isFound: boolean | undefined): string {
  return isFound ? `the version from before release ${number + 1}` : `release ${number}`;
}

export function isFoundRelease(releases: readonly Release[], number: number): boolean {
  return releases.some((one) => one.number === number && one.state === State.FOUND);
}

export function hasConverged(release: Release): boolean {
  return isGood(release) && !release.doubt;
}

/** Failed releases do not count, so that attempts at a repair never push out what has worked. @param releases oldest first, as in all functions here */
export function keptReleases(releases: readonly Release[]): readonly Release[] {
  const good = releases.filter(isGood);
  const kept = [...good.slice(-KEPT_RELEASES), ...good.filter(hasConverged).slice(-KEPT_CONVERGED)];
  return good.filter((release) => kept.includes(release) || release.number === unreachedTarget(releases));
}

/** Returns the releases after the last `down`. Only those describe the present services. */
export function sinceDown(releases: readonly Release[]): readonly Release[] {
  return releases.slice(releases.findLastIndex(({ down }) => down) + 1);
}

/** Returns the target of a rollback that is under way or has failed. */
function unreachedTarget(releases: readonly Release[]): number | undefined {
  const newest = releases.at(-1);
  return (newest && !isGood(newest) && newest.origin?.restores) || undefined;
}

export function expiredReleases(releases: readonly Release[]): readonly Release[] {
  const kept = keptReleases(releases);
  // A kept release finds its networks by the record of the `down` that came after it.
  const isNeeded = (one: Release): boolean =>
    kept.includes(one) || (!!one.down && one.number > (kept[0]?.number ?? Infinity));
  return releases.slice(0, -LISTED_RELEASES).filter((release) => !isNeeded(release));
}

/**
 * Returns the number of the release that a rollback returns to by default: the last converged one before the present one. After a rollback, the present
 * one is that which was restored, so a second rollback goes further back, and not to the bad release. A rollback that has failed is tried again.
 */
export function previousRelease(releases: readonly Release[]): number | undefined {
  const newest = releases.at(-1);
  if (!newest) return undefined;
  let present = newest.number;
  for (const { number, origin } of releases.toReversed()) {
    if (number === present && origin?.restores) present = origin.restores;
  }
  return unreachedTarget(releases) ?? lastWorking(releases.filter(({ number }) => number < present));
}

/** Returns the last release that has converged or, where none has, the last one that was not seen to fail. */
export function lastWorking(releases: readonly Release[]): number | undefined {
  return (releases.findLast(hasConverged) ?? releases.findLast(({ doubt }) => doubt === Doubt.UNPROVEN))?.number;
}
