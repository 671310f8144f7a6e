/** Warns before a service is written if a volume could get two writers, or if tasks will wait to prevent that. */

import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { VolumeCopy_Kind as CopyKind } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { isOneCopy, serverVolumes } from "../../../../model/volumes/database-servers.js";
import { replicaOf, volumesBesideFirst } from "../../../../model/volumes/replica-volumes.js";
import { directoryOf } from "../../../../model/volumes/volume-directories.js";
import {
  AT_MOST_ONE_LABEL,
  atMostOneSetting,
  runsOneServer,
  slotUser,
  tasksAtOnce,
  volumeUses,
} from "../../../../model/volumes/volume-use.js";
import type { StoreReader } from "../../../../store/tables.js";
import { isExclusive, startsFirst, writtenPins } from "./exclusive-slots.js";
import { PINS } from "./records.js";
import { isSoleServer } from "./sole-servers.js";

/** @param read the store as it would be with the service */
export function writerWarnings(service: Service, stored: Service | undefined, read: StoreReader): readonly string[] {
  const served = serverVolumes(slotUser(service.id, service.spec, 1)).map(({ name }) => name);
  // Warn only of new cases and of databases, so that a stack that passes --strict keeps passing it.
  const accepted = stored ? unguardedRemotes(stored, read).filter((name) => !served.includes(name)) : [];
  const remotes = unguardedRemotes(service, read).filter((name) => !accepted.includes(name));
  const surplus = surplusWarning(service);
  return [
    orderWarning(service, served[0], read),
    stored && surplus === surplusWarning(stored) ? undefined : surplus,
    ...remotes.map(
      (name) =>
        `volume "${name}" is on remote storage, so two tasks may write to it at once; ` +
        "a task on a disconnected node keeps running while its replacement starts; " +
        `set the label ${AT_MOST_ONE_LABEL}=true to prevent this, or to false to accept the risk`,
    ),
  ].filter((text) => text !== undefined);
}

function orderWarning(service: Service, served: string | undefined, read: StoreReader): string | undefined {
  if (!startsFirst(service) || (served === undefined && !isExclusive(read, service, 1))) return undefined;
  if (atMostOneSetting(service.spec))
    return `updates will use the order stop-first instead of start-first, because the label ${AT_MOST_ONE_LABEL} forbids running the old and the new task at once`;
  const name = served ?? writtenPins(read, service, 1)[0]?.name;
  const exemption = served === undefined ? `; to allow two writers, set the label ${AT_MOST_ONE_LABEL}=false` : "";
  return `updates will use the order stop-first instead of start-first, so that two tasks never write to volume ${name} at once${exemption}`;
}

function surplusWarning({ id, spec }: Service): string | undefined {
  const replicas = tasksAtOnce(spec) ?? 0;
  const ofEachReplica = volumesBesideFirst(replicaOf(spec), 2);
  const volume = serverVolumes(slotUser(id, spec, 1))
    .filter(({ target }) => !Object.hasOwn(ofEachReplica, target))
    .find((one) => runsOneServer(one, spec) || (!one.isPerSlot && isOneCopy(one, spec)));
  if (replicas < 2 || !volume) return undefined;
  return (
    `the service will not reach ${replicas} replicas, because only one replica at a time may use volume ${directoryOf(volume.name) ?? volume.name}; ` +
    "the added replicas wait; if your application copies its data between replicas itself, give each replica its own volume, with {{.Task.Slot}} in the volume's name"
  );
}

/** Lists the remote volumes that one task is meant to write, although a partition can leave two running. */
function unguardedRemotes(service: Service, read: StoreReader): readonly string[] {
  const { id, spec } = service;
  if (isSoleServer(read, service)) return [];
  if (spec?.mode?.$case !== "replicated" || tasksAtOnce(spec) === 0 || atMostOneSetting(spec) !== undefined) return [];
  return volumeUses(slotUser(id, spec, 1)).flatMap(({ name, kind, isWritable, isPerSlot }) => {
    const isRemote = kind === "remote" || PINS.get(read, name)?.copies.some((copy) => copy.kind === CopyKind.REMOTE);
    return isRemote && isWritable && (isPerSlot || tasksAtOnce(spec) === 1) ? name : [];
  });
}
