/**
 * Takes a rollout through the steps of its verdict: the baseline before the first write, fresh answers before each
 * decision, and the end of an update that has failed. It makes no call and reads no clock.
 */
import { UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Baseline, StackChange } from "../../api/generated/tswarm/v1/deployments.js";
import { CHECK_TIMEOUT_MS } from "../../model/ingress/check-results.js";
import { SLOW_ROLLBACK } from "../../model/status/update-wording.js";
import { serviceName } from "../../operations/objects.js";
import type { StackView } from "../progress/stack-view.js";
import {
  RolloutError,
  type RolloutPlan,
  type RolloutRound,
  type RolloutServiceState,
  type RolloutStep,
} from "../steps.js";
import { baselineNow, type FreshAnswers, tasksToAsk } from "./route-answers.js";
import { type RouteFacts, RouteVerdict } from "./route-verdict.js";

/** A site that hangs must not delay its repair. The stored result of its check counts then. */
const BASELINE_WAIT_MS = 2000;
/** A task that has passed fails after two time-outs. */
const VERDICT_WAIT_MS = 2.5 * CHECK_TIMEOUT_MS;

export interface Judgement {
  /** The given states, and those of further services with a failing route. Such a service has not converged. */
  readonly states: readonly RolloutServiceState[];
  /** The step that has to come before any other. */
  readonly check: RolloutStep | undefined;
  readonly dueMs: number;
}

export class ReleaseVerdict {
  readonly #plan: RolloutPlan;
  readonly #changes: readonly StackChange[];
  readonly #routes: RouteVerdict;
  #baseline: Baseline | undefined;
  /** The answers for the next round, and those for the present one. */
  #received: FreshAnswers | undefined;
  #fresh: FreshAnswers | undefined;
  #failure: RolloutError | undefined;
  #hasFailedUpdate = false;

  /** @param changes the list to which the rollout adds its changes */
  constructor(plan: RolloutPlan, changes: readonly StackChange[], baseline: Baseline | undefined) {
    this.#plan = plan;
    this.#changes = changes;
    this.#baseline = baseline;
    this.#routes = new RouteVerdict(plan);
  }

  did(step: RolloutStep): void {
    if (step.kind === "note-baseline") this.#baseline = step.baseline;
    if (step.kind === "fail-update") this.#hasFailedUpdate = true;
  }

  received(answers: FreshAnswers): void {
    this.#received = answers;
  }

  /**
   * Plans a round. After a verdict of its own, the rollout first ends the service's update by its failure action.
   * Otherwise that update would go on replacing good tasks. @throws ClientError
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
    if (state === UpdateState.UPDATING && !this.#hasFailedUpdate && this.#written.includes(present!.id))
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
    const baseline = baselineNow(view, this.#fresh);
    if (baseline.routes.length > 0) return { kind: "note-baseline", baseline };
    this.#baseline = baseline;
    return undefined;
  }

  /** @throws RolloutError when a route has failed */
  judge(view: StackView, states: readonly RolloutServiceState[], nowMs: number): Judgement {
    if (!this.#isActive) return { states, check: undefined, dueMs: Number.POSITIVE_INFINITY };
    const { waits, needsAnswers, dueMs } = this.#routes.judge(this.#facts(view, states), nowMs);
    const { services } = this.#plan;
    const planned = states.map((state, at) => withWait(state, waits.get(services[at]!.name)));
    const others = [...waits]
      .filter(([name]) => !services.some((one) => one.name === name))
      .map(([name, reason]) => withWait({ name, progress: RUNNING, waitsFor: [] }, reason));
    const check = needsAnswers ? this.#check(view, VERDICT_WAIT_MS) : undefined;
    return { states: [...planned, ...others], check, dueMs };
  }

  /** Returns the step that has to precede a success, since no stored answer need be newer than the last change. */
  beforeSuccess(view: StackView): RolloutStep | undefined {
    // An undo has no verdict, but a failed check would go on reporting the old fault until its next turn.
    if (this.#plan.isUndo) return this.#check(view, BASELINE_WAIT_MS);
    return this.#isActive ? this.#check(view, VERDICT_WAIT_MS) : undefined;
  }

  /** A route may have needed a service that was removed at the end. @returns undefined once all routes work */
  afterRemovals(view: StackView, nowMs: number): RolloutRound | undefined {
    const converged = this.#plan.services.map(({ key: name }) => ({ name, progress: RUNNING, waitsFor: [] }));
    const { states, check, dueMs } = this.judge(view, converged, nowMs);
    const failing = states.filter(({ progress }) => !progress!.converged);
    const step = failing.length > 0 ? check : this.beforeSuccess(view);
    if (failing.length === 0) return step && { steps: [step] };
    const notes = failing.map(({ name, progress }) => `waiting for ${name}: ${progress!.slots[0]!.reason}`);
    const timeoutText = (time: string): string =>
      `the stack ${this.#plan.stack} has not converged within ${time}; ${notes.join("; ")}`;
    return { steps: step ? [step] : [], notes, dueMs, timeoutText };
  }

  warnings(view: StackView, states: readonly RolloutServiceState[]): readonly string[] {
    return this.#isActive ? this.#routes.warnings(this.#facts(view, states)) : [];
  }

  get #isActive(): boolean {
    return !this.#plan.isUndo && !this.#plan.detach && this.#written.length > 0;
  }

  get #written(): readonly string[] {
    return [...this.#changes, ...this.#plan.inherited].map(({ id }) => id);
  }

  #facts(view: StackView, states: readonly RolloutServiceState[]): RouteFacts {
    return { view, states, baseline: this.#baseline, fresh: this.#fresh, written: this.#written };
  }

  #check(view: StackView, waitMs: number): RolloutStep | undefined {
    const tasks = this.#fresh ? [] : tasksToAsk(view);
    return tasks.length > 0 ? { kind: "check", tasks, waitMs } : undefined;
  }
}

/** Stands for the progress of a service that the deployment leaves alone. */
const RUNNING: RolloutServiceState["progress"] = {
  slots: [],
  running: 1,
  serving: 1,
  wanted: 1,
  stopping: 0,
  converged: true,
  failure: undefined,
};

function withWait(state: RolloutServiceState, reason: string | undefined): RolloutServiceState {
  const { progress } = state;
  if (!reason || !progress?.converged) return state;
  const slot = { key: "", slot: 0, nodeId: "", state: undefined, reason, isAdvice: true };
  return { ...state, progress: { ...progress, converged: false, slots: [slot] } };
}
