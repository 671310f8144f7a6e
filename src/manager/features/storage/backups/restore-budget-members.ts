/**
 * Keeps one budget member, such as a database's replica, from being restored while the others run: it would copy their
 * data again, or give them its own. The functions read the store and nothing else.
 */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { Snapshot } from "../../../../api/generated/tswarm/v1/restic.js";
import { VolumeRestore_Phase as Phase, type VolumeRestore } from "../../../../api/generated/tswarm/v1/restores.js";
import { timestampMs } from "../../../../api/time.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import { replicasOf } from "../../../task-rules/shared-sandboxes.js";
import { isWanted } from "../../../task-rules/task-life.js";
import { groupServices } from "../volumes/sibling-nodes.js";
import { allSlots, isTiedTo } from "../volumes/volume-users.js";
import { RESTORES, TARGETS } from "./records.js";

/** The limit on the other members' volumes that a message names. */
export const MAX_NAMED_PEERS = 8;

export interface MemberVolume {
  readonly volume: string;
  readonly service: Service;
  /** Whether the member runs or is meant to. One that waits for its node will return with its data. */
  readonly isActive: boolean;
}

export interface BudgetMembers {
  /** The services that write the volume. */
  readonly services: readonly Service[];
  /** The same mount in their other slots, and the volumes of the other services in their groups. */
  readonly peers: readonly MemberVolume[];
}

export function budgetMembersOf(read: StoreReader, volume: string): BudgetMembers {
  const mounts = allSlots(read)
    .filter(({ service }) => service.spec?.mode?.$case === "replicated")
    .flatMap(({ service, slot, uses }) => uses.map((use) => ({ service, slot, use })))
    .filter(({ service, use }) => use.isWritable && isTiedTo(use, service, read));
  const own = mounts.filter(({ use }) => use.name === volume);
  const services = [...new Set(own.map(({ service }) => service))];
  const group = services.flatMap((one) => groupServices(one, read)).filter((one) => !services.includes(one));
  const peers = new Map<string, MemberVolume>();
  for (const { service, slot, use } of mounts) {
    const isSameMount = own.some((one) => one.service === service && one.use.target === use.target);
    if (use.name === volume || !(isSameMount || group.includes(service)) || peers.get(use.name)?.isActive) continue;
    const hasTask = () => read.find("task", "service", service.id).some((task) => task.slot === slot && isWanted(task));
    const replicas = replicasOf(service) ?? 0;
    const isActive = slot <= replicas || (replicas > 0 && hasTask());
    peers.set(use.name, { volume: use.name, service, isActive });
  }
  return { services, peers: [...peers.values()] };
}

export function activePeers(read: StoreReader, volume: string): readonly MemberVolume[] {
  return budgetMembersOf(read, volume).peers.filter(({ isActive }) => isActive);
}

/** Says what may still undo the restore of a member. @param isLost whether its own copy is gone or unreachable */
export function memberWarnings(read: StoreReader, { peers }: BudgetMembers, isLost: boolean): readonly string[] {
  if (isLost && peers.some(({ isActive }) => isActive)) {
    return [
      "the other members of the service or group keep their current data; " +
        "if the members replicate, replication may overwrite the restored data with their data",
    ];
  }
  const restored = RESTORES.all(read).flatMap(({ volume, phase }) => (phase <= Phase.DONE ? volume : []));
  const left = peers.map(({ volume }) => volume).filter((volume) => !restored.includes(volume));
  if (left.length === 0) return [];
  const names = `${left.slice(0, MAX_NAMED_PEERS).join(", ")}${left.length > MAX_NAMED_PEERS ? ", …" : ""}`;
  return [`if the members replicate, also restore ${names} before you start them`];
}

/** Finds another budget member's backup of the same round. They are backed up in turn, so the times differ a little. */
export function nearestBackup(chosen: Snapshot, others: readonly Snapshot[]): Snapshot | undefined {
  const distance = ({ time }: Snapshot) => Math.abs(timestampMs(time) - timestampMs(chosen.time));
  return others
    .filter(({ maker, consistency }) => maker?.id === chosen.maker?.id && consistency === chosen.consistency)
    .sort((a, b) => distance(a) - distance(b))[0];
}

/** Writes the refusal, with the commands that restore all members. @param backups by the other members' volumes */
export function membersRefusal(
  read: StoreReader,
  { volume, source, target, snapshot, nodeId, nodeName, fromNodeId, acceptsSize }: VolumeRestore,
  backups: ReadonlyMap<string, Snapshot | undefined>,
): string {
  const { services } = budgetMembersOf(read, volume);
  const peers = activePeers(read, volume);
  const running = [...new Set([...services, ...peers.map(({ service }) => service)])].filter(replicasOf);
  const scale = (count: (service: Service) => number | undefined) =>
    `tsctl service scale ${running.map((one) => `${serviceName(one)}=${count(one)}`).join(" ")}`;
  const flags = (TARGETS.all(read).length > 1 ? ` --target ${target}` : "") + (acceptsSize ? " --accept-size" : "");
  const restore = (from: string, { id }: Snapshot, to: string) =>
    `tsctl backup restore -f ${from}${flags} --backup ${id}${from === to ? "" : ` --as ${to} --replace`}`;
  const restores = [restore(source, snapshot!, volume) + (nodeId === fromNodeId ? "" : ` --to ${nodeName}`)];
  const without: string[] = [];
  for (const peer of peers.slice(0, MAX_NAMED_PEERS)) {
    const backup = backups.get(peer.volume);
    if (backup) restores.push(restore(peer.volume, backup, peer.volume));
    else if (services.includes(peer.service)) restores.push(restore(source, snapshot!, peer.volume));
    // Another service may run another program, to which this backup is of no use.
    else without.push(peer.volume);
  }
  if (peers.length > MAX_NAMED_PEERS) restores.push("…");
  const commands = [scale(() => 0), ...restores, scale(replicasOf)].join(" && ");
  const note = without.length > 0 ? ` (there is no such backup of ${without.join(", ")})` : "";
  return (
    `volume ${volume} cannot be restored alone, because it belongs to one of several members (tasks that may replicate each other's data); ` +
    "replication would replace the restored data with that of the other members; " +
    `if the members do not replicate, add --alone; to restore all members together${note}, run "${commands}"`
  );
}
