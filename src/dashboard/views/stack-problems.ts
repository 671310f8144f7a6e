/** The problems on the page of a stack: one for each remedy, with the log line that shows it. */

import { stripVTControlCharacters } from "node:util";
import { within } from "../../async/timeout.js";
import { problemsOfStack } from "../../diagnosis/explain/describe-stack.js";
import { taskOutput } from "../../diagnosis/explain/task-output.js";
import type { WordedProblem } from "../../diagnosis/problem.js";
import { unlessFailed } from "../../operations/failure.js";
import { assess, MAX_OF_OBJECT, type ProblemRow, problemRow } from "./problems.js";
import type { ComputedPart, ViewContext } from "./view.js";

const LOG_INTERVAL_MS = 3000;
/** A node that hangs must not hold back the lines of the others. */
const LOG_TIMEOUT_MS = 5000;
const MAX_RELATED = 10;
const ERROR_WORDS = /error|exception|fatal|panic|emerg|fail|denied|refused|cannot|not found|no such/i;
/** The lines of a stack trace are indented, and the names of their functions often have such words. */
const STACK_FRAME = /^\s/;

export interface StackProblem extends ProblemRow {
  /** The problems that follow from it, or that the same command ends. */
  readonly related: readonly ProblemRow[];
}

export interface LogExcerpt {
  readonly task: string;
  /** The line that most likely says what is wrong. */
  readonly line: string;
  /** The last lines, of which that is one. */
  readonly lines: readonly string[];
}

/** By the keys of the problems. */
export type LogExcerpts = Readonly<Record<string, LogExcerpt>>;

type Group = readonly [leading: WordedProblem, ...related: WordedProblem[]];

function taskIdOf({ taskId, pastTaskId }: WordedProblem): string | undefined {
  return taskId ?? pastTaskId;
}

/**
 * Joins the problems that have the same advice, and those that another one's outage explains. A problem with a failed
 * task leads its group, because that has the cause. This function is pure.
 * @param problems errors first, which is also the order of the groups
 */
export function groupProblems(problems: readonly WordedProblem[]): readonly Group[] {
  const groups: [WordedProblem, ...WordedProblem[]][] = [];
  const rank = (problem: WordedProblem): number => (taskIdOf(problem) ? 0 : 2) + (problem.dependsOn?.length ? 1 : 0);
  for (const problem of problems.toSorted((a, b) => rank(a) - rank(b))) {
    const { command, dependsOn } = problem;
    const follows = (other: WordedProblem): boolean =>
      (command !== "" && command === other.command) ||
      (other.severity === "error" && dependsOn?.length === 1 && dependsOn[0] === other.subject.id);
    const group = groups.find((members) => members.some(follows));
    if (group) group.push(problem);
    else groups.push([problem]);
  }
  const position = (group: Group): number => problems.findIndex((problem) => group.includes(problem));
  return groups.sort((a, b) => position(a) - position(b));
}

/** Returns the last line that names an error, or else the last one. This function is pure. */
export function tellingLine(lines: readonly string[]): string | undefined {
  return lines.findLast((line) => ERROR_WORDS.test(line) && !STACK_FRAME.test(line)) ?? lines.at(-1);
}

function groupsOf(context: ViewContext, stack: string): readonly Group[] {
  const { snapshot, problems } = assess(context);
  return groupProblems(problemsOfStack(snapshot, problems, stack)).slice(0, MAX_OF_OBJECT);
}

export function stackProblems(context: ViewContext, stack: string): readonly StackProblem[] {
  return groupsOf(context, stack).map((group) => ({
    ...problemRow(group[0]),
    severity: group.some(({ severity }) => severity === "error") ? "error" : "warning",
    related: group.slice(1, 1 + MAX_RELATED).map(problemRow),
  }));
}

/** A problem has no excerpt while its task's node does not answer. It still links to the task's log. */
export function excerptsPart(stack: string): ComputedPart {
  return {
    intervalMs: LOG_INTERVAL_MS,
    async compute(context): Promise<LogExcerpts> {
      const snapshot = context.snapshot();
      const entries = groupsOf(context, stack).map(async ([problem]): Promise<[string, LogExcerpt][]> => {
        const task = snapshot.tasks.get(taskIdOf(problem) ?? "");
        const output =
          task && (await within(LOG_TIMEOUT_MS, unlessFailed(taskOutput(context.connection, snapshot, task))));
        const lines = output?.lines.map((line) => stripVTControlCharacters(line)) ?? [];
        const line = tellingLine(lines);
        return output && line !== undefined ? [[problem.key, { task: output.task, line, lines }]] : [];
      });
      return Object.fromEntries((await Promise.all(entries)).flat());
    },
  };
}
