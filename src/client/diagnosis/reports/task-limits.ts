/** Finds tasks that keep running while one of their limits harms them. This module is pure. */

import type { Service, Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { groupBy } from "../../../async/get-or-add.js";
import { isJob } from "../../../model/service-spec.js";
import { isOutOfMemory } from "../../../model/status/task-facts.js";
import { resourceLimits } from "../../../model/task-limits.js";
import { isWanted } from "../../../model/task-states.js";
import { NANO } from "../../../model/text/amount.js";
import type { ClusterSnapshot } from "../../cluster-snapshot.js";
import { nameList } from "../../name-list.js";
import { serviceName } from "../../objects.js";
import {
  forksNote,
  killsNote,
  limitNotes,
  type MeasuredTask,
  measuredTasks,
  throttlingNote,
} from "../../usage/limit-notes.js";
import type { Finding } from "../explanation.js";
import { changedMs } from "../facts.js";
import type { Problem } from "../problem.js";
import { hostOf, serviceSubject, shownTaskName, tsctl } from "../wording.js";
import { reportsOf } from "./reports.js";

interface Limit {
  readonly episode: "killed" | "throttled" | "forksRefused";
  readonly field: "memoryBytes" | "nanoCpus" | "pids";
  readonly flag: string;
  readonly summary: string;
  note(task: MeasuredTask): string;
  format(limit: number): string;
}

const RETURNS_WITHIN_MS = 3_600_000;

const LIMITS: readonly Limit[] = [
  {
    episode: "killed",
    field: "memoryBytes",
    flag: "limit-memory",
    summary: "its processes are killed at the memory limit",
    note: killsNote,
    format: (bytes) => `${Math.ceil(bytes / 2 ** 20)}M`,
  },
  {
    episode: "forksRefused",
    field: "pids",
    flag: "limit-pids",
    summary: "it cannot start more processes or threads",
    note: forksNote,
    format: String,
  },
  {
    episode: "throttled",
    field: "nanoCpus",
    flag: "limit-cpu",
    summary: "its CPU limit slows it down",
    note: throttlingNote,
    format: (nanoCpus) => String(nanoCpus / NANO),
  },
];

export function taskLimitProblems(snapshot: ClusterSnapshot, nowMs: number): readonly Problem[] {
  return [...groupBy(reportedTasks(snapshot), ({ task }) => task.serviceId)].flatMap(([serviceId, tasks]) => {
    const service = snapshot.services.get(serviceId);
    return service ? LIMITS.flatMap((limit) => limitProblem(snapshot, service, tasks, limit, nowMs) ?? []) : [];
  });
}

/** Lists the limits that tasks have reached, also where that is no problem, or is none any more. */
export function limitFindings(snapshot: ClusterSnapshot, tasks: readonly Task[]): readonly Finding[] {
  const ids = new Set(tasks.map(({ id }) => id));
  return reportedTasks(snapshot)
    .filter(({ taskId }) => ids.has(taskId))
    .flatMap((one) => limitNotes(one).map((note) => `${shownTaskName(snapshot, one.task)}: ${note}`))
    .map((text) => ({ source: "agent", isWrong: false, text }));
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
  { episode, field, flag, summary, note, format }: Limit,
  nowMs: number,
): Problem | undefined {
  // A job is meant to work as fast as its limit allows.
  if (episode === "throttled" && isJob(service.spec)) return undefined;
  const [first, ...others] = tasks.filter((one) => one[episode]).sort((a, b) => b[episode]!.ageMs - a[episode]!.ageMs);
  if (!first) return undefined;
  const { task } = first;
  const doubled = 2 * resourceLimits(task.spec)[field];
  const ofHost = field === "pids" ? Infinity : (snapshot.nodes.get(task.nodeId)?.description?.resources?.[field] ?? 0);
  // An update would run a job again, and a limit that takes the whole host would pass the problem on to the other tasks.
  const canRaise = !isJob(service.spec) && doubled < ofHost;
  const more =
    others.length > 0 ? `; it also happens to ${nameList(others.map((one) => shownTaskName(snapshot, one.task)))}` : "";
  return {
    kind: "task-limit",
    key: `service/${service.id}/${flag}`,
    severity: "warning",
    subject: serviceSubject(service),
    summary,
    cause: `${shownTaskName(snapshot, task)} runs on ${hostOf(snapshot, task.nodeId)}, but ${note(first)}${more}`,
    command: canRaise
      ? tsctl(`service update --${flag}`, format(doubled), serviceName(service))
      : tsctl("top --type service", serviceName(service)),
    sinceMs: nowMs - first[episode]!.ageMs,
    // A process that was killed or refused stays lost.
    isPast: episode === "throttled" && [first, ...others].every((one) => one[episode]!.isPast),
    returnsWithinMs: episode === "throttled" ? undefined : RETURNS_WITHIN_MS,
    explains: episode === "killed" ? killedServices(snapshot.tasksByService.get(service.id) ?? [], nowMs) : [],
  };
}

/** For how long the end of a task is put down to a lack of memory that a node reports now. */
const RECENT_MS = 300_000;

/** Returns the ids of the services of those tasks that have just ended for lack of memory. */
export function killedServices(tasks: readonly Task[], nowMs: number): readonly string[] {
  return tasks.flatMap((task) => (isOutOfMemory(task) && nowMs - changedMs(task) < RECENT_MS ? task.serviceId : []));
}
