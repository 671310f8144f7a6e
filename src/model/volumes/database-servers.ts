/** Decides which tasks must not write one copy of a volume at the same time. The module is pure. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { ownVolumesOf } from "./replica-volumes.js";
import { replicates, type ServerMount, serverMounts } from "./server-mounts.js";
import { cleanPath, directoryOf, overlaps } from "./volume-directories.js";
import { unpinnedUse, type VolumeUse, type VolumeUser, volumeUses } from "./volume-use.js";

/** A volume with a server's data. A bind mount has the name that it would have if it were pinned. */
export interface ServerVolume extends VolumeUse, ServerMount {}

/** @param service the user's service, whose labels may have changed since a task was created */
export function serverVolumes(user: VolumeUser, service?: Service): readonly ServerVolume[] {
  const annotations = service?.spec?.annotations ?? user.serviceAnnotations;
  return serverMounts(user.spec, annotations, ownVolumesOf(user)).flatMap((server) => {
    const use =
      volumeUses(user).find(({ target }) => target === server.mount.target) ?? unpinnedUse(user, server.mount);
    return use ? { ...use, ...server } : [];
  });
}

/** Whether all nodes reach the same files. With a plugin that is unknown, and assumed unless the service replicates. */
export function isOneCopy({ kind, driver }: VolumeUse, service: ServiceSpec | undefined): boolean {
  return kind === "remote" && (driver === "" || driver === "local" || !replicates(service));
}

/** Whether two servers would open the same files, if they ran on one node. */
export function clashes(one: ServerVolume, other: ServerVolume): boolean {
  if (one.name !== other.name && (deviceOf(one) === undefined || deviceOf(one) !== deviceOf(other))) return false;
  return one.programs.some((name) => other.programs.includes(name)) && overlaps(subpathOf(one), subpathOf(other));
}

/** Returns the name, as the first of two tasks knows it, of a volume that they must not write together. */
export function sharedServerVolume(one: VolumeUser, other: VolumeUser): string | undefined {
  const others = serverVolumes(other);
  return serverVolumes(one).find((volume) => others.some((theirs) => clashes(volume, theirs)))?.name;
}

/** Volumes of different names, as in two stacks, can show the same export or directory. */
function deviceOf({ options: { device, o = "" }, isPerSlot, name }: ServerVolume): string | undefined {
  const directory = directoryOf(name);
  if (directory !== undefined) return directory;
  return device?.includes("/") && !isPerSlot ? `${/\baddr=[^,]*/.exec(o) ?? ""}${cleanPath(device)}` : undefined;
}

function subpathOf({ mount }: ServerVolume): string {
  return cleanPath(`/${mount.volumeOptions?.subpath ?? ""}`);
}
