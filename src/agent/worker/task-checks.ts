/**
 * Runs the health check and the primary check of one task, and tells the network and the task's status whether it is to get traffic. The next agent
 * continues from that status.
 */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { aborted } from "../../async/timeout.js";
import { taskLabel } from "../../model/labels/task-label.js";
import { RESIGN_MS } from "../../model/readiness/primary-claims.js";
import { type Readiness, readinessOf } from "../../model/readiness/readiness.js";
import {
  hasSinglePrimary,
  type PrimaryCheck,
  primaryCheckOf,
  usesReadiness,
  whenUnhealthy,
} from "../../model/readiness/readiness-checks.js";
import { ownerName } from "../../model/sidecars.js";
import { hasFault, taskFailure } from "../../model/status/task-facts.js";
import { type Failure, failureText } from "../../model/status/task-failure.js";
import { withoutReadiness } from "../../model/status/task-report.js";
import { execCheck } from "../health/exec-check.js";
import { PrimaryWatch } from "../health/primary-watch.js";
import { type HealthMonitor, type HealthOptions, type TaskController, TaskError } from "../runtime/contract.js";
import type { TaskDependencies } from "./task-dependencies.js";
import type { StepStatus } from "./task-step.js";

export class TaskChecks {
  /** Whether the task gets traffic whatever its health check says. */
  readonly onlyReports: boolean;
  readonly #fellIll = new AbortController();
  readonly #deps: Pick<TaskDependencies, "clock" | "log" | "network" | "freezes">;
  readonly #task: () => Task;
  readonly #amend: (change: Partial<StepStatus>) => void;
  readonly #isUsed: boolean;
  readonly #isSidecar: boolean;
  readonly #check: PrimaryCheck | undefined;
  #health: HealthMonitor | undefined;
  #watch: PrimaryWatch | undefined;
  #role: Exclude<Readiness, "unhealthy">;
  /** Why the primary check gives no answer; undefined when it gives one. */
  #fault: Failure | undefined;
  #isUnhealthy: boolean;
  /** Why the task is unhealthy, if that is known. */
  #illness: Failure | undefined;
  /** What this agent has told the network last. */
  #told: Readiness | undefined;
  #hasBegun = false;
  /** Whether the last check has passed while another task held the claim of a service with a single primary. */
  #isSuperseded = false;
  /** Since when the task has been a healthy standby whose check has always answered no. */
  #standbySinceMs: number | undefined;

  /** @param amend changes the task's status */
  constructor(dependencies: TaskDependencies, task: () => Task, amend: (change: Partial<StepStatus>) => void) {
    const { spec, status } = task();
    this.onlyReports = whenUnhealthy(task()) === "report";
    this.#deps = dependencies;
    this.#task = task;
    this.#amend = amend;
    this.#isUsed = this.onlyReports || usesReadiness(spec);
    this.#isSidecar = ownerName(spec) !== undefined;
    this.#check = this.#isSidecar ? undefined : primaryCheckOf(spec);
    const recorded = readinessOf({ status });
    const failure = recorded && !hasFault({ status }) ? taskFailure({ status }) : undefined;
    if (!this.#check) this.#role = "ready";
    else this.#role = recorded === "primary" ? "primary" : "standby";
    this.#isUnhealthy = recorded === "unhealthy";
    if (this.#isUnhealthy) this.#illness = failure;
    else this.#fault = failure;
  }

  /** Whether health checks are running, for a task that this agent started or adopted. */
  get isWatched(): boolean {
    return this.#health !== undefined;
  }

  /** Starts the health checks in a phase, unless they are running. @returns undefined for a task without checks */
  watch(controller: TaskController, phase: HealthOptions["phase"]): HealthMonitor | undefined {
    const onHealth = whenUnhealthy(this.#task()) === "restart" ? undefined : this.#setIllness.bind(this);
    const { clock, freezes } = this.#deps;
    const frozenAgoMs = freezes?.frozenAgoMs.bind(freezes, this.#task().id);
    this.#health ??= controller.health?.({ clock, phase, onNotYetHealthy: this.notYet, onHealth, frozenAgoMs });
    return this.#health;
  }

  /** Reports why the task is not healthy yet, while it is starting. */
  readonly notYet = (failure: Failure): void => {
    if (this.#isStarting) this.#amend({ failure: this.#illness ?? failure });
  };

  /** Resolves when the task counts as running: once it is healthy, or has a verdict that is only reported. */
  untilRunning({ healthy }: HealthMonitor): Promise<void> {
    return this.onlyReports ? Promise.race([healthy, aborted(this.#fellIll.signal)]) : healthy;
  }

  /** Must be called before the task is put into rotation, also when it is adopted. */
  serve(controller: TaskController): void {
    if (!this.#isUsed) return;
    this.#hasBegun = true;
    // The network may not have known the task when it was told.
    this.#told = undefined;
    // The record of an earlier agent may lag behind what it has told the network, so only a check gives a task traffic.
    if (this.#readiness === "standby" || this.#readiness === "unhealthy") this.#tell();
    const check = this.#check;
    if (!check) return;
    const exec = controller.exec?.bind(controller) ?? cannotExec;
    this.#watch ??= new PrimaryWatch(check, {
      clock: this.#deps.clock,
      run: (signal) => execCheck({ exec }, check.command, signal),
      onAnswer: hasSinglePrimary(this.#task().spec) ? (passes) => this.#claim(passes) : undefined,
      onRole: (checked, fault) => {
        const role = this.#isSuperseded ? "standby" : checked;
        this.#role = role;
        this.#fault = this.#isSuperseded ? { kind: "superseded" } : fault;
        this.#report();
        if (role === "primary") this.#deps.network.confirmPrimary?.(this.#task().id, () => this.#watch?.contest());
      },
    });
  }

  /**
   * Ends the health checks of a task that begins to stop. The primary check goes on, because the task may hand over while it has connections.
   * @param controller undefined when nothing may be run in the task
   */
  beginStop(controller: TaskController | undefined): void {
    this.#endHealth();
    if (controller && !this.#hasBegun && this.#task().status?.state === TaskState.RUNNING) this.serve(controller);
    this.#watch?.expectHandOver();
  }

  end(): void {
    this.#endHealth();
    this.#watch?.stop();
    this.#watch = undefined;
  }

  /** Returns a status with what the checks say of a running task. */
  noted(given: StepStatus): StepStatus {
    const step: StepStatus = this.isWatched ? { ...given, hasHealthCheck: true } : given;
    if (!this.#isUsed) return step;
    if (step.state !== TaskState.RUNNING) return { ...step, readiness: "ready" };
    const failure = withoutReadiness(step).failure ?? (this.#isUnhealthy ? this.#illness : this.#fault);
    return { ...step, readiness: this.#readiness, failure };
  }

  #endHealth(): void {
    this.#health?.stop();
    this.#health = undefined;
  }

  get #isStarting(): boolean {
    return this.#task().status?.state === TaskState.STARTING;
  }

  get #readiness(): Readiness {
    return this.#isUnhealthy ? "unhealthy" : this.#role;
  }

  #claim(passes: boolean | undefined): void {
    const { clock, network } = this.#deps;
    const nowMs = clock.steady();
    const isStandby = passes === false && this.#readiness === "standby";
    this.#standbySinceMs = isStandby ? (this.#standbySinceMs ?? nowMs) : undefined;
    this.#isSuperseded = false;
    if (passes === undefined) return;
    const no = nowMs - (this.#standbySinceMs ?? nowMs) >= RESIGN_MS ? "resigned" : "no";
    const isHolder = network.claimPrimary?.(this.#task(), passes ? "yes" : no, () => this.#watch?.contest()) ?? true;
    this.#isSuperseded = passes && !isHolder;
    if (passes || this.#fault?.kind !== "superseded") return;
    this.#fault = undefined;
    this.#report();
  }

  #setIllness(failure: Failure | undefined): void {
    if (failure) {
      // It has no traffic to lose yet.
      if (this.#isStarting && !this.#hasBegun && !this.onlyReports) return;
      this.#fellIll.abort();
    }
    // Later failures do not replace the reason, because each status is an entry in the managers' log.
    this.#illness = failure && (this.#illness ?? failure);
    this.#isUnhealthy = failure !== undefined;
    // That a task is healthy does not confirm the role that an earlier agent has recorded.
    if (this.#told !== undefined || this.#readiness !== "primary") this.#report();
  }

  #report(): void {
    const before = this.#told;
    this.#tell();
    if (before !== undefined && before !== this.#told) {
      const what = this.#illness
        ? failureText(this.#illness)
        : `is ${this.#isSuperseded ? "superseded" : this.#told} now`;
      this.#deps.log(`${taskLabel(this.#task())}: ${what}`);
    }
    this.#amend({});
  }

  #tell(): void {
    if (this.#told === this.#readiness) return;
    this.#told = this.#readiness;
    if (!this.#isSidecar && !this.onlyReports) this.#deps.network.setReadiness?.(this.#task().id, this.#told);
  }
}

async function cannotExec(): Promise<never> {
  throw new TaskError("the task's runtime cannot run further commands", true);
}
