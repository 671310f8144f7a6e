/** Joins a fault that a node has reported and the failing tasks that it causes into one problem. It is pure. */
import { distinctSubjects, type Problem } from "./problem.js";
import { withEffects } from "./wording.js";

/** @param others among them, the problems of tasks that fail are those with a `taskId` @returns the reported problems, and the rest of the others */
export function foldEffects(reported: readonly Problem[], others: readonly Problem[]): readonly Problem[] {
  const causes = others.map(({ subject, taskId }) =>
    taskId === undefined ? undefined : reported.find(({ explains }) => explains?.includes(subject.id)),
  );
  const effectsOf = (problem: Problem) => others.filter((_, at) => causes[at] === problem);
  return [
    ...reported.map((problem) => withFailingTasks(problem, effectsOf(problem))),
    ...others.filter((_, at) => causes[at] === undefined),
  ];
}

function withFailingTasks({ explains: _, ...problem }: Problem, effects: readonly Problem[]): Problem {
  if (effects.length === 0) return problem;
  const isOwn = ({ subject }: Problem) => subject.id === problem.subject.id;
  // Without these words, the failure would read like a second cause.
  const link = problem.kind === "missed-name" ? "as a likely result, " : "";
  const textOf = (one: Problem) => (isOwn(one) ? link + one.cause : `service ${one.subject.name}: ${one.cause}`);
  const others = effects.flatMap((one) => (isOwn(one) ? [] : one.subject));
  return {
    ...withEffects(problem, effects, textOf),
    affected: distinctSubjects([...(problem.affected ?? []), ...others]),
    summary: effects.find(isOwn)?.summary ?? problem.summary,
    output: effects.length === 1 ? effects[0]!.output : undefined,
    taskId: effects[0]!.taskId,
  };
}
