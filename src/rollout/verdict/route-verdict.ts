/**
 * Judges a release by the routes of its whole stack, against what they answered before its first write. It makes no
 * call and reads no clock. docs/reference/releases.md has the rules.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Baseline, DeploymentPlan } from "../../api/generated/tswarm/v1/deployments.js";
import { baselineOf } from "../../model/ingress/baseline.js";
import {
  answersWrongly,
  answerText,
  checkResults,
  hasAnswer,
  isLostPage,
  passes,
} from "../../model/ingress/check-results.js";
import { routeLabel, serviceRouting } from "../../model/ingress/http-routes.js";
import { silentRouteText } from "../../model/ingress/silent-routes.js";
import type { UpdateCause } from "../../model/status/update-report.js";
import { deadlineText, progressDeadlineMs } from "../../model/updates/progress-deadline.js";
import type { ServiceView } from "../../operations/convergence/view.js";
import { serviceName, taskName } from "../../operations/objects.js";
import { isStarting } from "../progress/crash-loops.js";
import type { StackView } from "../progress/stack-view.js";
import { RolloutError, type RolloutServiceState } from "../steps.js";
import { restartsDatabase, startsTasks } from "./restarts.js";
import { answersByRoute, type FreshAnswers, type TaskAnswer } from "./route-answers.js";

/** How long a wrong answer may last while nothing else is starting. */
const WRONG_ANSWER_MS = 60_000;

/** A route that keeps the deployment from succeeding. */
interface RouteFault extends TaskAnswer {
  readonly view: ServiceView;
  /** Whether the route did not work before the deployment either. */
  readonly wasBroken: boolean;
}

export interface RouteFacts {
  readonly view: StackView;
  readonly baseline: Baseline | undefined;
  readonly fresh: FreshAnswers | undefined;
  /** The ids of the services that the deployment has written, or whose updates it has taken on. */
  readonly written: readonly string[];
  /** Those of the plan's services, in its order. */
  readonly states: readonly RolloutServiceState[];
}

export interface RouteFindings {
  /** What each service is waited for, by its name. */
  readonly waits: ReadonlyMap<string, string>;
  /** Whether the verdict needs fresh answers now. */
  readonly needsAnswers: boolean;
  /** The time after which a route fails, unless it changes. */
  readonly dueMs: number;
}

export class RouteVerdict {
  readonly #plan: DeploymentPlan;
  /** Since when each fault has lasted with nothing else starting. */
  #sinceMs = new Map<string, number>();
  /** The faults that a starting service explained in the last round. */
  #excused = new Set<string>();

  constructor(plan: DeploymentPlan) {
    this.#plan = plan;
  }

  /** @throws RolloutError when a fresh answer shows that a route has had its time */
  judge(facts: RouteFacts, nowMs: number): RouteFindings {
    const faults = this.#judged(facts).flatMap((view) => this.#faultsOf(view, facts));
    const starting = faults.length > 0 ? this.#starting(facts) : [];
    const [sinceMs, excused] = [new Map<string, number>(), new Set<string>()];
    let [needsAnswers, dueMs] = [false, Number.POSITIVE_INFINITY];
    for (const fault of faults) {
      const name = serviceName(fault.view.service);
      const key = `${name} ${fault.result.route} ${answersWrongly(fault.result)}`;
      if (starting.some((other) => other !== name)) {
        excused.add(key);
        continue;
      }
      sinceMs.set(key, this.#sinceMs.get(key) ?? nowMs);
      const limitMs = this.#limitMs(fault);
      const leftMs = sinceMs.get(key)! + limitMs - nowMs;
      if (leftMs <= 0 && facts.fresh) throw routeError(fault, limitMs);
      // A check that keeps failing is repeated rarely, and what it has waited for may be ready now.
      needsAnswers ||= leftMs <= 0 || this.#excused.has(key);
      dueMs = Math.min(dueMs, leftMs);
    }
    [this.#sinceMs, this.#excused] = [sinceMs, excused];
    const waits = new Map(faults.map((fault) => [serviceName(fault.view.service), `it ${faultText(fault)}`]));
    return { waits, needsAnswers, dueMs };
  }

  /** Warns of the routes that have lost their page, where that passes the check. */
  warnings(facts: RouteFacts): readonly string[] {
    return this.#judged(facts).flatMap((view) =>
      answersByRoute(view, facts.fresh).flatMap((answers) => {
        const name = serviceName(view.service);
        const { goodStatus = 0 } = baselineOf(facts.baseline, name, answers[0]!.result) ?? {};
        const lost = answers.find(({ result }) => passes(result) && isLostPage(result.status, goodStatus));
        if (!lost || this.#plan.origin?.restores) return [];
        return `warning: service ${name} ${answerText(lost.result)}, where it answered ${goodStatus} before this release`;
      }),
    );
  }

  /** Leaves out the services that have yet to be written, and those that the deployment removes. */
  #judged({ view, states }: RouteFacts): readonly ServiceView[] {
    const { services, removals } = this.#plan;
    const left = new Set([
      ...services.flatMap(({ name }, at) => (states[at]?.progress ? [] : name)),
      ...removals.map(serviceName),
    ]);
    return [...view.services.values()].filter(({ service }) => !left.has(serviceName(service)));
  }

  #faultsOf(view: ServiceView, { baseline, fresh, written }: RouteFacts): readonly RouteFault[] {
    const name = serviceName(view.service);
    return answersByRoute(view, fresh).flatMap((all) => {
      // An old task may fail on what the release has changed already, and is about to be replaced.
      const answers = all.filter(({ task }) => view.upToDate.has(task.id));
      const failing = answers.filter(({ result }) => !passes(result));
      const worst = failing.find(({ result }) => answersWrongly(result)) ?? failing[0];
      if (!worst) return [];
      const { result } = worst;
      const before = baselineOf(baseline, name, result);
      if (before?.works) {
        const isAsBefore = failing.length < answers.length && failing.length <= before.failingTasks;
        return isAsBefore && failing.every((one) => one.result.hasPassed) ? [] : { ...worst, view, wasBroken: false };
      }
      if (!written.includes(view.service.id) || !this.#hasNewTasks(name)) return [];
      if (result.isRequired && !result.hasPassed) return { ...worst, view, wasBroken: false };
      if (before?.goodStatus || result.goodStatus) return { ...worst, view, wasBroken: before !== undefined };
      // An error from a route that has never worked is only a warning, since the site may wait for its installation.
      const silent = failing.find((one) => !hasAnswer(one.result));
      return silent ? { ...silent, view, wasBroken: before !== undefined } : [];
    });
  }

  /** A service that was written although the plan has no change for it has got another attempt. */
  #hasNewTasks(name: string): boolean {
    return this.#plan.services.some((one) => one.name === name && (!one.spec || startsTasks(one)));
  }

  /** Names the services that are on their way. One that answers wrongly has started. */
  #starting({ view, states }: RouteFacts): readonly string[] {
    const hasWrongAnswer = ({ tasks, upToDate }: ServiceView): boolean =>
      tasks.some((task) => upToDate.has(task.id) && checkResults(task).some(answersWrongly));
    const wrong = [...view.services.values()].filter(hasWrongAnswer).map(({ service }) => serviceName(service));
    return this.#plan.services.flatMap(({ name }, at) => {
      const progress = states[at]?.progress;
      return progress && isStarting(progress) && !wrong.includes(name) ? name : [];
    });
  }

  #limitMs({ view, result }: RouteFault): number {
    const deadlineMs = progressDeadlineMs(view.service);
    if (!answersWrongly(result)) return deadlineMs;
    return restartsDatabase(this.#plan.services) ? deadlineMs : Math.min(WRONG_ANSWER_MS, deadlineMs);
  }
}

/** Completes "the task …". */
function faultText({ view, task, result }: RouteFault): string {
  const silence = hasAnswer(result) ? undefined : silentRouteText(task, serviceRouting(view.service.spec)?.target);
  return silence ?? answerText(result);
}

function routeError(fault: RouteFault, limitMs: number): RolloutError {
  const { view, task, result, wasBroken } = fault;
  const name = serviceName(view.service);
  const deadline = deadlineText(limitMs);
  const advice = `if that is expected, set the label ${routeLabel(result.route, "check")} to another path, or to none`;
  const message = `service ${name} has not passed its route check in ${deadline}; the task ${taskName(task)} ${faultText(fault)}; ${advice}`;
  const blocker = { kind: "check", taskId: task.id, text: answerText(result) } as const;
  const updateCause: UpdateCause = { kind: "deadline", deadline, blocker };
  return new RolloutError(message, name, failedTask(task, faultText(fault)), false, undefined, {
    updateCause,
    route: { result, wasBroken },
  });
}

function failedTask(task: Task, reason: string): RolloutError["task"] {
  return { id: task.id, name: taskName(task), nodeId: task.nodeId, reason };
}
