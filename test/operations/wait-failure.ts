/** Lets a test ask the judge as tsctl's wait for a service does. */
import { judge } from "../../src/model/verdict/judge.js";
import { progressOf, taskFacts } from "../../src/operations/convergence/assess-completed.js";
import { failureText } from "../../src/operations/convergence/verdict-text.js";
import type { ServiceView } from "../../src/operations/convergence/view.js";

/** Says why a service has failed, at the first sight of it; undefined unless it has. */
export function failureAtOnce(view: ServiceView): string | undefined {
  const progress = progressOf(view);
  const verdict = judge(
    { service: view.service, isConverged: progress.converged, tasks: taskFacts(view, progress) },
    0,
  );
  return verdict.state === "failed" ? failureText(verdict, view) : undefined;
}
