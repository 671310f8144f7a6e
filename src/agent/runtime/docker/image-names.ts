/** Replaces the images of a container by the names under which the engine has them. This module is pure. */
import type { ContainerSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { IMAGE_VOLUME_DRIVER } from "../../../model/labels/spec-labels.js";

export function withImageNames(spec: ContainerSpec, names: ReadonlyMap<string, string>): ContainerSpec {
  const nameOf = (image: string) => names.get(image) ?? image;
  const mounts = spec.mounts.map((mount) =>
    mount.volumeOptions?.driverConfig?.name === IMAGE_VOLUME_DRIVER
      ? { ...mount, source: nameOf(mount.source) }
      : mount,
  );
  return { ...spec, image: nameOf(spec.image), mounts };
}
