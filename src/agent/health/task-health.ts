/**
 * The health of one task on this node: it is watched from the task's start, or from when this agent adopted it, until the task ends.
 */
import type { HealthMonitor, HealthOptions, TaskController } from "../runtime/contract.js";
import type { Clock } from "../worker/clock.js";

/** Owns the health monitor of one task, from the task's start or adoption until its end. */
export class TaskHealth {
  readonly #clock: Clock;
  readonly #onNotYet: (reason: string) => void;
  #watch: HealthMonitor | undefined;

  /** Creates the tracker. `onNotYet` is called with the reason after each failed check of a task that has never been healthy. */
  constructor(clock: Clock, onNotYet: (reason: string) => void) {
    this.#clock = clock;
    this.#onNotYet = onNotYet;
  }

  /** Whether checks are running, for a task that this agent started or adopted. */
  get isWatched(): boolean {
    return this.#watch !== undefined;
  }

  /**
   * Starts the checks, unless they are running already.
   * @param phase the phase of a task that is not watched yet
   * @returns undefined for a task without checks
   */
  watch(controller: TaskController, phase: HealthOptions["phase"]): HealthMonitor | undefined {
    this.#watch ??= controller.health?.({ clock: this.#clock, phase, onNotYet: this.#onNotYet });
    return this.#watch;
  }

  /** Stops the checks. */
  end(): void {
    this.#watch?.stop();
    this.#watch = undefined;
  }
}
