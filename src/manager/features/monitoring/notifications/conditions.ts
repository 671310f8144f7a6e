/** Turns the problems that `tsctl why` finds into the conditions that notifications follow over time. It is pure. */
import { NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { HealthReport } from "../../../../api/generated/tswarm/v1/node_reports.js";
import { rulesOf } from "../../../../diagnosis/kinds.js";
import { awaitsReplicas, endingOf } from "../../../../diagnosis/notifying/endings.js";
import { groupId, problemId } from "../../../../diagnosis/notifying/problem-id.js";
import { awaitsAnswer, unprovenMs } from "../../../../diagnosis/notifying/route-endings.js";
import type { Subject, WordedProblem } from "../../../../diagnosis/problem.js";
import { leaderGaps } from "../../../../diagnosis/sources/sources.js";
import { isBeingDeployed } from "../../../../diagnosis/stacks/stacks.js";
import { oneLine } from "../../../../log/one-line.js";
import { isTswarmAgent } from "../../../../model/labels/node-labels.js";
import { hasEnded, isWanted } from "../../../../model/task-states.js";
import { isUpdating } from "../../../../model/updates/last-converged.js";
import type { ClusterSnapshot } from "../../../../operations/snapshot/cluster-snapshot.js";
import type { Alert, Condition, Observation } from "./plan.js";

/** How much of a problem's own age counts. Some give the time of an earlier event. */
const MAX_AGE_MS = 30_000;

export function observe(snapshot: ClusterSnapshot, problems: readonly WordedProblem[], nowMs: number): Observation {
  const failures = problems.filter(({ kind }) => kind === "rule-failed");
  const covering = problems.filter((problem) => problem.taskId !== undefined || rulesOf(problem).isOutage);
  const covered = new Set(covering.flatMap(({ subject, affected = [] }) => [subject, ...affected].map(({ id }) => id)));
  covered.delete("");
  const isUnjudged = ({ kind, subject }: Alert) =>
    kind !== "rule-failed" &&
    failures.some(({ affected = [] }) => affected.length === 0 || affected.some(({ id }) => id === subject.id));
  return {
    conditions: problems.flatMap((problem) => conditionsOf(snapshot, sendable(problem), nowMs)),
    isHidden: (alert) =>
      (alert.subject.kind !== "node" && covered.has(alert.subject.id)) ||
      isUnjudged(alert) ||
      awaitsAnswer(snapshot, alert) ||
      awaitsReplicas(snapshot, alert, nowMs) ||
      lacksSource(snapshot, alert),
    unprovenMs: (alert) => unprovenMs(snapshot, alert),
    endingOf: (alert) => endingOf(snapshot, problems, alert, nowMs),
  };
}

function conditionsOf(snapshot: ClusterSnapshot, problem: WordedProblem, nowMs: number): readonly Condition[] {
  if (problem.isPast || problem.isQuiet) return [];
  // A pause is over when it is reported, and during a long one the node was down. It is sent if it happens again.
  if (problem.kind === "node-paused" && reportOf(snapshot, problem.subject.id)?.host?.pause?.count === 1) return [];
  const { state = problem.failedCheck ?? problem.severity, isEvent = false, leastAgeMs = 0 } = rulesOf(problem);
  const service = snapshot.services.get(problem.subject.id);
  const task = snapshot.tasks.get(problem.taskId ?? "");
  // In a rollout of a program that starts slowly, one task after another has the same problem.
  const attempt = service && isUpdating(service) && task && !hasEnded(task) ? task.id : undefined;
  const ageMs = attempt ? 0 : Math.max(leastAgeMs, Math.min(nowMs - (problem.sinceMs ?? nowMs), MAX_AGE_MS));
  return (problem.parts ?? [problem]).map((part) => ({
    id: oneLine(problemId(part)),
    formerId: part.formerKey && oneLine(part.formerKey),
    subject: named(part.subject),
    unchecked: reportOf(snapshot, part.subject.id)?.unchecked.length ?? 0,
    isSilenced: part.silence !== undefined,
    state,
    attempt,
    ageMs,
    isEvent,
    problem,
  }));
}

/** Whether a source that may have shown an alert has not answered. */
function lacksSource(snapshot: ClusterSnapshot, { id, kind, subject, unchecked }: Alert): boolean {
  const { nodes, reports, tasksByService } = snapshot;
  const isSilent = (nodeId: string) =>
    reports.has(nodeId) && isTswarmAgent(nodes.get(nodeId)?.description) && !reportOf(snapshot, nodeId);
  if (subject.kind === "node") {
    const node = nodes.get(subject.id);
    if (node?.status?.state !== NodeState.READY) return node !== undefined;
    const checksLess = (reportOf(snapshot, node.id)?.unchecked.length ?? 0) > unchecked;
    return isSilent(node.id) || (checksLess && id !== groupId(subject, "reachability"));
  }
  if (subject.kind === "stack") return !snapshot.deployments || isBeingDeployed(snapshot, subject.id);
  if (kind === "client-certificate") return !snapshot.expiringClients;
  if (kind === "image-unavailable") return snapshot.pullObstacles?.uncheckedServiceIds.includes(subject.id) ?? true;
  const isOfCopies = kind === "volume-left-behind" || kind === "replica-started-empty";
  if (isOfCopies && snapshot.filledCopies?.unsureNodeIds.length !== 0) return true;
  if (kind === "notification-failed") return !snapshot.notifications;
  const tasks = subject.kind === "service" ? (tasksByService.get(subject.id) ?? []).filter(isWanted) : undefined;
  return (tasks?.map(({ nodeId }) => nodeId) ?? [...nodes.keys()]).some(isSilent) || leaderGaps(snapshot).length > 0;
}

function reportOf({ reports }: ClusterSnapshot, nodeId: string): HealthReport | undefined {
  const reply = reports.get(nodeId);
  return reply && "report" in reply ? reply.report : undefined;
}

function named(subject: Subject): Subject {
  return { ...subject, name: oneLine(subject.name, 100) };
}

/** Limits the texts of a problem, and removes the output of programs. */
function sendable({ output: _, ...problem }: WordedProblem): WordedProblem {
  return {
    ...problem,
    subject: named(problem.subject),
    affected: problem.affected?.map(named) ?? [],
    summary: oneLine(problem.summary, 200),
    cause: oneLine(problem.cause, 900),
    // A command that was cut might do something else.
    command: oneLine(problem.command) === problem.command ? problem.command : "tsctl why",
  };
}
