/** Reads and changes the mounts of a task. */

import type { Command } from "commander";
import { type Mount, Mount_Type as Type } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { isImageMount } from "../../../model/images/service-images.js";
import { tmpfsOwner } from "../../../model/tmpfs-options.js";
import { repeated } from "../../command-maker.js";
import { UsageError } from "../../failure.js";
import { type FlagReader, nonEmpty } from "../../flag-reader.js";
import { formatSize } from "../../values/amount.js";
import { parseMount } from "./mount-flag.js";

export interface MountEdit {
  readonly add: readonly Mount[];
  /** The targets of the mounts to remove. */
  readonly remove: readonly string[];
}

const TYPES = { bind: Type.BIND, volume: Type.VOLUME, tmpfs: Type.TMPFS, cluster: Type.CLUSTER } as const;

/** Adds the flags for mounts to `create` or `update`. */
export function addMountFlags(command: Command, of: "create" | "update"): void {
  if (of === "create") {
    command.option(
      "--mount <mount>",
      "Attach a filesystem mount, as in docker: type=bind|volume|tmpfs|image,source=…,target=PATH[,readonly] (repeatable)",
      repeated,
    );
  } else {
    command
      .option("--mount-add <mount>", "Add or update a mount, in the format of create's --mount (repeatable)", repeated)
      .option("--mount-rm <target>", "Remove a mount by its target path (repeatable)", repeated);
  }
}

/** Reads --mount, or --mount-add and --mount-rm. @throws UsageError */
export function readMountEdit(flags: FlagReader): MountEdit {
  const add = [...flags.values("--mount", parseMount), ...flags.values("--mount-add", parseMount)];
  const flag = flags.has("--mount") ? "--mount" : "--mount-add";
  add.forEach(({ target }, at) => {
    if (add.findIndex((other) => other.target === target) < at) {
      throw new UsageError(`${flag}: duplicate mount point ${target}`);
    }
  });
  return { add, remove: flags.values("--mount-rm", nonEmpty) };
}

/** Changes the mounts. @throws UsageError when a mount to remove does not exist, or a process cannot have one that is added */
export function editMounts(
  current: readonly Mount[],
  { add, remove }: MountEdit,
  isProcess: boolean,
): readonly Mount[] {
  for (const path of remove) {
    if (!current.some(({ target }) => target === path)) {
      throw new UsageError(`--mount-rm: the service has no mount at ${path}`);
    }
  }
  if (isProcess) add.forEach(refuseForProcess);
  const isGone = ({ target }: Mount) => remove.includes(target) || add.some((one) => one.target === target);
  const mounts = [...current.filter((mount) => !isGone(mount)), ...add];
  const images = mounts.filter(isImageMount).map(({ source }) => source);
  const twice = images.find((source, at) => images.indexOf(source) < at);
  if (twice !== undefined)
    throw new UsageError(`--mount: image ${twice} is mounted twice, but a service can mount each image only once`);
  return mounts;
}

function refuseForProcess(mount: Mount): void {
  const { target, bindOptions } = mount;
  if (isImageMount(mount)) {
    throw new UsageError(`--mount: ${target}: a process cannot mount an image`);
  }
  const { nonrecursive: _, ...others } = bindOptions ?? {};
  if (Object.values(others).some(Boolean)) {
    throw new UsageError(`--mount: ${target}: the only bind option that a process supports is bind-recursive=disabled`);
  }
}

/** Describes a mount: `bind /srv at /mnt, read-only`. */
export function mountText(mount: Mount): string {
  const { type, source, target, readonly, volumeOptions, tmpfsOptions } = mount;
  const { name: driver = "", options = {} } = volumeOptions?.driverConfig ?? {};
  const name = isImageMount(mount)
    ? "image"
    : (Object.entries(TYPES).find(([, value]) => value === type)?.[0] ?? String(type));
  const details = [
    ...(readonly ? ["read-only"] : []),
    ...(tmpfsOptions && tmpfsOptions.sizeBytes > 0 ? [formatSize(tmpfsOptions.sizeBytes)] : []),
    ...tmpfsOwner(mount),
    ...(driver === "" || isImageMount(mount) ? [] : [`driver ${driver}`]),
    ...Object.entries(options).map(([option, value]) => (value === "" ? option : `${option}=${value}`)),
    ...(volumeOptions?.subpath ? [`only ${volumeOptions.subpath}`] : []),
  ];
  return [`${name} ${source ? `${source} at ` : "at "}${target}`, ...details].join(", ");
}
