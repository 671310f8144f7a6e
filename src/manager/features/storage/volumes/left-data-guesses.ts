/** Warns of data that a change probably leaves behind. The leader cannot be sure, since it sees one service at a time, and only pinned data. */

import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { type Mount, Mount_Type as MountType } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { stackOf } from "../../../../model/labels/stack-labels.js";
import { mountAt } from "../../../../model/stacks/project-files.js";
import { keepsDatabase, replicaOf } from "../../../../model/volumes/replica-volumes.js";
import { unpinnedBinds } from "../../../../model/volumes/unpinned-data.js";
import { cleanPath, overlaps } from "../../../../model/volumes/volume-directories.js";
import { slotUser, volumeBinding, volumeUses } from "../../../../model/volumes/volume-use.js";
import { mountsOf } from "../../../../model/workload.js";
import type { StoreReader } from "../../../../store/tables.js";
import { earlierVolumes, nodesText, nodesWithFiles } from "./left-data-warnings.js";
import type { Survey } from "./node-survey.js";
import { hasOwnVolumes } from "./own-volumes.js";
import { PINS } from "./records.js";
import { allSlots, volumeNamesOf } from "./volume-users.js";

/** Lists the volumes of a new service's stack that have been used, and that no service would mount. */
export function unmountedVolumes(service: Service, read: StoreReader): readonly string[] {
  const stack = stackOf(service);
  if (!stack) return [];
  const pins = PINS.all(read).filter((pin) => pin.stack === stack || pin.name.startsWith(`${stack}_`));
  if (pins.length === 0) return [];
  const named = new Set([
    ...allSlots(read).flatMap(({ uses }) => uses.map(({ name }) => name)),
    ...volumeNamesOf(service, read),
    // These have a warning of their own.
    ...earlierVolumes({ service, stored: undefined }, read),
  ]);
  return pins.map(({ name }) => name).filter((name) => !named.has(name));
}

/** Warns when a new service starts empty beside {@link unmountedVolumes} with files, as after a rename. */
export function renameGuesses(
  service: Service,
  unmounted: readonly string[],
  survey: Survey,
  read: StoreReader,
): readonly string[] {
  const isNewDatabase = keepsDatabase(replicaOf(service.spec)) && !hasOwnVolumes(read, service);
  if (!isNewDatabase && volumeNamesOf(service, read).every((name) => survey(name).found.size > 0)) return [];
  return unmounted.flatMap((name) => {
    const nodeIds = nodesWithFiles(name, survey, read);
    if (nodeIds.length === 0) return [];
    return `this service starts without data, and no service mounts volume ${name} on ${nodesText(nodeIds, read)} any more; if you have renamed a service, mount that volume under the new name`;
  });
}

/** Warns of writable mounts without a pin that get another source. */
export function switchedMounts(stored: ServiceSpec | undefined, spec: ServiceSpec): readonly string[] {
  const mounts = mountsOf(spec);
  return unpinnedMounts(stored).flatMap((before) => {
    const next = mountAt(mounts, before.target);
    if (!next || mounts.some((one) => showsData(one, before))) return [];
    return `this change switches from ${sourceText(before)} to ${sourceText(next)} at ${before.target}; no data is copied, and the present data stays in ${sourceText(before)}`;
  });
}

function unpinnedMounts(spec: ServiceSpec | undefined): readonly Mount[] {
  const free = volumeUses(slotUser("", spec, 1)).filter((use) => volumeBinding(use, spec) === "free");
  const volumes = mountsOf(spec).filter(
    ({ type, readonly, target }) => type === MountType.VOLUME && !readonly && free.some((use) => use.target === target),
  );
  return [...unpinnedBinds(spec), ...volumes];
}

function showsData(mount: Mount, before: Mount): boolean {
  if (mount.type !== before.type) return false;
  if (mount.type !== MountType.BIND) return mount.source === before.source;
  return overlaps(cleanPath(mount.source), cleanPath(before.source));
}

function sourceText({ type, source }: Mount): string {
  if (type === MountType.TMPFS) return "a tmpfs";
  return type === MountType.BIND ? source : source ? `volume ${source}` : "an anonymous volume";
}
