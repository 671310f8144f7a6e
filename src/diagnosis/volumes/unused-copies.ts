/**
 * Finds copies of volumes that have files, and that no task mounts any more. Each may have writes that no other copy
 * has, so no removal is advised. Those that a move or a restore has superseded are not reported. This module is pure.
 */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { VolumePin } from "../../api/generated/tswarm/v1/volume_pins.js";
import { timestampMs } from "../../api/time.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { applicationOf } from "../../model/stacks/stack-application.js";
import { hasEnded, isWanted } from "../../model/task-states.js";
import { isUnfinished } from "../../model/updates/last-converged.js";
import { directoryOf, hostPathOf, overlaps } from "../../model/volumes/volume-directories.js";
import { isPutAside } from "../../model/volumes/volume-needs.js";
import {
  mayHaveVolumes,
  PER_NODE,
  slotUser,
  tasksAtOnce,
  usesVolume,
  VOLUME_SCOPE_LABEL,
  volumeUses,
} from "../../model/volumes/volume-use.js";
import { readWorkload } from "../../model/workload.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { type FilledCopy, nodesText } from "../../operations/volumes/filled-copies.js";
import { wantedTasksOf } from "../facts.js";
import { type Problem, problemAbout } from "../problem.js";
import { isBeingDeployed, servicesOfStack } from "../stacks/stacks.js";
import { namedSubject, serviceSubject, tsctl } from "../wording.js";

/** A removed service may have been renamed, so its volume is reported while a service is younger than this. */
const NEW_SERVICE_MS = 7 * 24 * 60 * 60 * 1000;
/** A stack that has run beside another for longer than this is a project of its own. */
const OVERLAP_MS = 10 * 60 * 1000;

interface VolumeCase {
  readonly snapshot: ClusterSnapshot;
  readonly name: string;
  readonly pin: VolumePin | undefined;
  /** Those with files that no task has mounted. */
  readonly copies: readonly FilledCopy[];
}

interface UnusedData {
  readonly services: readonly Service[];
  readonly cause: string;
  readonly isStray?: boolean;
}

export function leftVolumeProblems(snapshot: ClusterSnapshot, nowMs: number): readonly Problem[] {
  const { pins, filledCopies } = snapshot;
  if (!pins || !filledCopies?.copies.length) return [];
  // Held tasks, and nodes that have not reported, may use volumes without the managers knowing.
  const { services: held = [], awaitedNodeIds = [] } = snapshot.holds?.recovery ?? {};
  if (held.length + awaitedNodeIds.length > 0) return [];
  const pinOf = new Map(pins.pins.map((pin) => [pin.name, pin]));
  const usesOf = Map.groupBy(pins.uses, ({ volume }) => volume);
  const mounted = new Set(
    [...snapshot.tasks.values()]
      .filter((task) => isWanted(task) || !hasEnded(task))
      .flatMap((task) => volumeUses(task).map(({ name }) => `${task.nodeId}/${name}`)),
  );
  const unused = filledCopies.copies.filter(({ nodeId, name, mayBeShared }) => {
    const holderId = pinOf.get(name)?.nodeId;
    // A shared directory is the one that its holder has.
    if (mayBeShared && (holderId ? holderId !== nodeId : usesOf.has(name))) return false;
    return snapshot.nodes.has(nodeId) && !mounted.has(`${nodeId}/${name}`) && !isPutAside(name);
  });
  return [...Map.groupBy(unused, ({ name }) => name)].flatMap(([name, copies]): Problem | [] => {
    const pin = pinOf.get(name);
    if (pin?.moveId || pin?.doubt || pin?.recoveryDoubt) return [];
    const volume = { snapshot, name, pin, copies };
    const users = [...new Set(usesOf.get(name)?.flatMap(({ serviceId }) => snapshot.services.get(serviceId) ?? []))];
    const arePinned = usesOf.get(name)?.every(({ isPinned }) => isPinned) ?? false;
    const left = users.length > 0 ? leftByReplicas(volume, users, arePinned) : unnamedVolume(volume, nowMs);
    if (!left) return [];
    const shown = left.isStray ? copies.filter(({ nodeId }) => nodeId !== pin?.nodeId) : copies;
    return {
      ...problemAbout("volume-left-behind", namedSubject("volume", name), "left-behind"),
      severity: "warning",
      affected: left.services.map(serviceSubject),
      summary: `it has files on ${nodesText(shown)} that no task uses`,
      cause: left.cause,
      command: tsctl("volume ls --filter", `name=${name}`),
    };
  });
}

/** Judges the unused copies of a volume that services still name. */
function leftByReplicas(volume: VolumeCase, services: readonly Service[], arePinned: boolean): UnusedData | undefined {
  const { snapshot, name, pin, copies } = volume;
  const names = nameList(services.map(serviceName));
  const stray = `if the volume is only a cache, give the service the label ${VOLUME_SCOPE_LABEL}=${PER_NODE}`;
  if (arePinned && pin?.nodeId && copies.some(({ nodeId }) => nodeId !== pin.nodeId)) {
    const cause = `service ${names} uses only the copy on node ${pin.nodeName}, and copies are never merged; another copy may be the newer one, so compare their files; "${tsctl("volume pin", name)} --node NODE" switches to another copy; ${stray}`;
    return { services, cause, isStray: true };
  }
  const running = services.filter(({ spec }) => tasksAtOnce(spec) !== 0);
  if (running.length === 0 || !running.every((service) => isSettled(snapshot, service))) return undefined;
  const hasTask = (service: Service) => wantedTasksOf(snapshot, service.id).some((task) => usesVolume(task, name));
  if (!running.some(hasTask)) {
    // The volume of a service that is stopped waits for it.
    if (running.length < services.length) return undefined;
    return {
      services,
      cause: `service ${names} was scaled down, and uses the volume again when you scale the service back up`,
    };
  }
  return {
    services,
    cause: `replicas of ${names} have a separate copy on each node, and no longer run where these files are; ${stray}`,
  };
}

/** Whether all replicas have their nodes, so that no task is about to return to a copy. */
function isSettled(snapshot: ClusterSnapshot, service: Service): boolean {
  const { mode, annotations } = service.spec!;
  if (mode?.$case !== "replicated" || annotations?.labels[VOLUME_SCOPE_LABEL] === PER_NODE) return false;
  const tasks = wantedTasksOf(snapshot, service.id);
  return !isUnfinished(service) && tasks.length >= mode.value.replicas && tasks.every(({ nodeId }) => nodeId !== "");
}

/** Judges a volume that no service names. That of a removed service is reported only if the service seems renamed. */
function unnamedVolume(volume: VolumeCase, nowMs: number): UnusedData | undefined {
  const { snapshot, name, pin, copies } = volume;
  const all = [...snapshot.services.values()];
  if (all.some((service) => mayMount(service, volume))) return undefined;
  const former = all.filter(
    (one) => pin?.serviceIds.includes(one.id) || pin?.spreadServices.includes(serviceName(one)),
  );
  if (former.length > 0)
    return {
      services: former,
      cause: `service ${nameList(former.map(serviceName))} no longer mounts the volume; to use its files, mount the volume again`,
    };
  const { stack } = copies[0]!;
  const wasUsed = !pin || pin.serviceIds.length + pin.spreadServices.length > 0;
  if (stack === undefined || !wasUsed || isBeingDeployed(snapshot, stack)) return undefined;
  const recent = all.filter(
    ({ meta, spec }) => nowMs - timestampMs(meta?.createdAt) < NEW_SERVICE_MS && mayHaveVolumes(spec),
  );
  if (all.some((service) => stackOf(service) === stack)) {
    const services = recent.filter((service) => stackOf(service) === stack);
    const cause = `no service of stack ${stack} mounts the volume any more; if a service was renamed, it now runs without this data; ${mountingAgain(name)}`;
    return services.length > 0 ? { services, cause } : undefined;
  }
  const services = recent.filter((service) => isRenamed(service, stack, volume));
  if (services.length === 0) return undefined;
  const cause = `stack ${stack} was removed; if stack ${stackOf(services[0]!)} is the same stack under a new name, it runs without the data of ${name}; ${mountingAgain(name)}`;
  return { services, cause };
}

function mountingAgain(name: string): string {
  const directory = directoryOf(name);
  if (directory !== undefined) return `to use the files, mount ${directory} in the service`;
  return `to use the files, give the service a volume with "name: ${name}" under "volumes:" in its Compose file`;
}

/**
 * Whether a service has the volume under its own stack's name, and that stack looks like the successor of a removed
 * one. Many projects have a volume "data", and two blogs have the same services too.
 */
function isRenamed(service: Service, former: string, { snapshot, name, pin }: VolumeCase): boolean {
  const stack = stackOf(service);
  if (stack === undefined || !name.startsWith(`${former}_`)) return false;
  const own = stack + name.slice(former.length);
  if (!snapshot.pins!.uses.some(({ serviceId, volume }) => serviceId === service.id && volume === own)) return false;
  const services = servicesOfStack(snapshot, stack);
  if (
    pin?.application !==
    applicationOf(
      stack,
      services.map(({ spec }) => spec!),
    )
  )
    return false;
  // A pin of 0.6.0 does not say when the stack was removed.
  const removedMs = pin.stackRemoved ? timestampMs(pin.stackRemoved) : Number.NEGATIVE_INFINITY;
  return services.every(({ meta }) => timestampMs(meta?.createdAt) > removedMs - OVERLAP_MS);
}

/** Finds the mounts that the leader does not list: plain bind mounts, and templates that pin nothing. */
function mayMount({ id, spec }: Service, { name, pin }: VolumeCase): boolean {
  const directory = directoryOf(name);
  const listed = volumeUses(slotUser(id, spec, 1));
  return readWorkload(spec?.task).settings.mounts.some((mount) => {
    const path = hostPathOf(mount);
    if (directory !== undefined)
      return path !== undefined && overlaps(path, directory) && listed.every(({ target }) => target !== mount.target);
    const [start = "", ...rest] = mount.source.split("{{");
    return !pin && rest.length > 0 && name.startsWith(start);
  });
}
