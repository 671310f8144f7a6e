/** Finds what a service shares with containers that are no tasks, such as Compose's: volumes and ports. Pure. */

import { createHash } from "node:crypto";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType, type PortConfig } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { StandaloneContainer } from "../../api/generated/tswarm/v1/volumes.js";
import { portKey } from "../ports/publish-label.js";
import { PHRASE } from "../status/sentences.js";
import { serverVolumes } from "./database-servers.js";
import { type ServerMount, serverMounts } from "./server-mounts.js";
import { cleanPath, directoryOf, directoryVolumeName, hostPathOf, overlaps } from "./volume-directories.js";
import { slotUser, tasksAtOnce, type VolumeUse, type VolumeUser, volumeUses } from "./volume-use.js";

/** The limit on slots that are checked beforehand. The nodes check the others when their tasks start. */
const MAX_SLOTS = 64;

/** A volume that a task writes, or a directory of the host in which it is a server. */
export interface WrittenVolume {
  readonly use: VolumeUse;
  /** The names under which a container may mount it. */
  readonly names: readonly string[];
  readonly server?: ServerMount;
  /** Whether the task is an unknown program that has the volume where only a database keeps its data. */
  readonly mayBeDatabase?: boolean;
}

export function servedVolumes(user: VolumeUser): readonly WrittenVolume[] {
  return serverVolumes(user).map((server) => {
    const { name, mount, database } = server;
    const path = hostPathOf(mount);
    const others = path && mount.type === MountType.VOLUME ? [mount.source, directoryVolumeName(path)] : [];
    const mayBeDatabase = database === undefined && serverMounts(user.spec, undefined).length > 0;
    return { use: server, names: [name, ...others], server, mayBeDatabase };
  });
}

export function writtenVolumes(user: VolumeUser): readonly WrittenVolume[] {
  const served = servedVolumes(user);
  const others = volumeUses(user).filter((one) => one.isWritable && !served.some(({ use }) => use.name === one.name));
  return [...served, ...others.map((use) => ({ use, names: [use.name] }))];
}

/** Lists the volumes that a service begins to write, or to be a server in. Scaling alone adds none. */
export function newlyWritten(spec: ServiceSpec | undefined, before: ServiceSpec | undefined): readonly WrittenVolume[] {
  const found = new Map<string, WrittenVolume>();
  for (let slot = 1; slot <= Math.min(tasksAtOnce(spec) ?? 1, MAX_SLOTS); slot++) {
    const known = writtenVolumes(slotUser("", before, slot));
    const written = writtenVolumes(slotUser("", spec, slot));
    for (const one of written) {
      if (!known.some(({ use, server }) => use.name === one.use.name && (server || !one.server)))
        found.set(one.use.name, one);
    }
    if (!written.some(({ use }) => use.isPerSlot)) break;
  }
  return [...found.values()];
}

export function newlyPublished(spec: ServiceSpec | undefined, before: ServiceSpec | undefined): readonly PortConfig[] {
  const known = new Set(before?.endpoint?.ports.map(portKey));
  return (spec?.endpoint?.ports ?? []).filter((port) => port.publishedPort > 0 && !known.has(portKey(port)));
}

/** Whether a container is a second server on a task's data. A backup tool is none. */
export function isRival({ names, server, mayBeDatabase }: WrittenVolume, { mounts }: StandaloneContainer): boolean {
  if (!server) return false;
  const own = cleanPath(`/${server.mount.volumeOptions?.subpath ?? ""}`);
  return mounts.some(
    ({ volume, subpath, programs, isDatabase }) =>
      names.includes(volume) &&
      overlaps(own, cleanPath(`/${subpath}`)) &&
      ((mayBeDatabase && isDatabase) || server.programs.some((name) => programs.includes(programDigest(name)))),
  );
}

export function programDigest(name: string): string {
  return createHash("sha256").update(name).digest("hex");
}

export function writtenText({ use: { name } }: WrittenVolume): string {
  const path = directoryOf(name);
  return path === undefined ? `volume ${name}` : `directory ${path}`;
}

/** A container that is only stopped may start again with its engine. Neither command removes a named volume. */
export function removalCommand({ name, project }: StandaloneContainer): string {
  return project ? `docker compose -p ${project} down` : `docker stop ${name} && docker rm ${name}`;
}

/** @param where "node NAME" or "this node" */
export function rivalText(volume: WrittenVolume, container: StandaloneContainer, where: string): string {
  const what = volume.server?.database ?? "a server";
  return `container ${container.name} on ${where} already runs ${what} on ${writtenText(volume)}, ${PHRASE.rivalContainer}: first run "${removalCommand(container)}" there`;
}
