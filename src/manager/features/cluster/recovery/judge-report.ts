/** Compares what a node has with the recovered state. Nothing is rebuilt from it: it only holds. The module is pure. */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  HeldService,
  type NetworkAddress,
  type Recovery,
  type SurvivingTask,
  type SurvivorReport,
  type UsedCopy,
} from "../../../../api/generated/tswarm/v1/recovery.js";
import { parseAddress } from "../../../../model/network/address.js";
import { hasSchedule } from "../../../../model/schedules/labels.js";
import { isWanted } from "../../../../model/task-states.js";
import { digestAt, taskValues } from "../../../../model/task-values.js";
import type { StoreReader } from "../../../../store/tables.js";
import { pinnedUses } from "../../storage/volumes/exclusive-slots.js";
import { including, PINS } from "../../storage/volumes/records.js";
import { heldService } from "./begin.js";
import { digestOf, readDigest } from "./service-digest.js";

/** These limits keep the record within one entry of the log. A faulty node cannot use up the room of the others. */
const MAX_UNKNOWN_SERVICES = { ofNode: 1000, ofAll: 1500 } as const;
const MAX_ADDRESSES = { ofNode: 8000, ofAll: 10_000 } as const;
const MAX_NEWER_VALUES = 64;
const NAME = /^\w[\w.-]{0,127}$/;
const ID = /^\w{1,64}$/;

/** Returns the record with what one node has reported. */
export function withReport(recovery: Recovery, nodeId: string, claimed: SurvivorReport, read: StoreReader): Recovery {
  const report = { ...claimed, tasks: claimed.tasks.filter((task) => isPossible(task, nodeId, read)) };
  const confirmed = new Set(recovery.confirmedServiceIds);
  const held = new Map(recovery.services.map((one) => [one.id, one]));
  const copies = usedCopies(recovery, nodeId, report, read);
  let serviceRoom = roomOf(
    MAX_UNKNOWN_SERVICES,
    recovery.services.filter(({ id }) => !read.get("service", id)),
  );
  let room = roomOf(
    MAX_ADDRESSES,
    recovery.services.flatMap(({ addresses }) => addresses),
  );
  for (const [id, tasks] of Map.groupBy(report.tasks, ({ serviceId }) => serviceId)) {
    const service = read.get("service", id);
    const { serviceName: name, stack, isOfProject } = tasks[0]!;
    const before =
      held.get(id) ?? (service ? heldService(service) : HeldService.fromPartial({ id, name, stack, isOfProject }));
    const isNewer =
      !recovery.decidedNames.includes(before.name) &&
      tasks.some((task) => isNewerTask(task, service, recovery, nodeId, read));
    const strays = tasks
      .filter((task) => !isAssigned(task, nodeId, read))
      .flatMap((task) => pinnedVolumes(task, read))
      .filter((volume) => copies.some((one) => one.volume === volume && one.nodeId === nodeId))
      .filter((volume) => PINS.get(read, volume)?.nodeId !== nodeId);
    if (!isNewer && strays.length === 0) {
      if (!tasks.some((task) => task.isWanted)) continue;
      // A node cannot answer for another one on which the state has the service.
      const hosts = awaitedHosts(recovery, id, read);
      if (hosts.includes(nodeId)) confirmed.add(id);
      if (held.has(id) && (hosts.length === 0 || confirmed.has(id))) held.set(id, { ...before, isUnconfirmed: false });
      continue;
    }
    if (!service && !held.has(id) && --serviceRoom < 0) continue;
    const ofService = report.services.find((one) => one.id === id)?.addresses ?? [];
    const addresses = [...ofService, ...tasks.flatMap((task) => (task.isWanted ? task.addresses : []))]
      .filter((one) => read.get("network", one.networkId) && parseAddress(one.address) && !hasAddress(before, one))
      .slice(0, Math.max(0, room));
    room -= addresses.length;
    held.set(id, {
      ...before,
      ...(isNewer && service && newerParts(before, tasks, service, read)),
      isUnconfirmed: false,
      newerNodeIds: isNewer ? [...including(before.newerNodeIds, nodeId)] : before.newerNodeIds,
      volumes: [...new Set([...before.volumes, ...strays])],
      addresses: [...before.addresses, ...addresses],
    });
  }
  const unknown = report.services.map(({ id }) => id).filter((id) => ID.test(id) && !read.get("service", id));
  return {
    ...recovery,
    awaitedNodeIds: recovery.awaitedNodeIds.filter((id) => id !== nodeId),
    services: [...held.values()],
    unknownServiceIds: [
      ...recovery.unknownServiceIds,
      ...[...new Set(unknown)]
        .filter((id) => !recovery.unknownServiceIds.includes(id))
        .slice(0, roomOf(MAX_UNKNOWN_SERVICES, recovery.unknownServiceIds)),
    ],
    confirmedServiceIds: [...confirmed],
    copies: [...copies],
    setAside: recovery.setAside.map((one) =>
      one.nodeId === nodeId && report.tasks.some((task) => isPlacedLater(task, recovery, nodeId, read))
        ? { ...one, hasNewTasks: true }
        : one,
    ),
  };
}

/** Returns the copy of a volume that has been used last, as far as the nodes have reported. */
export function lastCopy({ copies }: Pick<Recovery, "copies">, volume: string): UsedCopy | undefined {
  return copies.find((one) => one.volume === volume);
}

function roomOf(limit: { readonly ofNode: number; readonly ofAll: number }, taken: readonly unknown[]): number {
  return Math.max(0, Math.min(limit.ofNode, limit.ofAll - taken.length));
}

/** Lists the nodes that have yet to report, and on which the state has a service. */
function awaitedHosts({ awaitedNodeIds }: Recovery, serviceId: string, read: StoreReader): readonly string[] {
  const tasks = read.find("task", "service", serviceId).filter((task) => isWanted(task));
  return awaitedNodeIds.filter((id) => tasks.some(({ nodeId }) => nodeId === id));
}

/** Notes what an update has to repeat, so that it counts as a deployment of what the nodes have. */
function newerParts(
  held: HeldService,
  tasks: readonly SurvivingTask[],
  service: Service,
  read: StoreReader,
): Partial<HeldService> {
  const own = readDigest(digestOf(service, read));
  const digests = tasks.flatMap(({ serviceDigest }) => (serviceDigest === "" ? [] : readDigest(serviceDigest)));
  const stored = taskValues(service.spec?.task);
  const newerValues = stored.filter(
    (value) =>
      digestAt(held.newerValues, value) !== undefined ||
      tasks.some(({ values }) => ![undefined, digestAt(stored, value)].includes(digestAt(values, value))),
  );
  return {
    newerValues: newerValues.slice(0, MAX_NEWER_VALUES).map((value) => ({ ...value, digest: "" })),
    newerDigest: digests.find(({ settings }) => settings !== own.settings)?.settings ?? held.newerDigest,
    hasNewerTasks: held.hasNewerTasks || digests.some((one) => one.tasks !== own.tasks),
  };
}

/** A task never changes its service, nor its node once it has one. */
function isPossible({ id, serviceId, serviceName, stack }: SurvivingTask, nodeId: string, read: StoreReader): boolean {
  const stored = read.get("task", id);
  if (stored && (stored.serviceId !== serviceId || ![nodeId, ""].includes(stored.nodeId))) return false;
  return ID.test(serviceId) && NAME.test(serviceName) && (stack === "" || NAME.test(stack));
}

function hasAddress({ addresses }: HeldService, { networkId, address }: NetworkAddress): boolean {
  return addresses.some((one) => one.networkId === networkId && one.address === address);
}

function isAssigned({ id }: SurvivingTask, nodeId: string, read: StoreReader): boolean {
  return read.get("task", id)?.nodeId === nodeId;
}

function isPlacedLater(task: SurvivingTask, { stateVersion }: Recovery, nodeId: string, read: StoreReader): boolean {
  return task.isWanted && task.version > stateVersion && !isAssigned(task, nodeId, read);
}

/** A task that only replaces one of the state, as after a crash, is not newer. */
function isNewerTask(
  task: SurvivingTask,
  service: Service | undefined,
  { stateVersion, awaitedNodeIds }: Recovery,
  nodeId: string,
  read: StoreReader,
): boolean {
  // A node that was down at the time of the state may have missed changes, and then differs by being older.
  const isLater = task.version > stateVersion;
  if (!service) return task.isWanted && isLater;
  // Each run of a scheduled job changes its service.
  if (hasSchedule(service.spec) || !(isLater || awaitedNodeIds.includes(nodeId))) return false;
  if (task.serviceDigest !== "" && task.serviceDigest !== digestOf(service, read)) return true;
  if (!task.isWanted || isAssigned(task, nodeId, read)) return false;
  // The state has it waiting for a node, so it would be stopped, and started anywhere.
  if (read.get("task", task.id)?.nodeId === "") return true;
  const { mode } = service.spec!;
  const slots = read.find("task", "service", service.id).map(({ slot }) => slot);
  const isAdded = mode?.$case === "replicated" && task.slot > mode.value.replicas && !slots.includes(task.slot);
  // A task that a node got from a manager of 0.6.0 has no digest.
  return isAdded || (task.serviceDigest === "" && task.specVersion > (service.specVersion?.index ?? 0));
}

/** Lists the volumes of a task that the state pins to one node. Replicas that spread have a copy on each. */
function pinnedVolumes({ serviceId, slot, volumes }: SurvivingTask, read: StoreReader): readonly string[] {
  const service = read.get("service", serviceId);
  const isBound = (name: string): boolean =>
    !service || pinnedUses(read, service, slot).some((use) => use.name === name);
  return volumes.filter((name) => PINS.get(read, name)?.nodeId && isBound(name));
}

/** Returns each volume's last copy, and then its others that are in use, so that no report wipes out another. */
function usedCopies(
  recovery: Recovery,
  nodeId: string,
  report: SurvivorReport,
  read: StoreReader,
): readonly UsedCopy[] {
  const holderOf = (volume: string): string => PINS.get(read, volume)?.nodeId ?? "";
  // A task that waits in the state, as during a move, has got its copy later.
  const usedMs = ({ id, createdMs }: SurvivingTask): number =>
    read.get("task", id)?.nodeId === "" ? Math.max(createdMs, recovery.stateMs) : createdMs;
  const ofTasks = report.tasks.flatMap((task) =>
    pinnedVolumes(task, read)
      .filter((volume) => holderOf(volume) === nodeId || !isAssigned(task, nodeId, read))
      .map((volume): UsedCopy => ({ volume, nodeId, isInUse: task.isWanted, sinceMs: usedMs(task) })),
  );
  const arrivals = report.arrivals.map((one): UsedCopy => ({ ...one, nodeId, isInUse: false }));
  const reported = [...ofTasks, ...arrivals].filter(
    ({ volume, sinceMs }) => holderOf(volume) === nodeId || (holderOf(volume) !== "" && sinceMs >= recovery.stateMs),
  );
  const ranked = [...recovery.copies, ...reported].sort(
    (a, b) => Number(b.isInUse) - Number(a.isInUse) || b.sinceMs - a.sinceMs,
  );
  return [...Map.groupBy(ranked, ({ volume }) => volume).values()].flatMap((copies) =>
    [...Map.groupBy(copies, (copy) => copy.nodeId).values()]
      .map((ofNode) => ofNode[0]!)
      .filter(({ isInUse }, rank) => rank === 0 || isInUse),
  );
}
