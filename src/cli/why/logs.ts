/** Quotes the logs on a page of `tsctl why`: what matters with the problem, and the rest further down. It is pure. */
import { isDeepStrictEqual } from "node:util";
import type { Explanation, FirstFailureOutput, TaskOutput } from "../../diagnosis/explain/explanation.js";
import type { WordedProblem } from "../../diagnosis/problem.js";
import { indented, pieces, WIDTH, wrapped } from "../render/paragraphs.js";
import { visible } from "../render/table.js";
import { span } from "./span.js";

type Lines = readonly string[];

const MARGIN = "  ";

/** Returns the problem whose task has written the page's log. */
export function loggedProblem({ problems, logs }: Explanation): WordedProblem | undefined {
  return problems.find(({ taskId, pastTaskId }) => (taskId ?? pastTaskId) === logs?.taskId) ?? problems[0];
}

/** The first failure of a crash loop often explains the later ones, so it comes first if it has logged other lines. */
export function excerptLines({ logs, firstFailure: first }: Explanation, nowMs: number): Lines {
  const quote = (title: string, { excerpt }: TaskOutput): Lines =>
    excerpt.length > 0 ? [...indented(title, MARGIN), ...quoted(excerpt, MARGIN.repeat(2))] : [];
  const isOther = first !== undefined && !isDeepStrictEqual(first.excerpt, logs?.excerpt);
  return [
    ...(isOther ? quote(`${firstTitle(first, nowMs)}, logged:`, first) : []),
    ...(logs ? quote(`The ${isOther ? "latest " : ""}log of ${logs.task} on ${logs.node} says:`, logs) : []),
  ];
}

/** A log whose excerpt has all of its lines is not shown again. */
export function logSections({ logs, firstFailure }: Explanation, nowMs: number): readonly Lines[] {
  return [firstFailure ? firstFailureLines(firstFailure, logs, nowMs) : [], logs ? lastLines(logs) : []];
}

function lastLines(logs: TaskOutput): Lines {
  const { task, node, lines } = logs;
  if (lines.length === 0) return wrapped(`Task ${task} on ${node} has written no output.`);
  return isAllQuoted(logs) ? [] : [...wrapped(`Last output of ${task} on ${node}:`), ...quoted(lines, MARGIN)];
}

function firstFailureLines(first: FirstFailureOutput, last: TaskOutput | undefined, nowMs: number): Lines {
  const title = firstTitle(first, nowMs);
  if (first.lines.length === 0) return wrapped(`${title}, left no output.`);
  if (isDeepStrictEqual(first.lines, last?.lines)) return wrapped(`${title}, had the same output.`);
  return isAllQuoted(first) ? [] : [...wrapped(`${title}:`), ...quoted(first.lines, MARGIN)];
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
