/** Translates the mounts of a specification for the Engine API. This module is pure. */

import {
  type Mount,
  Mount_Type as MountType,
  Mount_BindOptions_Propagation as Propagation,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { IMAGE_VOLUME_DRIVER } from "../../../model/labels/spec-labels.js";
import { tmpfsOwner } from "../../../model/tmpfs-options.js";
import { withVolumes } from "../../../model/volumes/replica-volumes.js";
import { cleanPath, showsEngineData } from "../../../model/volumes/volume-directories.js";
import type { EngineAnonymousVolume } from "../../engine/anonymous-volumes.js";
import type { ContainerMount } from "../../engine/engine-types.js";

/**
 * Returns the mounts of a HostConfig. Older engines skip the options that let a tmpfs run programs and that create the source of a bind mount, and none
 * takes the owner of a tmpfs. So such mounts take the form of `docker run --tmpfs` and `--volume`, which all engines have.
 * @param files what the agent provides
 */
export function hostConfigMounts(files: readonly ContainerMount[], mounts: readonly Mount[]): object {
  const asText = mounts.filter((mount) => isExecutableTmpfs(mount) || tmpfsOwner(mount).length > 0);
  const created = mounts.filter(isCreatedBind);
  const others = mounts.filter((mount) => !asText.includes(mount) && !created.includes(mount));
  return {
    Mounts: [...files, ...others.map(engineMount)],
    Tmpfs: Object.fromEntries(asText.map((mount) => [mount.target, tmpfsText(mount)])),
    Binds: created.map(({ source, target, readonly, bindOptions }) => {
      // Without the option, the engine chooses: rslave for a path that has its own data, such as /, and else rprivate.
      const { propagation } = bindOptions!;
      const option = propagation === Propagation.RPRIVATE ? "" : `,${propagationName(propagation)}`;
      return `${source}:${target}:${readonly ? "ro" : "rw"}${option}`;
    }),
  };
}

/** Selects the volumes of an earlier task that a container takes over: those where its specification has no mount, or an anonymous volume. */
export function inheritable(
  volumes: readonly EngineAnonymousVolume[],
  mounts: readonly Mount[],
): readonly EngineAnonymousVolume[] {
  const taken = mounts.filter(({ type, source }) => type !== MountType.VOLUME || source !== "");
  return volumes.filter(({ target }) => !taken.some((mount) => cleanPath(mount.target) === target));
}

/** Mounts such volumes by their names, in place of the new ones that the engine would create. */
export function withInherited(mounts: readonly Mount[], volumes: readonly EngineAnonymousVolume[]): Mount[] {
  return withVolumes(mounts, Object.fromEntries(volumes.map(({ name, target }) => [target, name])));
}

function isExecutableTmpfs({ type, tmpfsOptions }: Mount): boolean {
  return type === MountType.TMPFS && tmpfsOptions?.options.match(/\w*exec/g)?.at(-1) === "exec";
}

function tmpfsText(mount: Mount): string {
  const { readonly, tmpfsOptions } = mount;
  const { sizeBytes, mode } = tmpfsOptions!;
  const options = [readonly && "ro", sizeBytes > 0 && `size=${sizeBytes}`, mode > 0 && `mode=${mode.toString(8)}`];
  return [isExecutableTmpfs(mount) ? "exec" : "noexec", ...options.filter(Boolean), ...tmpfsOwner(mount)].join(",");
}

function isCreatedBind({ type, source, target, bindOptions: options }: Mount): boolean {
  if (type !== MountType.BIND || !options?.createmountpoint || `${source}${target}`.includes(":")) return false;
  return !options.nonrecursive && !options.readonlynonrecursive && !options.readonlyforcerecursive;
}

function propagationName(propagation: Propagation): string {
  return (Propagation[propagation] ?? "rprivate").toLowerCase();
}

const SUBPATH_API = 45;

export function hasSubpaths(apiVersion: string): boolean {
  return Number(apiVersion.split(".")[1]) >= SUBPATH_API;
}

/** The options that an older engine would skip, to the harm of the data, with the minor version of the API and the release that brought them. */
const LATER_OPTIONS = [
  {
    name: "volume-subpath",
    api: SUBPATH_API,
    release: 26,
    isSet: (mount: Mount) => Boolean(mount.volumeOptions?.subpath),
  },
  {
    name: "bind-recursive=readonly",
    api: 44,
    release: 25,
    isSet: (mount: Mount) => Boolean(mount.bindOptions?.readonlyforcerecursive),
  },
] as const;

/** Names an option of a mount that the engine does not have; undefined when it has all. @param apiVersion such as "1.41" */
export function mountProblem(mounts: readonly Mount[], apiVersion: string): string | undefined {
  const minor = Number(apiVersion.split(".")[1]);
  for (const mount of mounts) {
    const option = LATER_OPTIONS.find(({ api, isSet }) => minor < api && isSet(mount));
    if (option)
      return `mount ${mount.target}: ${option.name} needs Docker Engine ${option.release} or later on the node`;
  }
  return undefined;
}

export function engineMount(mount: Mount): ContainerMount {
  const { type, source, target, readonly, bindOptions, volumeOptions, tmpfsOptions } = mount;
  if (volumeOptions?.driverConfig?.name === IMAGE_VOLUME_DRIVER) {
    const { subpath } = volumeOptions;
    return { Type: "image", Source: source, Target: target, ...(subpath && { ImageOptions: { Subpath: subpath } }) };
  }
  return {
    Type: (MountType[type]?.toLowerCase() ?? "bind") as ContainerMount["Type"],
    ...(source === "" ? {} : { Source: source }),
    Target: target,
    ReadOnly: readonly,
    ...(bindOptions && {
      BindOptions: {
        Propagation:
          bindOptions.propagation === Propagation.RPRIVATE && showsEngineData(source)
            ? ""
            : propagationName(bindOptions.propagation),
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
    ...(tmpfsOptions &&
      type === MountType.TMPFS && {
        TmpfsOptions: {
          SizeBytes: tmpfsOptions.sizeBytes,
          Mode: tmpfsOptions.mode,
          // SwarmKit keeps the engine's list of options as JSON. Engines before Docker 27 do not know this field.
          Options: tmpfsOptions.options === "" ? null : JSON.parse(tmpfsOptions.options),
        },
      }),
  };
}
