/** One scheduled job within one transaction: it writes what due-time.ts, run-list.ts and run-plan.ts decide. */

import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import {
  JobRun,
  JobRun_State as RunState,
  type ScheduleRecord,
  type StopRunsResponse,
} from "../../../../api/generated/tswarm/v1/schedules.js";
import { timestampMs, timestampOf } from "../../../../api/time.js";
import { dueTime } from "../../../../model/schedules/due-time.js";
import { DEFAULT_KEEP, timeoutText } from "../../../../model/schedules/labels.js";
import type { Schedule } from "../../../../model/schedules/schedule.js";
import { newObjectId, type RandomBytes } from "../../../../store/object-id.js";
import type { Store } from "../../../../store/store.js";
import type { Transaction } from "../../../../store/transaction.js";
import { taskError, taskText } from "../../../events/task-events.js";
import { clipped } from "../../../events/wording.js";
import type { Action } from "../../../orchestrator/action.js";
import { ActionApplier } from "../../../orchestrator/action-applier.js";
import { defaultLogDriver, inVersionOf } from "../../../orchestrator/new-task.js";
import { stop } from "../../../orchestrator/reconcile-slot.js";
import { ServiceRules } from "../../../orchestrator/service-rules.js";
import { type ServiceStoreView, serviceStoreView } from "../../../orchestrator/service-store-view.js";
import { createdMs } from "../../../orchestrator/slot.js";
import type { TaskHooks } from "../../../orchestrator/task-hooks.js";
import { hasEnded, isOver, isWanted } from "../../../task-rules/task-life.js";
import { isActive, isPassedOver, SCHEDULES, scheduleSettings } from "./records.js";
import { endedRuns, keptRuns, whyNoRun, withPassedOver } from "./run-list.js";
import { isLive, isOfRun, planRun, type RunPlan, stepLimit } from "./run-plan.js";
import { newRunTask } from "./run-task.js";
import { currentRecord, type TakeoverFacts } from "./takeover.js";
import { type WantedSchedule, wantedSchedule } from "./wanted-schedule.js";

export interface JobOptions extends TakeoverFacts {
  readonly store: Pick<Store, "clock">;
  readonly random: RandomBytes;
  readonly features: TaskHooks;
}

/** When a job has to be looked at again, even if nothing changes. */
export interface JobTimers {
  /** Its next time, or the end of a run's time limit, by the host's clock. */
  nextMs?: number;
  /** When a restart is due or work is left, by the store's clock. */
  wakeAtMs?: number;
}

const MAX_REASON_LENGTH = 300;
const MISSED = "the cluster had no leader at the scheduled time, or the leader's clock has jumped";

export class ScheduledJob {
  readonly timers: JobTimers = {};
  readonly wanted: WantedSchedule | undefined;
  readonly #tx: Transaction;
  readonly #service: Service;
  readonly #options: JobOptions;
  readonly #view: ServiceStoreView;
  readonly #actor: ActionApplier;
  #record: ScheduleRecord;
  #runs: readonly JobRun[];
  #knownTasks: readonly Task[] | undefined;

  private constructor(tx: Transaction, record: ScheduleRecord, options: JobOptions) {
    const { clock } = options.store;
    this.#tx = tx;
    this.#service = tx.get("service", record.serviceId)!;
    this.#options = options;
    this.#record = record;
    this.#runs = record.runs;
    this.#actor = new ActionApplier(clock, options.random, options.features);
    const view = serviceStoreView({ view: (query) => query(tx) }, clock.now(), options.features);
    const constraints = this.#service.spec?.task?.placement?.constraints ?? [];
    this.#view = { ...view, constraints, volumes: view.volumesOf?.(this.#service) };
    this.wanted = wantedSchedule(this.#service.spec, scheduleSettings(tx));
  }

  /** @returns undefined for a service that is gone, or is the orchestrator's */
  static open(tx: Transaction, serviceId: string, options: JobOptions): ScheduledJob | undefined {
    const service = tx.get("service", serviceId);
    if (!service) SCHEDULES.remove(tx, serviceId);
    const record = service && currentRecord(tx, service, options);
    return record && new ScheduledJob(tx, record, options);
  }

  /** Carries the runs on, and deals with the time that is due. */
  reconcile(): void {
    for (const run of this.#runs.filter(isActive)) this.#advance(run);
    const { schedule } = this.wanted ?? {};
    const timeoutMs = schedule?.timeoutMs ?? Infinity;
    const timeLeft = () => this.#runs.filter(isActive).map((run) => ({ run, leftMs: timeoutMs - this.#ageMs(run) }));
    for (const { run } of timeLeft().filter(({ leftMs }) => leftMs <= 0)) {
      this.#end(run, { state: RunState.FAILED, reason: `it ${timeoutText(timeoutMs)}`, exceededMs: timeoutMs });
      // A time that is due now would be skipped for its tasks.
      this.#save();
    }
    if (schedule && !this.#record.isPaused) this.#followClock(schedule);
    for (const { leftMs } of timeLeft().filter(({ leftMs }) => leftMs < Infinity)) {
      this.timers.nextMs = Math.min(this.#options.nowMs + leftMs, this.timers.nextMs ?? Infinity);
      this.#wakeBy(this.#view.nowMs + leftMs);
    }
    this.#save();
  }

  /** Starts a run outside of the schedule. @returns why it may not; undefined when it has */
  startNow(schedule: Schedule): string | undefined {
    const refusal = whyNoRun(schedule, this.#runs, this.#strays());
    if (refusal !== undefined) return refusal;
    this.#begin(schedule, undefined);
    this.#save();
    return undefined;
  }

  /**
   * Ends a run; without a number all runs, and the tasks from before the schedule.
   * @returns the runs that it has ended, and the tasks that have yet to stop
   */
  stopNow(number: number | undefined): StopRunsResponse {
    const isMeant = (one: number | undefined) => number === undefined || one === number;
    const active = this.#runs.filter((run) => isActive(run) && isMeant(run.number));
    const runs = active.map((run) => this.#end(run, { state: RunState.STOPPED, reason: "it was stopped by hand" }));
    if (number === undefined)
      this.#perform(
        this.#strays()
          .filter((task) => !runs.some((run) => isOfRun(task, run)))
          .map(stop),
      );
    const mayRun = (task: Task) =>
      isLive(task, this.#view) || (!isOver(task) && runs.some((run) => isOfRun(task, run)));
    const tasks = this.#tasks().filter((task) => isMeant(task.jobIteration?.index) && mayRun(task));
    this.#save();
    return { runs, taskIds: tasks.map(({ id }) => id) };
  }

  /** The host's clock may have been set back since the run began, and the store's runs slowly after that, so the one that says more counts. */
  #ageMs(run: JobRun): number {
    if (!run.started) return 0;
    const first = this.#tasks().find((task) => isOfRun(task, run));
    return Math.max(this.#options.nowMs - timestampMs(run.started), first ? this.#view.nowMs - createdMs(first) : 0);
  }

  /** Its tasks are stopped when the job is saved. */
  #end(run: JobRun, outcome: Pick<JobRun, "state" | "reason" | "exceededMs">): JobRun {
    const ended = { ...run, ...outcome, ended: timestampOf(this.#options.nowMs) };
    this.#runs = this.#runs.with(this.#runs.indexOf(run), ended);
    return ended;
  }

  #followClock(schedule: Schedule): void {
    const { runMs, missed, spans, nextMs } = dueTime(
      schedule.cron,
      this.#record.spans,
      this.#options.nowMs,
      schedule.deadlineMs,
    );
    this.timers.nextMs = nextMs;
    this.#record = { ...this.#record, spans };
    if (missed) this.#runs = withPassedOver(this.#runs, RunState.MISSED, missed, MISSED);
    if (runMs === undefined) return;
    const refusal = whyNoRun(schedule, this.#runs, this.#strays());
    if (refusal === undefined) this.#begin(schedule, runMs);
    else this.#runs = withPassedOver(this.#runs, RunState.SKIPPED, { fromMs: runMs, toMs: runMs }, refusal);
  }

  #begin({ overlap }: Schedule, scheduledMs: number | undefined): void {
    const now = timestampOf(this.#options.nowMs);
    const number =
      Math.max(this.#service.jobStatus?.jobIteration?.index ?? 0, ...this.#runs.map((run) => run.number)) + 1;
    if (overlap === "replace") {
      const replaced = { state: RunState.REPLACED, reason: `run ${number} has replaced it` };
      for (const run of this.#runs.filter(isActive)) this.#end(run, replaced);
    }
    const scheduled = scheduledMs === undefined ? undefined : timestampOf(scheduledMs);
    const run = JobRun.fromPartial({ number, scheduled, ...this.wanted?.size });
    this.#runs = [...this.#runs, run];
    this.#tx.update("service", {
      ...this.#service,
      jobStatus: { jobIteration: { index: number }, lastExecution: now },
    });
    this.#advance(run);
  }

  #advance(run: JobRun): void {
    const view = this.#view;
    const rules = new ServiceRules(this.#service, view.node, undefined, view.network);
    const earlier = this.#runs.find((other) => isActive(other) && other.number < run.number);
    const replaced = !run.started && this.wanted?.schedule?.overlap === "replace" ? this.#strays() : [];
    if (!this.#performSome(replaced.map(stop))) return;
    const plan = planRun({ run, tasks: this.#tasks(), earlier, rules, view });
    for (const step of plan.steps) this.#perform(step, run);
    this.#wakeBy(plan.isPartial ? view.nowMs : plan.wakeAtMs);
    this.#runs = this.#runs.with(this.#runs.indexOf(run), this.#after(run, plan, rules.isGlobal));
  }

  #after(run: JobRun, { waits, isPartial, end }: RunPlan, isGlobal: boolean): JobRun {
    if (waits !== undefined) return { ...run, reason: waits };
    const now = timestampOf(this.#options.nowMs);
    // A global run takes on nodes until it has started.
    const started = run.started ?? (isPartial && isGlobal ? undefined : now);
    if (!end) return { ...run, started, reason: "" };
    const { failed, reason: cause = failed && (taskError(failed, this.#tx) || "it was stopped") } = end;
    if (cause === undefined) return { ...run, started, ended: now, state: RunState.SUCCEEDED };
    const reason = clipped(failed ? `task ${taskText(failed, this.#tx)}: ${cause}` : cause, MAX_REASON_LENGTH);
    return { ...run, started, ended: now, state: RunState.FAILED, reason };
  }

  #save(): void {
    const keep = this.wanted?.schedule?.keep;
    const live = this.#tasks().filter((task) => isLive(task, this.#view));
    if (keep !== undefined) this.#runs = keptRuns(this.#runs, keep, live);
    // Tasks from before the schedule stay until runs have taken their place.
    const isFull = endedRuns(this.#runs).length >= (keep ?? DEFAULT_KEEP);
    const actions = this.#tasks().flatMap((task): readonly Action[] => {
      const run = this.#runs.find((one) => !isPassedOver(one) && isOfRun(task, one));
      if (run && isActive(run)) return [];
      const isDropped = task.desiredState === TaskState.REMOVE || (!run && isFull);
      if (isOver(task) && isDropped) return [{ kind: "delete", taskId: task.id }];
      const isLeftOver = run ? !hasEnded(task) : task.desiredState === TaskState.READY;
      return isWanted(task) && isLeftOver ? [stop(task)] : [];
    });
    this.#performSome(actions);
    SCHEDULES.put(this.#tx, { ...this.#record, runs: this.#runs });
  }

  /** Performs as many actions as fit, and comes back for the others. @returns whether all were performed */
  #performSome(actions: readonly Action[]): boolean {
    const limit = stepLimit(this.#service);
    this.#perform(actions.slice(0, limit));
    if (actions.length > limit) this.#wakeBy(this.#view.nowMs);
    return actions.length <= limit;
  }

  #perform(actions: readonly Action[], run?: JobRun): void {
    const tx = this.#tx;
    for (const action of actions) {
      this.#knownTasks = undefined;
      if (action.kind !== "create" || !run) {
        this.#actor.perform(tx, this.#service.id, [action]);
        continue;
      }
      const source = action.like ? inVersionOf(this.#service, action.like) : this.#service;
      const place = { ...action, id: newObjectId(this.#options.random), logDriver: defaultLogDriver(tx) };
      tx.create("task", newRunTask(source, run.number, place, this.#view.nowMs));
    }
  }

  #tasks(): readonly Task[] {
    this.#knownTasks ??= this.#view.tasksOf(this.#service.id).toSorted((a, b) => createdMs(a) - createdMs(b));
    return this.#knownTasks;
  }

  /** Lists the tasks that are meant to run, and belong to no run under way. */
  #strays(): readonly Task[] {
    const active = this.#runs.filter(isActive);
    return this.#tasks().filter(
      (task) => isWanted(task) && isLive(task, this.#view) && !active.some((run) => isOfRun(task, run)),
    );
  }

  #wakeBy(atMs: number | undefined): void {
    if (atMs !== undefined) this.timers.wakeAtMs = Math.min(atMs, this.timers.wakeAtMs ?? atMs);
  }
}
