/** Finds the database servers whose files other nodes may reach too. Such a server is replaced only when it is known to have ended. */

import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { VolumeCopy_Kind as CopyKind } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { isOneCopy, serverVolumes } from "../../../../model/volumes/database-servers.js";
import { directoryOf, hostPathOf } from "../../../../model/volumes/volume-directories.js";
import {
  atMostOneSetting,
  runsOneServer,
  slotUser,
  tasksAtOnce,
  volumeKind,
} from "../../../../model/volumes/volume-use.js";
import type { StoreReader } from "../../../../store/tables.js";
import { mayBeginDefault } from "../../../derived-defaults.js";
import { addExtension, type RecordWriter } from "../../../resource-records.js";
import { isOnNode } from "../../../task-rules/task-life.js";
import { PINS, SERVED_SHARES, SOLE_SERVERS } from "./records.js";

/** Whether a service counts as having `tswarm.at-most-one=true` without that label. */
export function isSoleServer(read: StoreReader, service: Service): boolean {
  if (atMostOneSetting(service.spec) !== undefined) return false;
  return mayShareFiles(read, service) && (SOLE_SERVERS.get(read, service.id) !== undefined || mayBeginDefault(read));
}

/** Records whether the rule is in force for a service, so that it stays when one of Docker's nodes joins. */
export function recordSoleServer(tx: RecordWriter, serviceId: string): void {
  const service = tx.get("service", serviceId);
  if (!service || !isSoleServer(tx, service)) {
    SOLE_SERVERS.remove(tx, serviceId);
    // The task of a removed service may still be writing.
    if (service || !tx.find("task", "service", serviceId).some(isOnNode)) SERVED_SHARES.remove(tx, serviceId);
    return;
  }
  addExtension(tx, SOLE_SERVERS.kind);
  SOLE_SERVERS.put(tx, serviceId);
}

/** Records which of the directories that a server's node was asked about are on a network file system. */
export function recordShares(tx: RecordWriter, serviceId: string, paths: readonly string[]): void {
  if (paths.length === 0) {
    SERVED_SHARES.remove(tx, serviceId);
    return;
  }
  addExtension(tx, SERVED_SHARES.kind);
  SERVED_SHARES.put(tx, { serviceId, paths });
}

/** Whether a volume is a directory that some server has on a network file system, so that all nodes may reach the same files. */
export function isServedShare(read: StoreReader, name: string): boolean {
  const path = directoryOf(name);
  return path !== undefined && SERVED_SHARES.all(read).some(({ paths }) => paths.includes(path));
}

/** No node can tell for sure that a directory of its host is its own: an ext4 disk may be exported, or replicated beneath the file system. */
function mayShareFiles(read: StoreReader, { id, spec }: Service): boolean {
  const replicas = tasksAtOnce(spec);
  if (replicas === undefined) return false;
  return serverVolumes(slotUser(id, spec, 1)).some((volume) => {
    if (isOneCopy(volume, spec)) return true;
    const copies = PINS.get(read, volume.name)?.copies ?? [];
    const isRemote =
      volumeKind({ ...volume, labels: {} }) === "remote" || copies.some(({ kind }) => kind === CopyKind.REMOTE);
    const path = hostPathOf(volume.mount);
    if (!isRemote && (path === undefined || path.includes(".Node."))) return false;
    return volume.isPerSlot || replicas <= 1 || runsOneServer(volume, spec);
  });
}
