/** Joins a fault that a node has reported and the failing tasks that it causes into one problem. It is pure. */
import { distinctSubjects, type Problem } from "./problem.js";
import { MAX_EFFECTS, withEffects } from "./wording.js";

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
  // After a missed name, the service's own failure would read like a second cause, so the failure comes first.
  const first = problem.kind === "missed-name" ? effects.find(isOwn) : undefined;
  const cause = first ? `${first.cause}; the likely reason is that ${problem.cause}` : problem.cause;
  const textOf = (one: Problem) => (isOwn(one) ? one.cause : `service ${one.subject.name}: ${one.cause}`);
  const rest = effects.filter((one) => one !== first).slice(0, MAX_EFFECTS);
  const others = effects.flatMap((one) => (isOwn(one) ? [] : one.subject));
  return {
    ...withEffects(problem, effects, textOf),
    cause: [cause, ...rest.map(textOf)].join("; "),
    affected: distinctSubjects([...(problem.affected ?? []), ...others]),
    summary: effects.find(isOwn)?.summary ?? problem.summary,
    output: effects.length === 1 ? effects[0]!.output : undefined,
    taskId: effects[0]!.taskId,
  };
}
