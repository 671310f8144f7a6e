/** The rules for the paths that an image declares with VOLUME, in a Compose project. The module is pure. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type Mount, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { KeptVolume } from "../../api/generated/tswarm/v1/volumes.js";
import { mountsOf } from "../workload.js";
import { cleanPath } from "./volume-directories.js";

/** On a mount that `tsctl up` has added for a VOLUME of the image. */
export const IMAGE_VOLUME_LABEL = "com.tswarm.image-volume";
/** How long a node keeps an anonymous volume once its container is gone. */
export const KEPT_MS = 7 * 24 * 60 * 60 * 1000;

/** The end of the name of a volume that `tsctl up -V` has put in the place of another. */
export const RENEWAL = /\.renewed-\d{14}$/;

const DISPOSABLE = /^\/(?:tmp|run|dev|proc|sys|var\/(?:tmp|run|lock|cache|log))(?:\/|$)/;

/** Whether a path holds, by convention, nothing that a program needs after a restart. */
export function isDisposable(path: string): boolean {
  return DISPOSABLE.test(path);
}

export function isOfImage({ volumeOptions }: Mount): boolean {
  return volumeOptions?.labels[IMAGE_VOLUME_LABEL] !== undefined;
}

/** Whether a mount's source names an anonymous volume, as it does after a takeover or once one is brought back. */
export function namesAnonymous(source: string): boolean {
  return /(?:^|\}\})[0-9a-f]{64}(?:$|\{\{)/.test(source);
}

/** Whether somebody has chosen what a service has at a path, so that it does not miss the files of an earlier task. */
export function hasChosenMount(spec: ServiceSpec | undefined, path: string): boolean {
  const mount = mountsOf(spec).find(({ target }) => cleanPath(target) === path);
  if (!mount || (mount.type === MountType.VOLUME && mount.source === "")) return false;
  return !isOfImage(mount) || namesAnonymous(mount.source);
}

/**
 * Returns the volumes that are worth keeping, for each path of each replica: the largest, and then the last one if
 * that is another. A server that starts empty again and again fills new volumes, and must not push out the one with
 * its data. So among equals the oldest counts as the largest, and a volume that was too large to measure beats all.
 */
export function largestAndLast<T extends KeptVolume>(volumes: readonly T[]): readonly (readonly T[])[] {
  const sizeOf = ({ sizeBytes }: T): number => sizeBytes ?? Number.POSITIVE_INFINITY;
  const byAge = volumes.toSorted((a, b) => a.endedMs - b.endedMs);
  const groups = Map.groupBy(byAge, ({ service, replica, target }) => `${service} ${replica} ${target}`);
  return [...groups.values()].map((group) => {
    const largest = group.reduce((best, one) => (sizeOf(one) > sizeOf(best) ? one : best));
    return [...new Set([largest, group.at(-1)!])];
  });
}

/** Returns the mounts of a deployed service that do not follow from its file. */
export function lastingMounts(spec: ServiceSpec | undefined): readonly Mount[] {
  return mountsOf(spec).filter((mount) => isOfImage(mount) || RENEWAL.test(mount.source));
}
