/** Finds the mounts in which a service may keep data that outlasts its tasks. This module is pure. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type Mount, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isSocketMount } from "../docker/docker-socket.js";
import { isImageMount } from "../images/service-images.js";
import { readWorkload } from "../workload.js";

export function writableMounts(spec: ServiceSpec | undefined): readonly Mount[] {
  const { mounts } = readWorkload(spec?.task).settings;
  return mounts.filter((mount) => !mount.readonly && mount.type !== MountType.TMPFS && !isImageMount(mount));
}

/** A directory of the host counts as a volume. */
export function writesToVolume(spec: ServiceSpec | undefined): boolean {
  return writableMounts(spec).some((mount) => !isSocketMount(mount));
}
