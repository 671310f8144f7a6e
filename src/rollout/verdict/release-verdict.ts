/**
 * Takes a rollout through the steps of its verdict: the baseline before the first write, the facts for the judge, fresh
 * answers before each decision, and the end of an update that has failed. It makes no call and reads no clock.
 */
import { UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Baseline, StackChange } from "../../api/generated/tswarm/v1/deployments.js";
import type { Trial, Verdicts } from "../../api/generated/tswarm/v1/verdicts.js";
import { CHECK_TIMEOUT_MS } from "../../model/ingress/check-results.js";
import { SLOW_ROLLBACK } from "../../model/status/update-wording.js";
import type { ListenerFacts, RouteFacts } from "../../model/verdict/facts.js";
import { judge } from "../../model/verdict/judge.js";
import { withDeadline } from "../../operations/convergence/assess.js";
import { taskFacts } from "../../operations/convergence/assess-completed.js";
import type { Progress, ServiceView } from "../../operations/convergence/view.js";
import { serviceName } from "../../operations/objects.js";
import type { StackView } from "../progress/stack-view.js";
import { RolloutError, type RolloutPlan, type RolloutRound, type RolloutStep } from "../steps.js";
import { excusesOf } from "./excuses.js";
import { type Judged, type RoundFacts, rolloutError, storedVerdicts, withWait } from "./judged.js";
import { type FreshAnswers, listenersOf } from "./port-listeners.js";
import { planFacts, plannedService, startsTasks } from "./restarts.js";
import { answersByRoute, baselineNow, lostPageWarnings, tasksToAsk } from "./route-answers.js";

/** A site that hangs must not delay its repair. The stored result of its check counts then. */
const BASELINE_WAIT_MS = 2000;
/** A task that has passed fails after two time-outs. */
const VERDICT_WAIT_MS = 2.5 * CHECK_TIMEOUT_MS;

/** What a deployment has stored before this rollout began, under a former leader or in one that it supersedes. */
export interface Earlier {
  readonly baseline?: Baseline | undefined;
  readonly verdicts?: Verdicts | undefined;
}

export class ReleaseVerdict {
  readonly #plan: RolloutPlan;
  readonly #changes: readonly StackChange[];
  readonly #isOnLeader: boolean;
  #baseline: Baseline | undefined;
  /** The verdicts of the last round, and what the next ones continue from. Both are by the names of the services. */
  #judged: ReadonlyMap<string, Judged> = new Map();
  readonly #trials: Map<string, Trial | undefined>;
  /** The answers for the next round, and those for the present one. */
  #received: FreshAnswers | undefined;
  #fresh: FreshAnswers | undefined;
  #failure: RolloutError | undefined;
  #hasFailedUpdate = false;

  /** @param changes the list to which the rollout adds its changes */
  constructor(plan: RolloutPlan, changes: readonly StackChange[], earlier: Earlier = {}, isOnLeader = false) {
    this.#plan = plan;
    this.#changes = changes;
    this.#isOnLeader = isOnLeader;
    this.#baseline = earlier.baseline;
    this.#trials = new Map(earlier.verdicts?.services.map(({ service, trial }) => [service, trial]));
  }

  /** The last verdicts as the leader stores them; undefined before the first. */
  get stored(): Verdicts | undefined {
    return this.#judged.size > 0 ? storedVerdicts(this.#judged) : undefined;
  }

  /** Whether a task has crashed between the last two rounds. */
  get hasNewCrash(): boolean {
    return this.#judged.values().some(({ verdict }) => verdict.hasNewCrash);
  }

  did(step: RolloutStep): void {
    if (step.kind === "note-baseline") this.#baseline = step.baseline;
    if (step.kind === "fail-update") this.#hasFailedUpdate = true;
  }

  received(answers: FreshAnswers): void {
    this.#received = answers;
  }

  /**
   * Plans a round. A verdict that rests on facts which the updater lacks is handed to it first, so that it takes the
   * failure action. Otherwise the update would go on replacing good tasks. @throws ClientError
   */
  around(view: StackView, plan: () => RolloutRound): RolloutRound {
    [this.#fresh, this.#received] = [this.#received, undefined];
    try {
      if (!this.#failure) return plan();
    } catch (error) {
      if (!(error instanceof RolloutError && error.verdict)) throw error;
      this.#failure = error;
    }
    const { service: name, verdict, message } = this.#failure;
    const present = [...view.services.values()].find(({ service }) => serviceName(service) === name)?.service;
    const state = present?.updateStatus?.state;
    if (state === UpdateState.UPDATING && !this.#hasFailedUpdate && this.#written.has(present!.id))
      return { steps: [{ kind: "fail-update", present: present!, cause: verdict!.updateCause }] };
    if (state !== UpdateState.ROLLBACK_STARTED || this.#plan.origin?.restores) throw this.#failure;
    const timeoutText = (time: string): string => `${message}; ${SLOW_ROLLBACK} within ${time}`;
    return { steps: [], notes: [`rolling back the service ${name}`], timeoutText };
  }

  /** Returns the next step towards the baseline; undefined once nothing has to precede the first write. */
  beforeWrites(view: StackView): RolloutStep | undefined {
    if (this.#baseline || this.#changes.length > 0 || this.#plan.isUndo || this.#plan.detach) return undefined;
    const check = this.#check(view, BASELINE_WAIT_MS);
    if (check) return check;
    const baseline = baselineNow(view, this.#fresh, this.#plan.inherited);
    if (baseline.routes.length + baseline.ports.length > 0) return { kind: "note-baseline", baseline };
    this.#baseline = baseline;
    return undefined;
  }

  /** Asks the judge about each service of the stack, apart from those that are yet to be written or removed. */
  judge(round: RoundFacts, nowMs: number): ReadonlyMap<string, Judged> {
    const excuses = excusesOf(round, this.#trials);
    const written = this.#isActive ? this.#written : undefined;
    const judged = new Map<string, Judged>();
    for (const found of this.#staying(round.view)) {
      const name = serviceName(found.service);
      const applied = round.applied.get(name);
      if (round.unwritten.has(name)) continue;
      const { view = found, progress = RUNNING } = applied ?? {};
      const facts = {
        service: view.service,
        isConverged: progress.converged,
        tasks: applied?.isCounted ? { ...taskFacts(view, progress), needsHealth: applied.needsHealth } : undefined,
        routes: written && this.#routeFacts(view, written),
        listeners: written && this.#listenerFacts(view),
        release: {
          ...planFacts(this.#plan, view.service, applied?.isWritten ?? false),
          isKnownToUpdater: this.#isOnLeader,
          excuses: excuses(name),
        },
      };
      const verdict = judge(facts, nowMs, this.#trials.get(name));
      this.#trials.set(name, verdict.trial);
      const shown = withDeadline(withWait(progress, verdict, view), verdict, view.service, nowMs);
      // A service that the plan does not name is of interest only once its route has failed.
      if (applied || verdict.state !== "good" || this.#judged.has(name))
        judged.set(name, { view, facts, verdict, progress: shown });
    }
    this.#judged = judged;
    return judged;
  }

  /** Returns what the last verdicts need: the step that has to come before any other, and the time until the next deadline. */
  pending(view: StackView, nowMs: number): { readonly check: RolloutStep | undefined; readonly dueMs: number } {
    const verdicts = [...this.#judged.values()].map(({ verdict }) => verdict);
    const needsAnswers = verdicts.some(({ needsFreshAnswers }) => needsFreshAnswers);
    const deadlinesMs = verdicts.flatMap(({ deadlineMs }) => deadlineMs ?? []);
    return {
      check: needsAnswers ? this.#check(view, VERDICT_WAIT_MS) : undefined,
      dueMs: Math.min(...deadlinesMs) - nowMs,
    };
  }

  /** Returns the step that has to precede a success, since no stored answer need be newer than the last change. */
  beforeSuccess(view: StackView): RolloutStep | undefined {
    // An undo has no verdict, but a failed check would go on reporting the old fault until its next turn.
    if (this.#plan.isUndo) return this.#check(view, BASELINE_WAIT_MS);
    return this.#isActive ? this.#check(view, VERDICT_WAIT_MS) : undefined;
  }

  /**
   * A route may have needed a service that was removed at the end.
   * @returns undefined once all routes work @throws RolloutError
   */
  afterRemovals(view: StackView, nowMs: number): RolloutRound | undefined {
    const judged = this.judge({ view, applied: new Map(), unwritten: new Set(), hasJustWritten: false }, nowMs);
    const failing = [...judged].filter(([, { verdict }]) => verdict.state !== "good");
    for (const [, one] of failing) if (one.verdict.state === "failed") throw rolloutError(one, one.verdict, false);
    if (failing.length === 0) {
      const step = this.beforeSuccess(view);
      return step && { steps: [step] };
    }
    const { check, dueMs } = this.pending(view, nowMs);
    const notes = failing.map(([name, { progress }]) => `waiting for ${name}: ${progress.slots[0]!.reason}`);
    const timeoutText = (time: string): string =>
      `the stack ${this.#plan.stack} has not converged within ${time}; ${notes.join("; ")}`;
    const states = failing.map(([name, { progress }]) => ({ name, progress, waitsFor: [] }));
    return { steps: check ? [check] : [], states, notes, dueMs, timeoutText };
  }

  warnings(view: StackView): readonly string[] {
    if (!this.#isActive || this.#plan.origin?.restores) return [];
    return this.#staying(view).flatMap((one) => lostPageWarnings(one, this.#baseline, this.#fresh));
  }

  get #isActive(): boolean {
    return !this.#plan.isUndo && !this.#plan.detach && this.#written.size > 0;
  }

  /** The ids of the services that the deployment has written, or whose updates it has taken on. */
  get #written(): ReadonlySet<string> {
    return new Set([...this.#changes, ...this.#plan.inherited].map(({ id }) => id));
  }

  #staying({ services }: StackView): readonly ServiceView[] {
    const removed = new Set(this.#plan.removals.map(({ id }) => id));
    return [...services.values()].filter(({ service }) => !removed.has(service.id));
  }

  #routeFacts(view: ServiceView, written: ReadonlySet<string>): RouteFacts | undefined {
    const answers = answersByRoute(view, this.#fresh);
    if (answers.length === 0) return undefined;
    const planned = plannedService(this.#plan, view.service);
    // A service that was written although the plan has no change for it has got another attempt.
    const startsAnew = planned !== undefined && (!planned.spec || startsTasks(planned));
    const hasNewTasks = written.has(view.service.id) && startsAnew;
    const isFresh = this.#fresh !== undefined;
    return { answers, upToDate: view.upToDate, baseline: this.#baseline, isFresh, hasNewTasks };
  }

  #listenerFacts(view: ServiceView): ListenerFacts {
    const tasks = listenersOf(view, this.#fresh).filter(({ task }) => view.upToDate.has(task.id));
    return { tasks, baseline: this.#baseline, isFresh: this.#fresh !== undefined };
  }

  #check(view: StackView, waitMs: number): RolloutStep | undefined {
    const tasks = this.#fresh ? [] : tasksToAsk(view);
    return tasks.length > 0 ? { kind: "check", tasks, waitMs } : undefined;
  }
}

/** Stands for the progress of a service that the deployment leaves alone. */
const RUNNING: Progress = { slots: [], running: 1, serving: 1, wanted: 1, stopping: 0, converged: true };
