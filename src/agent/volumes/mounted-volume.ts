/** Translates the mounts of a task into the volumes that its node has to provide. Pure. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type Mount, Mount_Type as Type } from "../../api/generated/docker/swarmkit/v1/types.js";
import { IMAGE_VOLUME_DRIVER } from "../../model/labels/spec-labels.js";
import { EXISTING_VOLUMES_LABEL } from "../../model/labels/task-label.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import { volumeUses } from "../../model/volumes/volume-use.js";
import { type VolumeDraft, VolumeError } from "./contract.js";

/** Returns the volume of a mount of type volume. */
export function volumeDraft({ source, volumeOptions }: Mount): VolumeDraft {
  const { driverConfig, labels = {} } = volumeOptions ?? {};
  return { name: source, driver: driverConfig?.name ?? "", options: driverConfig?.options ?? {}, labels };
}

/** Returns the names of the task's volumes that hold data already, and must not be created anew. */
export function existingVolumes(task: Task): readonly string[] {
  return task.annotations?.labels[EXISTING_VOLUMES_LABEL]?.split(",").filter((name) => name !== "") ?? [];
}

/** Returns the names of the task's volumes that are directories of the host. */
export function pinnedDirectories(task: Task): readonly string[] {
  return volumeUses(task).flatMap(({ name }) => (directoryOf(name) === undefined ? [] : name));
}

/** Returns whether a mount is a volume. Images are mounted as volumes too, with a driver name that stands for no driver. */
export function isVolume({ type, volumeOptions }: Mount): boolean {
  return type === Type.VOLUME && volumeOptions?.driverConfig?.name !== IMAGE_VOLUME_DRIVER;
}

/**
 * Replaces the volumes that the engine does not have by folders of the host in a container's mounts.
 * @param own the folders of these volumes, by name
 * @throws VolumeError
 */
export function withOwnVolumes(mounts: readonly Mount[], own: ReadonlyMap<string, string>): readonly Mount[] {
  return mounts.map((mount) => {
    const source = isVolume(mount) ? own.get(mount.source) : undefined;
    if (source === undefined) return mount;
    if (mount.volumeOptions?.subpath) {
      // A program that writes to the volume could insert a link into the path between a check and the mount.
      throw new VolumeError(
        `volume ${mount.source} is in the node's state directory, so a container can mount only the whole volume, not the subpath ${mount.volumeOptions.subpath}; remove the subpath from the mount`,
        "refused",
      );
    }
    return { ...mount, type: Type.BIND, source, volumeOptions: undefined };
  });
}
