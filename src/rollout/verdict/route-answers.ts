/** Reads what the routes of a stack answer, and notes that as the baseline of a deployment. The module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Baseline, Baseline_Route, UndoTarget } from "../../api/generated/tswarm/v1/deployments.js";
import type { CheckResult } from "../../api/generated/tswarm/v1/route_checks.js";
import { baselineOf } from "../../model/ingress/baseline.js";
import {
  answerText,
  checkResults,
  fails,
  isLostPage,
  passes,
  storedResults,
} from "../../model/ingress/check-results.js";
import { portNoteOf } from "../../model/status/task-facts.js";
import { createdMs, isWanted } from "../../model/task-states.js";
import type { TaskAnswer } from "../../model/verdict/facts.js";
import type { ServiceView } from "../../operations/convergence/view.js";
import { serviceName } from "../../operations/objects.js";
import type { StackView } from "../progress/stack-view.js";
import { type FreshAnswers, portsWithListener, publishingTasks } from "./port-listeners.js";

/** The stored results stand for the further replicas of a large service. */
const MAX_ASKED_TASKS = 8;

/** Lists the tasks to ask for fresh answers. Those that do not pass come first. */
export function tasksToAsk({ services }: StackView): readonly Task[] {
  const rank = (task: Task): number => Number(checkResults(task).every(passes) && !portNoteOf(task));
  return [...services.values()].flatMap((view) =>
    [...new Set([...checkedTasks(view), ...publishingTasks(view)])]
      .sort((a, b) => rank(a) - rank(b))
      .slice(0, MAX_ASKED_TASKS),
  );
}

/** Returns the answers of a service's running tasks, in a list for each route. */
export function answersByRoute(view: ServiceView, fresh: FreshAnswers | undefined): readonly (readonly TaskAnswer[])[] {
  const answers = checkedTasks(view).flatMap((task) =>
    (fresh?.get(task.id)?.results ?? checkResults(task)).map((result) => ({ task, result })),
  );
  return [...Map.groupBy(answers, ({ result }) => result.route).values()];
}

/** @param adopted the services of an interrupted release. Their routes count as they were before that release */
export function baselineNow(
  { services }: StackView,
  fresh: FreshAnswers | undefined,
  adopted: readonly UndoTarget[] = [],
): Baseline {
  const routes = [...services.values()].flatMap((view) => {
    const running = answersByRoute(view, fresh).map((answers) => answers.map(({ result }) => result));
    const entryOf = (results: readonly CheckResult[], worksNow: boolean): Baseline_Route => {
      const { route, port, url, goodStatus } = results.find(passes) ?? results[0]!;
      const failingTasks = results.filter((one) => one.hasPassed && fails(one)).length;
      const works = worksNow || (goodStatus !== 0 && adopted.some(({ id }) => id === view.service.id));
      return { service: serviceName(view.service), route, port, url, goodStatus, works, failingTasks };
    };
    return running.length > 0
      ? running.map((results) => entryOf(results, results.some(passes)))
      : lastResults(view).map((result) => entryOf([result], false));
  });
  return { routes, ports: [...services.values()].flatMap((view) => portsWithListener(view, fresh)) };
}

/** Warns of the routes that have lost their page, where that passes the check. */
export function lostPageWarnings(
  view: ServiceView,
  baseline: Baseline | undefined,
  fresh: FreshAnswers | undefined,
): readonly string[] {
  const name = serviceName(view.service);
  return answersByRoute(view, fresh).flatMap((answers) => {
    const { goodStatus = 0 } = baselineOf(baseline, name, answers[0]!.result) ?? {};
    const lost = answers.find(({ result }) => passes(result) && isLostPage(result.status, goodStatus));
    if (!lost) return [];
    return `warning: service ${name} ${answerText(lost.result)}, where it answered ${goodStatus} before this release`;
  });
}

function checkedTasks({ tasks, downNodes }: ServiceView): Task[] {
  return tasks.filter((task) => checkResults(task).length > 0 && !downNodes?.has(task.nodeId));
}

/** A service that should run and does not is broken. One that was stopped has no baseline. */
function lastResults({ tasks }: ServiceView): readonly CheckResult[] {
  const newest = tasks.filter((task) => storedResults(task).length > 0).sort((a, b) => createdMs(b) - createdMs(a))[0];
  return newest && tasks.some(isWanted) ? storedResults(newest) : [];
}
