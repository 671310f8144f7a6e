/** Finds tasks that keep running while one of their limits harms them. This module is pure. */

import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { say } from "../../model/findings/finding.js";
import { isJob } from "../../model/service-spec.js";
import { SHM_PATH, sharedMemoryMount } from "../../model/shared-memory.js";
import { isOutOfMemory } from "../../model/status/task-facts.js";
import { resourceLimits } from "../../model/task-limits.js";
import { isWanted } from "../../model/task-states.js";
import { NANO } from "../../model/text/amount.js";
import { containerOf } from "../../model/workload.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { findingOf, type SourceFinding } from "../explain/explanation.js";
import { changedMs } from "../facts.js";
import { reportsOf } from "../health-reports.js";
import { updateService } from "../next-step.js";
import { type Problem, problemAbout } from "../problem.js";
import {
  forksNote,
  killsNote,
  limitNotes,
  type MeasuredTask,
  measuredTasks,
  shmNote,
  throttlingNote,
  zombiesNote,
} from "../usage/limit-notes.js";
import { hostOf, serviceSubject, shownTaskName, tsctl } from "../wording.js";

interface Limit {
  readonly episode: "killed" | "throttled" | "forksRefused" | "shmFull" | "unreaped";
  /** The end of the problem's key. */
  readonly name: string;
  readonly summary: string;
  note(task: MeasuredTask): string;
  /** Returns the flags of `service update` that help; undefined if none do. */
  flags(task: MeasuredTask, node: Node | undefined): readonly string[] | undefined;
  /** Whether it is a state that can pass. A process or a write that was refused stays lost. */
  readonly isState?: boolean;
}

const RETURNS_WITHIN_MS = 3_600_000;

const LIMITS: readonly Limit[] = [
  {
    episode: "killed",
    name: "limit-memory",
    summary: "its processes are killed at the memory limit",
    note: killsNote,
    flags: doubled("--limit-memory", "memoryBytes", mebibytes),
  },
  {
    episode: "forksRefused",
    name: "limit-pids",
    summary: "it cannot start more processes or threads",
    note: forksNote,
    flags: doubled("--limit-pids", "pids", String),
  },
  {
    episode: "throttled",
    name: "limit-cpu",
    summary: "its CPU limit slows it down",
    note: throttlingNote,
    flags: doubled("--limit-cpu", "nanoCpus", (nanoCpus) => String(nanoCpus / NANO)),
    isState: true,
  },
  {
    episode: "shmFull",
    name: "shm-size",
    summary: "it runs out of shared memory",
    note: (task) => `${shmNote(task)}; shm_size, or a tmpfs mount there, sets the size`,
    flags: largerShm,
  },
  {
    episode: "unreaped",
    name: "zombies",
    summary: "it fills up with zombie processes",
    note: (task) =>
      [
        zombiesNote(task),
        needsInit(task)
          ? "its first process does not reap them, which an init process would do"
          : "their parent process has to reap them with wait()",
        ...(task.forksRefused ? [forksNote(task)] : []),
      ].join("; "),
    flags: (task) => (needsInit(task) ? ["--init"] : undefined),
    isState: true,
  },
];

/** A limit that takes the whole host would pass the problem on to the other tasks. */
function doubled(
  flag: string,
  field: "memoryBytes" | "nanoCpus" | "pids",
  format: (limit: number) => string,
): Limit["flags"] {
  return ({ task }, node) => {
    const limit = 2 * resourceLimits(task.spec)[field];
    const ofHost = field === "pids" ? Infinity : (node?.description?.resources?.[field] ?? 0);
    return limit < ofHost ? [flag, format(limit)] : undefined;
  };
}

function mebibytes(bytes: number): string {
  return `${Math.ceil(bytes / 2 ** 20)}M`;
}

/** The new mount replaces the old one, and the flag has no words for an owner or for `exec`. */
function largerShm({ task, shm }: MeasuredTask, node: Node | undefined): readonly string[] | undefined {
  const { mode = 0, options = "" } = sharedMemoryMount(task.spec)?.tmpfsOptions ?? {};
  const sizeBytes = 2 * (shm?.sizeBytes ?? Infinity);
  if (options !== "" || sizeBytes >= (node?.description?.resources?.memoryBytes ?? 0)) return undefined;
  const kept = mode > 0 ? `,tmpfs-mode=${mode.toString(8)}` : "";
  return ["--mount-add", `type=tmpfs,dst=${SHM_PATH},tmpfs-size=${mebibytes(sizeBytes)}${kept}`];
}

/** An init reaps only the orphans that it adopts. A task that is a process has one already. */
function needsInit({ task, zombies }: MeasuredTask): boolean {
  const container = containerOf(task.spec);
  return container !== undefined && !container.init && 2 * (zombies?.ofFirstProcess ?? 0) > (zombies?.count ?? 0);
}

export function taskLimitProblems(snapshot: ClusterSnapshot, nowMs: number): readonly Problem[] {
  return [...Map.groupBy(reportedTasks(snapshot), ({ task }) => task.serviceId)].flatMap(([serviceId, tasks]) => {
    const service = snapshot.services.get(serviceId);
    return service ? LIMITS.flatMap((limit) => limitProblem(snapshot, service, tasks, limit, nowMs) ?? []) : [];
  });
}

/** Lists the limits that tasks have reached, also where that is no problem, or is none any more. */
export function limitFindings(snapshot: ClusterSnapshot, tasks: readonly Task[]): readonly SourceFinding[] {
  const ids = new Set(tasks.map(({ id }) => id));
  return reportedTasks(snapshot)
    .filter(({ taskId }) => ids.has(taskId))
    .flatMap((one) => limitNotes(one).map((note) => say`${shownTaskName(snapshot, one.task)}: ${note}`))
    .map((message) => findingOf("agent", "task-limit", message));
}

function reportedTasks(snapshot: ClusterSnapshot): readonly MeasuredTask[] {
  return reportsOf(snapshot)
    .flatMap(([{ id }, { resources }]) => measuredTasks(snapshot, id, resources?.tasks))
    .filter(({ task }) => isWanted(task));
}

function limitProblem(
  snapshot: ClusterSnapshot,
  service: Service,
  tasks: readonly MeasuredTask[],
  { episode, name: limit, summary, note, flags, isState = false }: Limit,
  nowMs: number,
): Problem | undefined {
  // A job is meant to work as fast as its limit allows.
  if (episode === "throttled" && isJob(service.spec)) return undefined;
  // A higher limit on processes would only make room for more zombies.
  const reached = tasks.filter((one) => one[episode] && !(episode === "forksRefused" && one.unreaped));
  const [first, ...others] = reached.sort((a, b) => b[episode]!.ageMs - a[episode]!.ageMs);
  if (!first) return undefined;
  const { task } = first;
  // An update would run a job again.
  const change = isJob(service.spec) ? undefined : flags(first, snapshot.nodes.get(task.nodeId));
  const name = serviceName(service);
  const look = episode === "unreaped" ? tsctl("task top", task.id) : tsctl("top --type service", name);
  const more =
    others.length > 0 ? `; it also happens to ${nameList(others.map((one) => shownTaskName(snapshot, one.task)))}` : "";
  return {
    ...problemAbout("task-limit", serviceSubject(service), limit),
    severity: "warning",
    summary,
    cause: `${shownTaskName(snapshot, task)} runs on ${hostOf(snapshot, task.nodeId)}, but ${note(first)}${more}`,
    command: change ? updateService(name, ...change) : look,
    sinceMs: nowMs - first[episode]!.ageMs,
    isPast: isState && [first, ...others].every((one) => one[episode]!.isPast),
    returnsWithinMs: isState ? undefined : RETURNS_WITHIN_MS,
    explains: episode === "killed" ? killedServices(snapshot.tasksByService.get(service.id) ?? [], nowMs) : [],
  };
}

/** For how long the end of a task is put down to a lack of memory that a node reports now. */
const RECENT_MS = 300_000;

/** Returns the ids of the services of those tasks that have just ended for lack of memory. */
export function killedServices(tasks: readonly Task[], nowMs: number): readonly string[] {
  return tasks.flatMap((task) => (isOutOfMemory(task) && nowMs - changedMs(task) < RECENT_MS ? task.serviceId : []));
}
