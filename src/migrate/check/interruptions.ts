/** Predicts what the drain of a host interrupts, from where the tasks run now. The module is pure. */
import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type Mount,
  Mount_Type as MountType,
  RestartPolicy_RestartCondition as RestartCondition,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { durationMs } from "../../api/time.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { FEATURES } from "../../manager/features.js";
import { demandOf } from "../../manager/scheduler/demand.js";
import { ACCEPTED, FilterSet } from "../../manager/scheduler/filters.js";
import { NodeEntry } from "../../manager/scheduler/node-entry.js";
import { requirementsOf } from "../../manager/scheduler/requirements.js";
import { isAttachment, isOnNode, isWanted } from "../../manager/task-rules/task-life.js";
import { isJob } from "../../model/service-spec.js";
import { readWorkload } from "../../model/workload.js";
import { byName, nodeName, serviceName } from "../../operations/objects.js";
import { boundVolumes, pinOf, tasksOf } from "../bound-volumes.js";
import { nodeToHoldOn } from "../holds.js";
import { hostsOf, isManager } from "../order.js";
import { displacedServices, isOnlyManager, standInFor } from "../stand-in.js";
import { type Survey, sideOf } from "../survey.js";
import { interruption, type Remark } from "./findings.js";

/** What can happen to a service, with the worst first. */
const EFFECTS = {
  notRestarted: 'down until you run "service update --force" (restart condition none)',
  anonymous: "data in anonymous volumes is lost",
  bound: "down until the host is back (the volumes are on that host)",
  noRoom: "down until the host is back (no other host can run the tasks)",
  attempts: "the drain counts as a restart attempt, and a task with no attempts left stays down",
  bindMounts: "restarted on another host, without the files of bind mounts",
  allHere: "down until restarted on another host (all replicas are on the host that moves)",
  jobs: "running jobs begin again",
  fewer: "fewer replicas until the host is back",
  global: "global services that have no task on this host during its move",
  hostPorts: "host-mode ports are closed there",
} as const;
type Effect = keyof typeof EFFECTS;

/** Every host has its own files below these paths, which no service keeps its data in. */
const SYSTEM_PATH = /^\/(?:$|(?:dev|proc|sys|run|tmp|var\/run|var\/log|etc\/(?:localtime|timezone))(?:\/|$))/;

/** What is known of a host only on that host. */
export interface HostContainers {
  /** The names of containers by their ids. */
  readonly names: ReadonlyMap<string, string>;
  /** The ids of the tasks that have a volume which only their image declares. */
  readonly withImageVolumes: ReadonlySet<string>;
  /** The names of the containers that are no tasks, and mount the engine's socket. */
  readonly withSocket: readonly string[];
}

export function hostInterruptions(survey: Survey, host: Node, containers?: HostContainers): readonly Remark[] {
  const subject = `host ${nodeName(host)}`;
  const isAlone = hostsOf(survey).length === 1;
  const room = new Room(survey, host);
  const services = new Map<Effect, string[]>();
  for (const service of survey.services) {
    const live = tasksOf(survey, service).filter(isLive);
    const here = live.filter(({ nodeId }) => nodeId === host.id);
    const [task] = here;
    if (!task) continue;
    const effects = [
      ...(isAlone ? [] : placeEffects(service, here, live, survey, room)),
      ...restartEffects(task, survey),
      ...(hasAnonymousVolume(task) || containers?.withImageVolumes.has(task.id) ? ["anonymous" as const] : []),
    ];
    for (const effect of effects) getOrAdd(services, effect, () => []).push(serviceName(service));
  }
  const texts = (Object.keys(EFFECTS) as Effect[]).flatMap((effect) => {
    const names = services.get(effect);
    return names ? [`${EFFECTS[effect]}: ${names.sort(byName).join(", ")}`] : [];
  });
  return [
    ...(isAlone && survey.services.length > 0
      ? ["all services are down during the move, because this is the only host"]
      : []),
    ...texts,
    ...ofStandIn(survey, host),
    ...attachedContainers(survey, host, containers),
    ...(sideOf(host) === "docker" ? socketUsers(containers?.withSocket ?? []) : []),
  ].map((text) => interruption(subject, text));
}

function ofStandIn(survey: Survey, host: Node): readonly string[] {
  if (!isManager(host) || !isOnlyManager(survey, host)) return [];
  const standIn = standInFor(survey, host, sideOf(host) === "docker" ? "tswarm" : "docker");
  const names = standIn ? displacedServices(survey, standIn).map(serviceName).sort(byName) : [];
  if (!standIn || names.length === 0) return [];
  return [
    `services whose node.role constraint stops their tasks on ${nodeName(standIn)} while that node is the temporary manager: ${names.join(", ")}`,
  ];
}

function socketUsers(names: readonly string[]): readonly string[] {
  if (names.length === 0) return [];
  const list = names.toSorted(byName).join(", ");
  return [`standalone containers that mount Docker's socket will need tswarm's socket for swarm commands: ${list}`];
}

function isLive(task: Task): boolean {
  return isWanted(task) && isOnNode(task);
}

function placeEffects(
  service: Service,
  here: readonly Task[],
  live: readonly Task[],
  survey: Survey,
  room: Room,
): readonly Effect[] {
  const task = here[0]!;
  const ports = demandOf(task).hostPorts.length > 0 ? ["hostPorts" as const] : [];
  if (isJob(service.spec)) return ["jobs"];
  if (service.spec?.mode?.$case === "global") return [live.length === 1 ? "noRoom" : "global", ...ports];
  const isAllHere = here.length === live.length;
  const isPinned = boundVolumes(service, survey, task.slot).some(({ name }) => pinOf(survey, name)?.nodeId);
  if (isPinned || nodeToHoldOn(service, survey) !== undefined) return [isAllHere ? "bound" : "fewer"];
  const placed = room.place(here, live);
  if (placed === 0 && isAllHere) return [boundVolumes(service, survey).length > 0 ? "bound" : "noRoom"];
  return [
    ...(isAllHere ? ["allHere" as const] : placed < here.length ? ["fewer" as const] : []),
    ...(placed > 0 && mountsOf(task).some(isBoundData) ? ["bindMounts" as const] : []),
    ...ports,
  ];
}

function restartEffects({ spec, slot, jobIteration }: Task, survey: Survey): readonly Effect[] {
  const { restart } = spec ?? {};
  if (restart?.condition === RestartCondition.NONE) return ["notRestarted"];
  // The new task of a global service is not a restart.
  if (!restart || (slot === 0 && !jobIteration)) return [];
  // Only Docker's managers count a drain as an attempt, and without a window they never forget it.
  const isCounted = survey.nodes.some((node) => node.managerStatus && sideOf(node) === "docker");
  return isCounted && restart.maxAttempts > 0 && durationMs(restart.window, 0) === 0 ? ["attempts"] : [];
}

function mountsOf({ spec }: Task): readonly Mount[] {
  return readWorkload(spec).settings.mounts;
}

function hasAnonymousVolume(task: Task): boolean {
  return mountsOf(task).some(
    ({ type, source }) => type === MountType.VOLUME && (source === "" || /\.Task\.(?:ID|Name)/.test(source)),
  );
}

function isBoundData({ type, source, readonly }: Mount): boolean {
  return type === MountType.BIND && !readonly && !SYSTEM_PATH.test(source);
}

function attachedContainers(survey: Survey, host: Node, containers: HostContainers | undefined): readonly string[] {
  const names = survey.tasks.flatMap((task) => {
    const runtime = task.spec?.runtime;
    if (task.nodeId !== host.id || !isAttachment(task) || !isLive(task) || runtime?.$case !== "attachment") return [];
    const id = runtime.value.containerId;
    return [containers?.names.get(id) ?? id.slice(0, 12)];
  });
  if (names.length === 0) return [];
  const list = [...new Set(names)].sort(byName).join(", ");
  return [`standalone containers lose their overlay networks, and must be created again: ${list}`];
}

/** The other hosts, which fill up as the tasks of the drained one are placed by the scheduler's filters. */
class Room {
  readonly #entries = new Map<string, NodeEntry>();

  constructor(survey: Survey, drained: Node) {
    for (const node of hostsOf(survey)) {
      if (node.id === drained.id) continue;
      const entry = new NodeEntry(node.id, 0, 0);
      entry.setNode(node);
      this.#entries.set(node.id, entry);
    }
    for (const task of survey.tasks) {
      if (isOnNode(task)) this.#entries.get(task.nodeId)?.hold(demandOf(task), task.assignedGenericResources, 1);
    }
  }

  /** Returns how many of a service's tasks find another host. @param live all tasks of the service */
  place(tasks: readonly Task[], live: readonly Task[]): number {
    const wanted = requirementsOf(tasks[0]!, "spread", FEATURES);
    const filters = new FilterSet(wanted);
    const maxReplicas = tasks[0]!.spec?.placement?.maxReplicas ?? 0;
    const counts = new Map<string, number>();
    for (const { nodeId } of live) counts.set(nodeId, (counts.get(nodeId) ?? 0) + 1);
    let placed = 0;
    for (const entry of this.#entries.values()) {
      for (let count = counts.get(entry.id) ?? 0; placed < tasks.length; count++, placed++) {
        if (filters.verdict(entry, count, maxReplicas) !== ACCEPTED) break;
        entry.hold(wanted.demand, entry.chooseGeneric(wanted.generic) ?? [], 1);
      }
    }
    return placed;
  }
}
