/** Finds the service that loads the dumps of a volume, and what its node needs for that. The functions read the store and nothing else. */

import type { BackupStatus } from "../../../../api/generated/tswarm/v1/backups.js";
import type {
  DumpLoader,
  RestoreStepRequest_Load as Load,
  VolumeRestore,
} from "../../../../api/generated/tswarm/v1/restores.js";
import { isDump } from "../../../../model/backups/health.js";
import { BACKUP_LABEL, NO_LOAD, usesBackupLabel } from "../../../../model/backups/labels.js";
import { inRehearsal } from "../../../../model/rehearsal.js";
import { volumeUses } from "../../../../model/volumes/volume-use.js";
import { readWorkload } from "../../../../model/workload.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import { plannedTask } from "../../../scheduler/plan-placement.js";
import { rehearsalId } from "../../../state-restore.js";
import { replicaUser, withOwnVolumes } from "../volumes/own-volumes.js";
import { PINS } from "../volumes/records.js";
import { type SlotUses, slotsOf } from "../volumes/volume-users.js";
import { type VolumePolicy, volumePolicies } from "./policies.js";
import { budgetMembersOf } from "./restore-budget-members.js";

type Policies = ReadonlyMap<string, VolumePolicy>;

/** Finds the service that loads a volume's dumps, preferably their maker. @returns undefined without a load command */
export function loaderOf(read: StoreReader, volume: string): DumpLoader | undefined {
  const { policy, dumpServiceId = "", serviceIds = [] } = volumePolicies(read).get(volume) ?? {};
  if (!policy?.load) return undefined;
  const writer = [dumpServiceId, ...serviceIds]
    .flatMap((id) => read.get("service", id) ?? [])
    .flatMap((service) => slotsOf(service, read))
    .find(({ uses }) => uses.some(({ name, isWritable }) => name === volume && isWritable));
  return writer && { serviceId: writer.service.id, serviceName: serviceName(writer.service), slot: writer.slot };
}

/** Whether a restore can load the dumps of a volume. It looks only at the services that the volume's pin names, so it can be asked for every volume. */
export function loadsDumps(read: StoreReader, volume: string): boolean {
  const services = (PINS.get(read, volume)?.serviceIds ?? []).flatMap((id) => read.get("service", id) ?? []);
  const labelled = services.filter(({ spec }) => usesBackupLabel(spec, BACKUP_LABEL.load));
  return volumePolicies(read, labelled).get(volume)?.policy?.load !== undefined;
}

/** Adds whether dumps are loaded, and drops a failed load that no longer concerns the newest backup. */
export function withLoader(status: BackupStatus, read: StoreReader): BackupStatus {
  const { volume, last, checks } = status;
  const isLoaded = loadsDumps(read, volume);
  const counts = isLoaded && (!last || isDump(last));
  return {
    ...status,
    ...(isLoaded && { loadsDumps: true }),
    ...(checks?.failedLoad && !counts && { checks: { ...checks, failedLoad: undefined } }),
  };
}

/** @throws StatusError when the service is gone */
export function loaderSlot(read: StoreReader, { serviceId, serviceName: name, slot }: DumpLoader): SlotUses {
  const service = read.get("service", serviceId);
  if (!service) throw failedPrecondition(`service ${name}, which loads the dump, was removed`);
  return { service, slot, uses: volumeUses(replicaUser(read, service, slot)) };
}

/**
 * Returns what the node needs to load a dump. It is not stored, because the command may hold a password.
 * @returns undefined for a restore that loads nothing
 * @throws StatusError
 */
export function loadOf(
  read: StoreReader,
  { loader, source: volume, nodeId, acceptsSize }: VolumeRestore,
): Load | undefined {
  if (!loader) return undefined;
  const { service, slot } = loaderSlot(read, loader);
  const { load: command, loadsOffline: isOffline } = volumePolicies(read).get(volume)?.policy ?? {};
  if (!command) throw failedPrecondition(`volume ${volume} no longer has the label ${BACKUP_LABEL.load}`);
  const task = inRehearsal(withOwnVolumes(read, { ...plannedTask(service), slot, nodeId }), rehearsalId(read));
  const { secrets, configs } = readWorkload(task.spec).settings;
  return {
    task,
    volume,
    command: [...command],
    isOffline,
    acceptsSize,
    isMember: isOffline && budgetMembersOf(read, volume).peers.length > 0,
    secrets: secrets.flatMap(({ secretId }) => read.get("secret", secretId) ?? []).filter(({ spec }) => !spec?.driver),
    configs: configs.flatMap(({ configId }) => read.get("config", configId) ?? []),
  };
}

/** Warns of dumps that a restore could not load, or not safely. Labels that stay as they are get no warning. */
export function loadWarnings(volumes: ReadonlySet<string>, before: Policies, after: Policies): readonly string[] {
  const { dump, load, loadOffline } = BACKUP_LABEL;
  const labelsOf = (policies: Policies, volume: string) => policies.get(volume)?.labels ?? {};
  const changed = [...volumes].filter((volume) =>
    [dump, load, loadOffline].some((key) => labelsOf(before, volume)[key] !== labelsOf(after, volume)[key]),
  );
  const unloaded = changed.find((volume) => dump in labelsOf(after, volume) && !(load in labelsOf(after, volume)));
  if (unloaded !== undefined) {
    return [
      `a restore cannot load the dumps of volume ${unloaded}; ` +
        `set the label ${load} to the command that loads a dump, or to ${NO_LOAD} if you load dumps by hand`,
    ];
  }
  for (const policy of changed.flatMap((volume) => after.get(volume)?.policy ?? [])) {
    if (policy.loadsOffline && !policy.load) return [`label ${loadOffline} has no effect without a command in ${load}`];
    if (!policy.loadsOffline && policy.load?.some((text) => />\s*\S+\.rdb$/.test(text))) {
      return [`label ${load}: the server overwrites the loaded .rdb file when it stops; set ${loadOffline}=true`];
    }
  }
  const commands = changed.map((volume) => labelsOf(after, volume)[load] ?? "");
  if (!commands.some((text) => /\bpsql\b/.test(text) && !text.includes("ON_ERROR_STOP"))) return [];
  return [`label ${load}: psql succeeds even if a part of the dump fails; add "-v ON_ERROR_STOP=1"`];
}
