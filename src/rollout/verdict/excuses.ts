/** A service often fails until the others are ready. This says which faults that excuses. The module is pure. */
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Trial } from "../../api/generated/tswarm/v1/verdicts.js";
import { answersWrongly, checkResults } from "../../model/ingress/check-results.js";
import { isCrash } from "../../model/verdict/crashes.js";
import type { ReleaseFacts } from "../../model/verdict/facts.js";
import { currentTasks } from "../../operations/convergence/view.js";
import { isStarting } from "../progress/service-progress.js";
import type { RoundFacts } from "./judged.js";

/** @returns the excuses of a service, by its name */
export function excusesOf(
  { applied, hasJustWritten }: RoundFacts,
  trials: ReadonlyMap<string, Trial | undefined>,
): (service: string) => ReleaseFacts["excuses"] {
  const starting = [...applied].filter(([, { progress }]) => isStarting(progress));
  // Two services with the same fault would excuse each other for ever.
  const withoutCrash = starting.filter(([name, { view, isCounted }]) => {
    const hasCrashed = trials.get(name)?.crashes?.firstTaskId !== undefined || currentTasks(view).some(isCrash);
    return isCounted && !hasCrashed;
  });
  const withoutWrongAnswer = starting.filter(
    ([, { view }]) => !currentTasks(view).flatMap(checkResults).some(answersWrongly),
  );
  // A health check may need a service whose image is still being pulled.
  const isPulling = applied
    .values()
    .some(({ progress }) => progress.slots.some(({ state, reason }) => state === TaskState.PREPARING && reason === ""));
  return (service) => ({
    crashes: withoutCrash.some(([name]) => name !== service),
    answers: withoutWrongAnswer.some(([name]) => name !== service),
    illness: isPulling || hasJustWritten,
  });
}
