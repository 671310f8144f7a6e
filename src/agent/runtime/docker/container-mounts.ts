/** Translates the mounts of a specification for the Engine API. This module is pure. */

import {
  type Mount,
  Mount_Type as MountType,
  Mount_BindOptions_Propagation as Propagation,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { IMAGE_VOLUME_DRIVER } from "../../../api/spec-labels.js";

export interface ContainerMount {
  readonly Type: "bind" | "volume" | "tmpfs" | "npipe" | "cluster" | "image";
  readonly Source?: string;
  readonly Target: string;
  readonly ReadOnly?: boolean;
  readonly BindOptions?: object;
  readonly VolumeOptions?: object;
  readonly TmpfsOptions?: object;
  readonly ImageOptions?: object;
}

const TYPES: Readonly<Record<number, ContainerMount["Type"]>> = {
  [MountType.BIND]: "bind",
  [MountType.VOLUME]: "volume",
  [MountType.TMPFS]: "tmpfs",
  [MountType.NPIPE]: "npipe",
  [MountType.CLUSTER]: "cluster",
};

export function engineMount(mount: Mount): ContainerMount {
  const { type, source, target, readonly, bindOptions, volumeOptions, tmpfsOptions } = mount;
  if (volumeOptions?.driverConfig?.name === IMAGE_VOLUME_DRIVER) {
    const { subpath } = volumeOptions;
    return { Type: "image", Source: source, Target: target, ...(subpath && { ImageOptions: { Subpath: subpath } }) };
  }
  return {
    Type: TYPES[type] ?? "bind",
    ...(source === "" ? {} : { Source: source }),
    Target: target,
    ReadOnly: readonly,
    ...(bindOptions && {
      BindOptions: {
        Propagation: (Propagation[bindOptions.propagation] ?? "rprivate").toLowerCase(),
        NonRecursive: bindOptions.nonrecursive,
        CreateMountpoint: bindOptions.createmountpoint,
        ReadOnlyNonRecursive: bindOptions.readonlynonrecursive,
        ReadOnlyForceRecursive: bindOptions.readonlyforcerecursive,
      },
    }),
    ...(volumeOptions && {
      VolumeOptions: {
        NoCopy: volumeOptions.nocopy,
        Labels: volumeOptions.labels,
        ...(volumeOptions.subpath === "" ? {} : { Subpath: volumeOptions.subpath }),
        ...(volumeOptions.driverConfig && {
          DriverConfig: { Name: volumeOptions.driverConfig.name, Options: volumeOptions.driverConfig.options },
        }),
      },
    }),
    ...(tmpfsOptions && {
      TmpfsOptions: {
        SizeBytes: tmpfsOptions.sizeBytes,
        Mode: tmpfsOptions.mode,
        // SwarmKit keeps the engine's list of options as JSON. Engines before Docker 27 do not know this field.
        Options: tmpfsOptions.options === "" ? null : JSON.parse(tmpfsOptions.options),
      },
    }),
  };
}

/** Mounts a file or folder of the host that the agent provides. */
export function bindMount(source: string, target: string, isReadOnly: boolean): ContainerMount {
  return { Type: "bind", Source: source, Target: target, ReadOnly: isReadOnly };
}
