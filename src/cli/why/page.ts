/** Writes explanations and problems for a terminal of 80 columns, and as JSON. This module is pure. */

import { utcText } from "../../api/time.js";
import { isLeaderless, observerOf, seenFindings } from "../../diagnosis/cluster/without-leader.js";
import type {
  Explanation,
  PastEvent,
  TaskOutput,
  Unanswered,
  WordedFinding,
} from "../../diagnosis/explain/explanation.js";
import { clusterRefusalLines } from "../../diagnosis/ingress/refusal-findings.js";
import { routesOf } from "../../diagnosis/ingress/routes.js";
import { causeWithOutput, type Subject, type WordedProblem } from "../../diagnosis/problem.js";
import { isSettled } from "../../diagnosis/services/service-problems.js";
import { gapsOf } from "../../diagnosis/unanswered-sources.js";
import { wordsOf } from "../../model/findings/finding.js";
import { counted } from "../../model/text/format.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { causeLines, firstSentence, furtherLines, NEXT } from "../render/cause.js";
import { commandLines, indented, wrapped } from "../render/paragraphs.js";
import { capital } from "../render/words.js";
import { besideLogs, excerptLines, loggedProblem, logSections, type ProblemLogs } from "./logs.js";
import { span } from "./span.js";

/** The page of a healthy object shows only this many events. */
const HEALTHY_EVENTS = 3;
/** A waiting task becomes a problem only after some seconds, so the page cannot say that nothing is wrong. */
const CHANGING = "A change is under way, and its outcome is not known yet";
const NO_LOGS: ProblemLogs = { logs: undefined };
const PREPOSITIONS: Partial<Record<Subject["kind"], string>> = { node: "on", service: "in", stack: "in" };

type Row = readonly [label: string, text: string, mark?: string];
const EMPTY_ROW: Row = ["", ""];

/** A host with a path is an address. */
function nounOf({ kind, name }: { readonly kind: string; readonly name: string }): string {
  return kind === "host" && name.includes("/") ? "address" : kind;
}

export function explanationPage(explanation: Explanation, nowMs: number): string {
  const { subject, verdict, summary, problems, findings, history, unanswered } = explanation;
  const logged = loggedProblem(explanation);
  const [first] = problems;
  const command = logged && logged === first ? besideLogs(logged, explanation).command : explanation.command;
  // Of several problems, each has its own command, and the closing step says which problem it is for.
  const isAlone = !first || problems.length === 1;
  const title = { subject, summary, command: isAlone ? command : "" };
  const closing = isAlone ? "Next step:" : `Next step for the ${first.severity} "${first.summary}"${whereOf(first)}:`;
  const hasFailed = subject.kind === "stack" && findings.some(({ isWrong }) => isWrong);
  const known = calmText(unanswered, hasFailed ? "Nothing else" : "Nothing");
  const calm = { ok: ` ${known}.`, changing: ` ${CHANGING}.`, warning: "", error: "" }[verdict];
  return page([
    wrapped(`${capital(nounOf(subject))} ${subject.name}: ${summary}.${calm}`),
    ...problems.map((problem) => problemLines(problem, problem === logged ? explanation : NO_LOGS, nowMs, title)),
    section(problems.length > 0 ? "What the cluster knows" : "", findingLines(findings)),
    section("History", historyLines(verdict === "ok" ? history.slice(-HEALTHY_EVENTS) : history, nowMs)),
    ...logSections(explanation, nowMs),
    unansweredLines(unanswered),
    command === "" ? [] : [...wrapped(closing), ...commandLines(command)],
  ]);
}

/** @param logs of the tasks that the problems are about */
export function clusterPage(
  snapshot: ClusterSnapshot,
  problems: readonly WordedProblem[],
  nowMs: number,
  logs: readonly TaskOutput[] = [],
): string {
  const logsOf = ({ taskId, pastTaskId }: WordedProblem): ProblemLogs => ({
    logs: logs.find((one) => one.taskId === (taskId ?? pastTaskId)),
  });
  const { services, nodes } = snapshot;
  const { state, all } = routesOf(snapshot);
  const routes = state === "on" ? `, ${counted(all.length, "route")}` : "";
  const unanswered = gapsOf(snapshot, nowMs);
  const calm = `${calmText(unanswered)} with ${counted(services.size, "service")}${routes} and ${counted(nodes.size, "node")}.`;
  return page([
    problems.length === 0 ? wrapped(calm + changesText(snapshot, nowMs)) : [],
    ...problems.map((problem) => problemLines(problem, logsOf(problem), nowMs)),
    seenLines(snapshot),
    ...clusterRefusalLines(snapshot).map((line) => wrapped(line)),
    unansweredLines(unanswered),
  ]);
}

/** A waiting task becomes a problem only after some seconds. Until then, the page must not imply that it runs. */
function changesText(snapshot: ClusterSnapshot, nowMs: number): string {
  if (isLeaderless(snapshot)) return "";
  const names = [...snapshot.services.values()]
    .filter((service) => !isSettled({ snapshot, service, nowMs }))
    .map(serviceName);
  if (names.length === 0) return "";
  const [noun, is] = names.length > 1 ? ["services", "are"] : ["service", "is"];
  return ` However, a change is under way, and the ${noun} ${nameList(names)} ${is} not ready yet.`;
}

function seenLines(snapshot: ClusterSnapshot): readonly string[] {
  if (!isLeaderless(snapshot)) return [];
  const findings = seenFindings(snapshot, [...snapshot.nodes.values()], [...snapshot.tasks.values()]);
  const lines = findings.flatMap((finding) => indented(wordsOf(finding).text, "  - "));
  return [...wrapped(`What ${observerOf(snapshot)} sees:`), ...lines];
}

function calmText(unanswered: readonly Unanswered[], what = "Nothing"): string {
  return unanswered.length > 0 ? `${what} is known to be wrong` : `${what} is wrong`;
}

function unansweredLines(unanswered: readonly Unanswered[]): readonly string[] {
  return section("What could not be checked", columns(unanswered.map(({ source, reason }) => [source, reason])));
}

/** Names the subject of a problem, which its summary and cause call "it". */
function whereOf({ subject }: WordedProblem): string {
  if (subject.kind === "cluster") return "";
  return ` ${PREPOSITIONS[subject.kind] ?? "about"} ${nounOf(subject)} ${subject.name}`;
}

/** @param explanation the page that the problem is on, whose summary and command need not be repeated */
function problemLines(
  found: WordedProblem,
  logs: ProblemLogs,
  nowMs: number,
  explanation?: Pick<Explanation, "subject" | "summary" | "command">,
): readonly string[] {
  const problem = besideLogs(found, logs);
  const { severity, subject, summary, sinceMs, command, silence } = problem;
  const isOwn = subject.kind === "cluster" || explanation?.subject.id === subject.id;
  const label = capital(severity) + whereOf(problem);
  const cause = causeWithOutput(problem);
  return [
    ...(isOwn && summary === explanation?.summary
      ? [...wrapped(`${label}: ${firstSentence(cause)}`), ...furtherLines(cause, "  ")]
      : [...wrapped(`${label}: ${summary}`), ...causeLines(cause)]),
    ...excerptLines(logs, nowMs),
    ...(sinceMs === undefined ? [] : [`  Since: ${span(sinceMs, nowMs)} ago`]),
    ...(silence
      ? indented(`no notifications until ${utcText(silence.untilMs)} (reason: "${silence.reason}")`, "  Silenced: ")
      : []),
    ...(command === "" || explanation?.command === command ? [] : commandLines(command, NEXT)),
  ];
}

function findingLines(findings: readonly WordedFinding[]): readonly string[] {
  return columns(
    findings.flatMap(({ source, text, isDetail }, at): readonly Row[] => {
      if (findings[at - 1]?.source !== source) return [[source, text]];
      if (isDetail) return [["", text, "- "]];
      // Deployments take several lines each, and would run together without an empty line.
      return source === "deployments" ? [EMPTY_ROW, ["", text]] : [["", text]];
    }),
  );
}

function historyLines(history: readonly PastEvent[], nowMs: number): readonly string[] {
  return columns(
    history.map(({ timeMs, message, author }) => [
      `${span(timeMs, nowMs)} ago`,
      author === "" ? message : `${message} (by ${author})`,
    ]),
  );
}

function columns(rows: readonly Row[]): readonly string[] {
  const width = Math.max(0, ...rows.map(([label]) => label.length));
  return rows.flatMap(([label, text, mark = ""]) =>
    text === "" ? "" : indented(text, `  ${label.padEnd(width)}  ${mark}`),
  );
}

function section(title: string, lines: readonly string[]): readonly string[] {
  return lines.length > 0 && title !== "" ? [`${title}:`, ...lines] : lines;
}

function page(blocks: readonly (readonly string[])[]): string {
  return blocks.flatMap((lines) => (lines.length > 0 ? `${lines.join("\n")}\n` : [])).join("\n");
}

/** Returns a problem with all of its keys, which are documented and must not change. */
export function problemJson(problem: WordedProblem): Record<string, unknown> {
  const { kind, key, severity, subject, summary, command, sinceMs, affected = [], taskId = "" } = problem;
  const since = sinceMs === undefined ? "" : new Date(sinceMs).toISOString();
  const silence = problem.silence && {
    id: problem.silence.id,
    until: new Date(problem.silence.untilMs).toISOString(),
    reason: problem.silence.reason,
  };
  const texts = { summary, cause: causeWithOutput(problem), command };
  return { kind, key, severity, subject, ...texts, affected, since, taskId, ...(silence && { silence }) };
}

export function explanationJson(explanation: Explanation): Record<string, unknown> {
  const withTime = <Timed extends { readonly timeMs: number }>({ timeMs, ...rest }: Timed) => ({
    time: new Date(timeMs).toISOString(),
    ...rest,
  });
  const withoutExcerpt = <Output extends TaskOutput>({ excerpt: _, ...rest }: Output) => rest;
  const { logs, firstFailure } = explanation;
  return {
    ...explanation,
    problems: explanation.problems.map(problemJson),
    findings: explanation.findings.map(({ isDetail: _, ...rest }) => rest),
    history: explanation.history.map(withTime),
    logs: logs ? withoutExcerpt(logs) : null,
    firstFailure: firstFailure ? withTime(withoutExcerpt(firstFailure)) : null,
  };
}
