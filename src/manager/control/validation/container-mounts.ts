/** This module checks the mounts of containers, by the rules of Docker's engines and in the words of its agents. */

import { normalize } from "node:path/posix";
import { type Mount, Mount_Type as MountType } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { imageProblem } from "../../../model/images/image-reference.js";
import { IMAGE_VOLUME_DRIVER } from "../../../model/labels/spec-labels.js";
import { tmpfsOptionsOf } from "../../../model/tmpfs-options.js";
import { volumeNameProblem } from "../../../model/volumes/volume-name.js";
import { invalidArgument, unimplemented } from "../../../rpc/status-error.js";
import { refuseSharedTargets } from "./common-settings.js";

/**
 * Validates the mounts of a container.
 * @throws StatusError: INVALID_ARGUMENT, or UNIMPLEMENTED for mounts that tswarm's nodes do not have
 */
export function checkContainerMounts(mounts: readonly Mount[]): void {
  refuseSharedTargets(mounts, "ContainerSpec");
  mounts.forEach(checkMount);
}

function checkMount(mount: Mount): void {
  const { type, source, target, volumeOptions } = mount;
  const refuse = (reason: string) => invalidArgument(`ContainerSpec: ${reason}`);
  if (type === MountType.CLUSTER) {
    throw unimplemented(
      "cluster volumes (CSI) are not supported by tswarm; use a local volume, or one with a volume driver",
    );
  }
  if (type === MountType.NPIPE) {
    throw unimplemented(
      `ContainerSpec: mount ${target}: named pipes need Windows nodes, which tswarm does not support`,
    );
  }
  if ([source, target].some((text) => text.includes("\0"))) throw refuse("a path must not contain a NUL character");
  // The value of a template is known only on the node.
  const isKnown = (text: string) => !text.includes("{{");
  if (isKnown(target)) {
    if (!target.startsWith("/")) throw refuse(`invalid mount target, must be an absolute path: ${target}`);
    if (normalize(target) === "/") throw refuse("invalid mount target: destination can't be '/'");
  }
  switch (type) {
    case MountType.BIND:
      if (volumeOptions) throw refuse(`mount ${target}: volume options are not allowed on a bind mount`);
      if (isKnown(source) && !source.startsWith("/")) {
        throw refuse(`invalid bind mount source, must be an absolute path: ${source}`);
      }
      return;
    case MountType.VOLUME:
      if (isKnown(source)) checkVolume(mount, refuse);
      return;
    case MountType.TMPFS:
      if (source !== "") throw refuse("invalid tmpfs source, source must be empty");
      checkTmpfs(mount, refuse);
      return;
    default:
      throw refuse(`invalid mount type: ${type}`);
  }
}

type Refuse = (reason: string) => Error;

/** Checks a volume; one without a name belongs to the task alone. */
function checkVolume({ source, target, bindOptions, volumeOptions }: Mount, refuse: Refuse): void {
  const driver = volumeOptions?.driverConfig?.name ?? "";
  if (driver === IMAGE_VOLUME_DRIVER) {
    const why = imageProblem(source);
    if (why !== undefined) throw refuse(`mount ${target}: the image ${JSON.stringify(source)} ${why}`);
    return;
  }
  if (bindOptions) throw refuse(`mount ${target}: bind options are not allowed on a volume`);
  if (source.startsWith("/")) throw refuse(`invalid volume mount source, must not be an absolute path: ${source}`);
  const whyNot = source === "" || !["", "local"].includes(driver) ? undefined : volumeNameProblem(source);
  if (whyNot !== undefined) throw refuse(`mount ${target}: ${whyNot}`);
  const subpath = volumeOptions?.subpath ?? "";
  if (subpath === "") return;
  if (source === "") throw refuse(`mount ${target}: must not set Subpath when using anonymous volumes`);
  if (subpath.startsWith("/") || subpath.split("/").includes("..")) {
    throw refuse(`mount ${target}: subpath must be a relative path within the volume`);
  }
}

function checkTmpfs(mount: Mount, refuse: Refuse): void {
  const { target, tmpfsOptions } = mount;
  if ((tmpfsOptions?.sizeBytes ?? 0) < 0) throw refuse(`mount ${target}: the size cannot be negative`);
  if (tmpfsOptionsOf(mount)) return;
  throw refuse(
    `mount ${target}: invalid tmpfs options ${tmpfsOptions?.options}: only exec and noexec are allowed, and uid and gid with a number`,
  );
}
