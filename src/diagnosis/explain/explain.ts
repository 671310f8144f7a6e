/** Answers `tsctl why NAME`: adds to an object's description what the nodes, the history and the logs say. */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { HistoryEvent } from "../../api/generated/tswarm/v1/history.js";
import { humanDuration, timestampMs } from "../../api/time.js";
import { within } from "../../async/timeout.js";
import { authorText } from "../../model/history/author.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { networkOfNode } from "../../model/network/node-local-networks.js";
import { withoutValues } from "../../model/secrets/hidden-values.js";
import { ownerName } from "../../model/sidecars.js";
import { hasEnded, stateOf } from "../../model/task-states.js";
import { counted } from "../../model/text/format.js";
import { type Connection, TimeoutError } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { readEvents } from "../../operations/history/events.js";
import { whyNotRecording } from "../../operations/history/support.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { stepOwner } from "../connections/lists.js";
import { connectionProblems } from "../connections/problems.js";
import { LISTEN_MS, type Survey, surveyConnections } from "../connections/survey.js";
import { isDown } from "../facts.js";
import { type DriftSurvey, surveyDrift, withDrift } from "../network/drift-problems.js";
import { withSilences } from "../notifying/silenced.js";
import type { Problem } from "../problem.js";
import { gapsOf } from "../unanswered-sources.js";
import { hostOf, readable, shownTaskName } from "../wording.js";
import { describe } from "./describe.js";
import type { WordedDescription } from "./description.js";
import {
  type Explanation,
  findingOf,
  type PastEvent,
  type SourceFinding,
  type Target,
  type TaskOutput,
  type Unanswered,
  wordedFinding,
} from "./explanation.js";
import { firstFailureOutput, taskOutput } from "./task-output.js";

/** How long each source has to answer. */
const DEFAULT_LIMIT_MS = 3000;
const EVENTS = 6;
/** Among how many of the last events those are chosen. */
const EVENTS_COMPARED = 200;
/** The limit on the nodes with drift that a page names. */
const MAX_DRIFTED_NODES = 3;
/** The limit on the logs that are read for the problems of the cluster. */
const MAX_LOGS = 10;

/**
 * Explains a service, a task, a node or a host name. A source that fails or is late is named in the result.
 * @throws NotFoundError when the snapshot has no such object
 */
export async function explain(
  connection: Connection,
  snapshot: ClusterSnapshot,
  target: Target,
  nowMs: number,
  limitMs = DEFAULT_LIMIT_MS,
): Promise<Explanation> {
  const description = describe(snapshot, target, nowMs);
  const { subject, summary, driftScope, isChanging } = description;
  const [taskId = ""] = description.problems.flatMap((problem) => problem.taskId ?? problem.pastTaskId ?? []);
  const task = snapshot.tasks.get(taskId);
  const services = snapshot.leaderless ? [] : servicesOf(snapshot, target);
  const [drift, history, gap, logs, first, traffic] = await Promise.all([
    ask("data plane", connection, limitMs, async (c) => driftScope && surveyDrift(c, snapshot, driftScope, limitMs)),
    ask("history", connection, limitMs, (c) => recentEvents(c, snapshot, description)),
    ask(
      "history",
      connection,
      limitMs,
      async (c) => description.historyOf && !snapshot.leaderless && whyNotRecording(c),
    ),
    ask("logs", connection, limitMs, async (c) => task && taskOutput(c, snapshot, task)),
    ask("logs", connection, limitMs, async (c) => task && firstFailureOutput(c, snapshot, task, nowMs)),
    // A node that is late has its own limit, which ends first.
    ask("agent", connection, LISTEN_MS + 2 * limitMs, (c) => surveyConnections(c, snapshot, services, limitMs)),
  ]);
  const ofConnections = traffic.answer ? connectionProblems(snapshot, services, traffic.answer, nowMs) : [];
  const known = withDrift(description.problems, drift.answer?.problems.slice(0, MAX_DRIFTED_NODES) ?? []);
  const found = [...known, ...ofConnections.filter(({ kind }) => !known.some((one) => one.kind === kind))];
  const problems = withSilences(snapshot, found, nowMs);
  const errors = problems.filter(({ severity }) => severity === "error");
  const sorted = [...errors, ...problems.filter((problem) => !errors.includes(problem))];
  const unanswered: Unanswered[] = [...drift.failed, ...silentNodes(drift.answer), ...history.failed, ...logs.failed];
  for (const { source, reason } of first.failed) unanswered.push({ source, reason: `of the first failure: ${reason}` });
  unanswered.push(...gapsOf(snapshot, nowMs, target), ...traffic.failed, ...unreadTasks(snapshot, traffic.answer));
  if (history.answer && gap.answer) unanswered.push({ source: "history", reason: gap.answer });
  return {
    subject,
    verdict: sorted[0]?.severity ?? (isChanging ? "changing" : "ok"),
    summary,
    problems: sorted,
    findings: [...description.findings, ...driftFindings(drift.answer).map(wordedFinding)],
    history: history.answer ?? [],
    logs: logs.answer,
    firstFailure: first.answer,
    unanswered,
    command: sorted[0]?.command ?? "",
  };
}

/** Reads the logs of the ended tasks that some problems are about. A log that cannot be read in time is left out. */
export async function endedTaskLogs(
  connection: Connection,
  snapshot: ClusterSnapshot,
  problems: readonly Problem[],
  limitMs = DEFAULT_LIMIT_MS,
): Promise<readonly TaskOutput[]> {
  const tasks = problems.flatMap(({ taskId, pastTaskId }) => snapshot.tasks.get(taskId ?? pastTaskId ?? "") ?? []);
  const ended = snapshot.leaderless ? [] : [...new Set(tasks)].filter(hasEnded).slice(0, MAX_LOGS);
  const logs = await Promise.all(
    ended.map((task) => ask("logs", connection, limitMs, (c) => taskOutput(c, snapshot, task))),
  );
  return logs.flatMap(({ answer }) => answer ?? []);
}

/** Returns the services whose connections belong on the page of an object, after the jobs of their pre-start steps. */
export function servicesOf(snapshot: ClusterSnapshot, target: Target): readonly Service[] {
  const own = ownServices(snapshot, target);
  const ids = new Set<string | undefined>(target.kind === "task" ? [] : own.map(({ id }) => id));
  const steps = [...snapshot.services.values()].filter((job) => ids.has(stepOwner(snapshot, job)?.id));
  return [...new Set([...steps, ...own])];
}

function ownServices({ services, tasks }: ClusterSnapshot, { kind, id }: Target): readonly Service[] {
  if (kind === "stack")
    return [...services.values()].filter((one) => stackOf(one) === id && !ownerName(one.spec?.task));
  const task = kind === "task" ? tasks.get(id) : undefined;
  const service = services.get(task && !hasEnded(task) ? task.serviceId : id);
  return service ? [service] : [];
}

/** Asks a source within a time limit, after which its streams are closed. */
async function ask<Answer>(
  source: Unanswered["source"],
  connection: Connection,
  limitMs: number,
  question: (connection: Connection) => Promise<Answer>,
): Promise<{ readonly answer?: Answer; readonly failed: readonly Unanswered[] }> {
  const ended = new AbortController();
  const limited: Connection = {
    ...connection,
    stream: (method, request) => connection.stream(method, request, ended.signal),
  };
  const late = { failed: [{ source, reason: `no answer within ${humanDuration(limitMs)}` }] };
  try {
    const answered = question(limited).then((answer) => ({ answer, failed: [] }));
    return (await within(limitMs, answered)) ?? late;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (error instanceof TimeoutError) return late;
    return { failed: [{ source, reason: error.message }] };
  } finally {
    ended.abort();
  }
}

async function recentEvents(
  connection: Connection,
  snapshot: ClusterSnapshot,
  { historyOf }: WordedDescription,
): Promise<readonly PastEvent[]> {
  if (!historyOf) return [];
  const all: HistoryEvent[] = [];
  for await (const event of readEvents(connection, historyOf)) all.push(event);
  // After some minutes of a crash loop, the change that began it is no longer among the last events.
  const change = all.findLast(({ author }) => author);
  const past: PastEvent[] = [];
  for (const event of all.filter((one, at) => one === change || at >= all.length - EVENTS_COMPARED)) {
    const { time, message, author, warning, serviceId } = event;
    // After its colon, a warning may quote the error of a task.
    const service = warning ? snapshot.services.get(serviceId) : undefined;
    const text = service
      ? message.replace(/(?<=: ).*/s, (why) => withoutValues(why, service.spec?.task, serviceName(service)))
      : message;
    past.push({ timeMs: timestampMs(time), message: readable(snapshot, text), author: authorText(author), warning });
  }
  return chooseEvents(past);
}

/** Chooses the last events, with a repeated one only once, and always the last change that somebody has made. This function is pure. */
export function chooseEvents(events: readonly PastEvent[]): readonly PastEvent[] {
  const lastAt = new Map(events.map(({ message }, at) => [message, at]));
  const distinct = events.filter(({ message, author }, at) => author !== "" || lastAt.get(message) === at);
  const last = distinct.slice(-EVENTS);
  const change = distinct.findLast(({ author }) => author !== "");
  return change && !last.includes(change) ? [change, ...last.slice(1)] : last;
}

function driftFindings(survey: DriftSurvey | undefined): readonly SourceFinding[] {
  if (!survey || survey.answered === 0) return [];
  const drifted = survey.problems.map(({ subject }) => subject.name);
  const text = drifted.length > 0 ? `drift on ${nameList(drifted)}` : `no drift on ${counted(survey.answered, "node")}`;
  return [findingOf("data plane", "drift", text, drifted.length > 0)];
}

/** The node of an own task is among the gaps already if it has no report. */
function unreadTasks(snapshot: ClusterSnapshot, survey: Survey | undefined): readonly Unanswered[] {
  const { unread = [], unreadNeighbours = [] } = survey ?? {};
  const own = unread.filter(({ task }) => "report" in (snapshot.reports.get(task.nodeId) ?? {}));
  const missing = [...own, ...unreadNeighbours].filter(
    ({ task, isNodeSilent }) => (isNodeSilent || hasSandbox(task)) && !isDown(snapshot.nodes.get(task.nodeId)),
  );
  const reasons = [...Map.groupBy(missing, ({ reason }) => reason)].map(
    ([reason, some]) => `connections of ${nameList(some.map(({ task }) => shownTaskName(snapshot, task)))}: ${reason}`,
  );
  const silent = (survey?.withoutRefusals ?? []).map((nodeId) => hostOf(snapshot, nodeId));
  if (silent.length > 0) reasons.push(`no history of refused connections from ${nameList(silent)}`);
  return reasons.map((reason) => ({ source: "agent", reason }));
}

/** Other tasks have no connections to show. */
function hasSandbox(task: Task): boolean {
  return stateOf(task) === TaskState.RUNNING && task.networks.length > 0 && networkOfNode(task) !== "host";
}

function silentNodes(survey: DriftSurvey | undefined): readonly Unanswered[] {
  const [first] = survey?.silent ?? [];
  if (!survey || !first) return [];
  return [{ source: "data plane", reason: `${nameList(survey.silent.map(({ node }) => node))}: ${first.reason}` }];
}
