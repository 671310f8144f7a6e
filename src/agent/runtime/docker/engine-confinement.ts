/** Works out what an engine's user namespaces and SELinux require of the files that the agent mounts into containers. This module is pure. */
import { type Mount, Mount_Type as MountType } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { type ContainerMount, type EngineInfo, HOST_ROOT, type RootIds } from "../../engine/engine-types.js";

/** Returns the ids that `userns-remap` gives a container's root. The engine tells them only by the name of its folder, such as `/var/lib/docker/1000.1000`. */
export function containerRoot(info: EngineInfo): RootIds {
  const [, uid, gid] = /\/(\d+)\.(\d+)$/.exec(info.DockerRootDir ?? "") ?? [];
  return hasOption(info, "userns") && uid && gid ? { uid: Number(uid), gid: Number(gid) } : HOST_ROOT;
}

export function hasSelinux(info: EngineInfo): boolean {
  return hasOption(info, "selinux");
}

function hasOption({ SecurityOptions: options }: EngineInfo, name: string): boolean {
  return (options ?? []).some((option) => option.split(",")[0] === `name=${name}`);
}

export interface LabelledMounts {
  /** Mounts in the form of `docker run --volume`, the only one for which the engine sets labels. */
  readonly binds: readonly string[];
  /** The mounts that need no label from the agent. */
  readonly mounts: readonly Mount[];
  /** Names a mount that cannot be written in that form. */
  readonly problem?: string;
}

/**
 * Has the engine label what the agent provides: its files for this container alone, and volumes in the node's own folder for all containers, as
 * Docker labels its own. Bind mounts of the service keep the host's labels.
 * @param specified the mounts of the service
 * @param mounts the same, with bind mounts in place of the volumes in the node's own folder
 * @param sharedPath the one of the files that another container has too
 */
export function labelledMounts(
  files: readonly ContainerMount[],
  specified: readonly Mount[],
  mounts: readonly Mount[],
  sharedPath?: string,
): LabelledMounts {
  const isOwnVolume = ({ type, target }: Mount) =>
    type === MountType.BIND && specified.some((one) => one.target === target && one.type === MountType.VOLUME);
  const binds = [
    ...files.map(({ Source = "", Target, ReadOnly }) => [
      Source,
      Target,
      `${ReadOnly ? "ro" : "rw"},${Source === sharedPath ? "z" : "Z"}`,
    ]),
    ...mounts
      .filter(isOwnVolume)
      .map(({ source, target, readonly }) => [source, target, `${readonly ? "ro" : "rw"},z`]),
  ];
  const path = binds.flat().find((part) => part.includes(":"));
  return {
    binds: binds.map((parts) => parts.join(":")),
    mounts: mounts.filter((mount) => !isOwnVolume(mount)),
    ...(path && {
      problem: `mount ${path}: with SELinux, the Docker Engine cannot label a path that has a colon; use a path without a colon`,
    }),
  };
}
