/** Tells which of the problems that `tsctl why` finds are the same over time, and what of them may leave the cluster. This module is pure. */
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { HealthReport } from "../../api/generated/tswarm/v1/node_reports.js";
import type { ClusterSnapshot } from "../../client/cluster-snapshot.js";
import { isUpdating } from "../../client/convergence/assess.js";
import { leaderGaps } from "../../client/diagnosis/leader-gaps.js";
import type { Problem, Subject } from "../../client/diagnosis/problem.js";
import { oneLine } from "../../log/one-line.js";
import { hasFeature } from "../../model/labels/node-labels.js";
import { hasEnded, isWanted } from "../../model/task-states.js";
import type { Alert, Condition, Observation } from "./plan.js";

/** A host that fails shows these one after another, and so do the tasks of a service. */
const OF_REACHABILITY = /^(node\/\w+)\/(down|silent|path|manager)$/;
const OF_TASKS =
  /^(service\/\w+)\/(failing|given-up|held|unallocated|unplaced|stuck|lost|silent|unhealthy|update)(\/.*)?$/;
/** The problems that take the place of those of the objects that they affect. */
const OUTAGE = /\/(down|silent|engine|addresses)$/;
/** Matches a text up to where it quotes what a health check or a dump command has printed. */
const BEFORE_OUTPUT =
  /^.*?(?:(?:health check (?:fails|has not passed yet)|unhealthy|not healthy yet): |dump command |primary check took |exited with status )[^:;]*(?=: )/;
/** How much of a problem's own age counts. Some give the time of an earlier event. */
const MAX_AGE_MS = 30_000;
/** These give no time, but a node needs at least this long to be sure of them. */
const LEAST_AGES_MS: Readonly<Record<string, number>> = { "cluster/mtu": 10_000, "cluster/gossip": MAX_AGE_MS };

export function observe(snapshot: ClusterSnapshot, problems: readonly Problem[], nowMs: number): Observation {
  const covering = problems.filter(({ key, taskId }) => taskId !== undefined || OUTAGE.test(key));
  const covered = new Set(covering.flatMap(({ subject, affected = [] }) => [subject, ...affected].map(({ id }) => id)));
  covered.delete("");
  return {
    conditions: problems.flatMap((problem) => conditionsOf(snapshot, sendable(problem), nowMs)),
    isHidden: (alert) =>
      (alert.subject.kind !== "node" && covered.has(alert.subject.id)) || lacksSource(snapshot, alert),
  };
}

function conditionsOf(snapshot: ClusterSnapshot, problem: Problem, nowMs: number): readonly Condition[] {
  if (problem.isPast) return [];
  const isPause = problem.key.endsWith("/pause");
  // A pause is over when it is reported, and during a long one the node was down. It is sent if it happens again.
  if (isPause && reportOf(snapshot, problem.subject.id)?.host?.pause?.count === 1) return [];
  const [service, task] = [snapshot.services.get(problem.subject.id), snapshot.tasks.get(problem.taskId ?? "")];
  // In a rollout of a program that starts slowly, one task after another has the same problem.
  const attempt = service && isUpdating(service) && task && !hasEnded(task) ? task.id : undefined;
  const knownMs = Math.max(LEAST_AGES_MS[problem.key] ?? 0, nowMs - (problem.sinceMs ?? nowMs));
  const ageMs = attempt ? 0 : Math.min(knownMs, MAX_AGE_MS);
  return partsOf(problem).map(([key, subject]) => ({
    id: oneLine(key.replace(OF_REACHABILITY, "$1/reachability").replace(OF_TASKS, "$1/tasks")),
    subject,
    state: OF_REACHABILITY.exec(key)?.[2]?.replace("silent", "down") ?? problem.severity,
    attempt,
    ageMs,
    isEvent: isPause || (key.endsWith("/move") && problem.summary.includes("has failed")),
    unchecked: reportOf(snapshot, subject.id)?.unchecked.length ?? 0,
    problem,
  }));
}

/** Where the diagnosis has joined several problems, returns the key that each would have alone. */
function partsOf({ key, subject, taskId, affected = [] }: Problem): readonly (readonly [string, Subject])[] {
  if (subject.kind === "service" && taskId && !key.endsWith("/run")) return [[`service/${subject.id}/tasks`, subject]];
  if (subject.kind === "node" && key === "cluster/name-server") return [[`node/${subject.id}/name-server`, subject]];
  const [first, second, third] = key.split("/");
  const parts = (subject.kind === "cluster" && key !== "cluster/quorum" ? affected : []).flatMap((one) => {
    const own =
      (one.kind === "node" && first === "cluster" && key.replace(first, `node/${one.id}`)) ||
      (one.kind === "host" && second === "certificates" && `ingress/certificate/${one.id}`) ||
      (one.kind === "volume" && first === "backup" && third && `volume/${one.id}/backup/${second}`);
    return own ? [[own, one] as const] : [];
  });
  return parts.length > 0 ? parts : [[key, subject]];
}

/** Whether a source that may have shown an alert has not answered. */
function lacksSource(snapshot: ClusterSnapshot, { id, subject, unchecked }: Alert): boolean {
  const { nodes, reports, tasksByService } = snapshot;
  const isSilent = (nodeId: string) =>
    reports.has(nodeId) && hasFeature(nodes.get(nodeId)?.description, "node-reports") && !reportOf(snapshot, nodeId);
  if (subject.kind === "node") {
    const node = nodes.get(subject.id);
    if (node?.status?.state !== NodeState.READY) return node !== undefined;
    const checksLess = (reportOf(snapshot, node.id)?.unchecked.length ?? 0) > unchecked;
    return isSilent(node.id) || (checksLess && !id.endsWith("/reachability"));
  }
  if (id.startsWith("notify/")) return !snapshot.notifications;
  const tasks = subject.kind === "service" ? (tasksByService.get(subject.id) ?? []).filter(isWanted) : undefined;
  return (tasks?.map(({ nodeId }) => nodeId) ?? [...nodes.keys()]).some(isSilent) || leaderGaps(snapshot).length > 0;
}

function reportOf({ reports }: ClusterSnapshot, nodeId: string): HealthReport | undefined {
  const reply = reports.get(nodeId);
  return reply && "report" in reply ? reply.report : undefined;
}

/** Limits the texts of a problem, and removes the output of programs, which may hold anything. */
function sendable(problem: Problem): Problem {
  const named = (subject: Subject): Subject => ({ ...subject, name: oneLine(subject.name, 100) });
  return {
    ...problem,
    subject: named(problem.subject),
    affected: problem.affected?.map(named) ?? [],
    summary: oneLine(problem.summary, 200),
    cause: oneLine(BEFORE_OUTPUT.exec(problem.cause)?.[0] ?? problem.cause, 900),
    // A command that was cut might do something else.
    command: oneLine(problem.command) === problem.command ? problem.command : "tsctl why",
  };
}
