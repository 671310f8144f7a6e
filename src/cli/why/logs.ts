/** Quotes the logs on a page of `tsctl why`: what matters with the problem, and the rest further down. It is pure. */
import type { Explanation, FirstFailureOutput, TaskOutput } from "../../diagnosis/explain/explanation.js";
import { commandLine, serviceLogs } from "../../diagnosis/next-step.js";
import type { WordedProblem } from "../../diagnosis/problem.js";
import { tsctl } from "../../diagnosis/wording.js";
import { mainLine } from "../../model/logs/error-excerpt.js";
import { indented, pieces, WIDTH, wrapped } from "../render/paragraphs.js";
import { visible } from "../render/table.js";
import { span } from "./span.js";

type Lines = readonly string[];

/** What is known of the logs of one problem. */
export type ProblemLogs = Pick<Explanation, "logs" | "firstFailure">;

const MARGIN = "  ";

/** Returns the problem whose task has written the page's log. */
export function loggedProblem({ problems, logs }: Explanation): WordedProblem | undefined {
  return problems.find(({ taskId, pastTaskId }) => (taskId ?? pastTaskId) === logs?.taskId) ?? problems[0];
}

/** Leaves out an output that the excerpt has too, and replaces the advice to read a log that is known to be empty. */
export function besideLogs(problem: WordedProblem, { logs, firstFailure }: ProblemLogs): WordedProblem {
  if (!logs) return problem;
  const { subject, output, command } = problem;
  if (output && logs.excerpt.join(" ").includes(output)) return { ...problem, output: undefined };
  if (logs.lines.length > 0 || firstFailure?.lines.length || subject.kind !== "service") return problem;
  const [service = ""] = logs.task.split(".");
  const ofLog = [service, logs.taskId].flatMap((one) => [commandLine(serviceLogs(one)), tsctl("service logs", one)]);
  return ofLog.includes(command) ? { ...problem, command: tsctl("service inspect --pretty", subject.name) } : problem;
}

/** The first failure of a crash loop often explains the later ones, so it comes first if it had another error. */
export function excerptLines({ logs, firstFailure: first }: ProblemLogs, nowMs: number): Lines {
  const quote = (title: string, { excerpt }: TaskOutput): Lines =>
    excerpt.length > 0 ? [...indented(title, MARGIN), ...quoted(excerpt, MARGIN.repeat(2))] : [];
  const isOther = first !== undefined && !hasSameError(first, logs);
  return [
    ...(isOther ? quote(`${firstTitle(first, nowMs)}, logged:`, first) : []),
    ...(logs ? quote(`The ${isOther ? "latest " : ""}log of ${logs.task} on ${logs.node} says:`, logs) : []),
    ...(logs?.lines.length === 0
      ? indented(`The task ${logs.task} on ${logs.node} has written no output.`, MARGIN)
      : []),
  ];
}

/** A log whose excerpt has all of its lines is not shown again. */
export function logSections({ logs, firstFailure }: Explanation, nowMs: number): readonly Lines[] {
  return [firstFailure ? firstFailureLines(firstFailure, logs, nowMs) : [], logs ? lastLines(logs) : []];
}

function lastLines(logs: TaskOutput): Lines {
  const { task, node, lines } = logs;
  return isAllQuoted(logs) ? [] : [...wrapped(`Last output of ${task} on ${node}:`), ...quoted(lines, MARGIN)];
}

function firstFailureLines(first: FirstFailureOutput, last: TaskOutput | undefined, nowMs: number): Lines {
  const title = firstTitle(first, nowMs);
  if (first.lines.length === 0) return wrapped(`${title}, left no output.`);
  if (!last || !hasSameError(first, last))
    return isAllQuoted(first) ? [] : [...wrapped(`${title}:`), ...quoted(first.lines, MARGIN)];
  const shown = new Set([...last.excerpt, ...last.lines].map(withoutNumbers));
  const others = first.lines.filter((line) => !shown.has(withoutNumbers(line)));
  if (others.length === 0) return wrapped(`${title}, had the same output.`);
  return [...wrapped(`${title}, ended in the same way, and also logged:`), ...quoted(others, MARGIN)];
}

function hasSameError(first: TaskOutput, last: TaskOutput | undefined): boolean {
  return withoutNumbers(mainLine(first.excerpt) ?? "") === withoutNumbers(mainLine(last?.excerpt ?? []) ?? "");
}

/** Two runs of a program log the same line with other times and process IDs. */
function withoutNumbers(line: string): string {
  return line.replace(/\d+/g, "0");
}

function firstTitle({ node, timeMs, exitCode }: FirstFailureOutput, nowMs: number): string {
  return `The first failure, ${span(timeMs, nowMs)} ago on ${node}${exitCode ? ` with status ${exitCode}` : ""}`;
}

function isAllQuoted({ lines, excerpt }: TaskOutput): boolean {
  return lines.every((line) => line.trim() === "" || excerpt.includes(line));
}

function quoted(lines: Lines, margin: string): Lines {
  // Colours of the program would show as escaped text.
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is to go
  const plain = lines.map((line) => visible(line.replace(/\u001b\[[\d;]*m/g, "")).trimEnd());
  const cells = WIDTH - margin.length - "| ".length;
  return plain.flatMap((line) => pieces(line, cells).map((piece, at) => `${margin}${at === 0 ? "|" : " "} ${piece}`));
}
