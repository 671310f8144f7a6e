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
import { groupBy } from "../../../../async/get-or-add.js";
import { parseAddress } from "../../../../model/network/address.js";
import { hasSchedule } from "../../../../model/schedules/labels.js";
import type { StoreReader } from "../../../../store/tables.js";
import { pinnedUses } from "../../storage/volumes/exclusive-slots.js";
import { including, PINS } from "../../storage/volumes/records.js";
import { heldService } from "./begin.js";
import { digestOf, readDigest } from "./service-digest.js";

/** These limits keep the record within one entry of the log, whatever a faulty node reports. */
const MAX_UNKNOWN_SERVICES = 1000;
const MAX_ADDRESSES = 8000;
const NAME = /^\w[\w.-]{0,127}$/;
const ID = /^\w{1,64}$/;

/** Returns the record with what one node has reported. */
export function withReport(recovery: Recovery, nodeId: string, report: SurvivorReport, read: StoreReader): Recovery {
  const held = new Map(recovery.services.map((one) => [one.id, one]));
  const copies = usedCopies(recovery, nodeId, report, read);
  let unknownCount = recovery.services.filter(({ id }) => !read.get("service", id)).length;
  let room = MAX_ADDRESSES - recovery.services.reduce((sum, { addresses }) => sum + addresses.length, 0);
  for (const [id, tasks] of groupBy(report.tasks.filter(isWellFormed), ({ serviceId }) => serviceId)) {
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
      if (held.has(id) && tasks.some(({ isWanted }) => isWanted)) held.set(id, { ...before, isUnconfirmed: false });
      continue;
    }
    if (!service && !held.has(id) && ++unknownCount > MAX_UNKNOWN_SERVICES) continue;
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
    unknownServiceIds: [...new Set([...recovery.unknownServiceIds, ...unknown])].slice(0, MAX_UNKNOWN_SERVICES),
    copies: [...copies],
  };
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
  return {
    newerDigest: digests.find(({ settings }) => settings !== own.settings)?.settings ?? held.newerDigest,
    hasNewerTasks: held.hasNewerTasks || digests.some((one) => one.tasks !== own.tasks),
  };
}

function isWellFormed({ serviceId, serviceName, stack }: SurvivingTask): boolean {
  return ID.test(serviceId) && NAME.test(serviceName) && (stack === "" || NAME.test(stack));
}

function hasAddress({ addresses }: HeldService, { networkId, address }: NetworkAddress): boolean {
  return addresses.some((one) => one.networkId === networkId && one.address === address);
}

function isAssigned({ id }: SurvivingTask, nodeId: string, read: StoreReader): boolean {
  return read.get("task", id)?.nodeId === nodeId;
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
  // COMPAT(0.6.0): those managers have sent no digests.
  return isAdded || (task.serviceDigest === "" && task.specVersion > (service.specVersion?.index ?? 0));
}

/** Lists the volumes of a task that the state pins to one node. Replicas that spread have a copy on each. */
function pinnedVolumes({ serviceId, slot, volumes }: SurvivingTask, read: StoreReader): readonly string[] {
  const service = read.get("service", serviceId);
  const isBound = (name: string): boolean => !service || pinnedUses(service, slot).some((use) => use.name === name);
  return volumes.filter((name) => PINS.get(read, name)?.nodeId && isBound(name));
}

/** Returns the copy of each volume that has been used last, as far as the nodes have reported. */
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
  const best = new Map<string, UsedCopy>();
  for (const copy of [...recovery.copies, ...reported]) {
    const other = best.get(copy.volume);
    const isBetter = !other || (copy.isInUse === other.isInUse ? copy.sinceMs > other.sinceMs : copy.isInUse);
    if (isBetter) best.set(copy.volume, copy);
  }
  return [...best.values()];
}
