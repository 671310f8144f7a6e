/** This module checks the mounts of processes. */

import { type Mount, Mount_Type as MountType } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { IMAGE_VOLUME_DRIVER } from "../../../model/labels/spec-labels.js";
import { fileTargetProblem, subpathProblem } from "../../../model/process/process-rules.js";
import { isOwnerOption, tmpfsOptionsOf } from "../../../model/tmpfs-options.js";
import { volumeNameProblem } from "../../../model/volumes/volume-name.js";
import { invalidArgument, type StatusError } from "../../../rpc/status-error.js";
import { refuseSharedTargets } from "./common-settings.js";

type Refuse = (reason: string) => StatusError;

/**
 * Validates the mounts of a process.
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkProcessMounts(mounts: readonly Mount[]): void {
  refuseSharedTargets(mounts, "ProcessSpec");
  mounts.forEach(checkMount);
}

function checkMount(mount: Mount): void {
  const { type, source, target, tmpfsOptions } = mount;
  const refuse: Refuse = (reason) => invalidArgument(`ProcessSpec: mount ${target}: ${reason}`);
  if (![MountType.BIND, MountType.VOLUME, MountType.TMPFS].includes(type)) {
    throw refuse("a process supports only bind, volume and tmpfs mounts");
  }
  const why = target.startsWith("/") ? fileTargetProblem(target) : "is not an absolute path";
  if (why !== undefined) throw invalidArgument(`ProcessSpec: the mount target ${JSON.stringify(target)} ${why}`);
  if (type === MountType.VOLUME) checkVolume(mount, refuse);
  else if (type === MountType.TMPFS) {
    if (source !== "") throw refuse("a tmpfs mount cannot have a source");
    if ((tmpfsOptions?.sizeBytes ?? 0) < 0) throw refuse("the size cannot be negative");
    if (!tmpfsOptionsOf(mount)?.every(isOwnerOption))
      throw refuse("a tmpfs mount supports only size and mode, uid and gid");
  } else if (!source.startsWith("/") || /[\0\n]/.test(source)) {
    throw refuse(`the source ${JSON.stringify(source)} is not an absolute path`);
  }
}

/** Checks a volume; one without a name belongs to the task alone. */
function checkVolume({ source, volumeOptions }: Mount, refuse: Refuse): void {
  const { driverConfig, subpath = "" } = volumeOptions ?? {};
  if (driverConfig?.name === IMAGE_VOLUME_DRIVER) {
    throw refuse("image mounts are not supported for a process");
  }
  // The value of a template is known only on the node.
  const why = source === "" || source.includes("{{") ? undefined : volumeNameProblem(source);
  if (why !== undefined) throw refuse(why);
  if (subpath === "") return;
  if (source === "") throw refuse("an anonymous volume cannot have a subpath, because it starts empty");
  const whyNot = subpathProblem(subpath);
  if (whyNot !== undefined) throw refuse(`the subpath ${JSON.stringify(subpath)} ${whyNot}`);
}
