/** Performs the orchestrators' actions on the store. */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
  type UpdateStatus,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Clock } from "../../async/clock.js";
import { GIVEN_UP_LABEL, PRE_STOP_FOR_LABEL } from "../../model/labels/task-label.js";
import { markOutdatedFiles } from "../../model/stacks/project-files.js";
import { hasRunToEnd } from "../../model/stacks/runs-once.js";
import { isStoppedByUser } from "../../model/stacks/user-stop.js";
import { type TaskStep, withStep } from "../../model/status/task-report.js";
import { readUpdate, withUpdate } from "../../model/status/update-report.js";
import {
  COMPLETED_TASK,
  LOCKED_TASK,
  mayBeLocked,
  mayRunSchemaMigration,
  NO_PASSING_TASK,
} from "../../model/updates/awaited-checks.js";
import { hasRunWell, withRanWell } from "../../model/updates/ran-well.js";
import type { SafeRollback } from "../../model/updates/safe-rollback.js";
import { newObjectId, type RandomBytes } from "../../store/object-id.js";
import { type StoreReader, taskSlotKey } from "../../store/tables.js";
import type { Transaction } from "../../store/transaction.js";
import { serviceName } from "../calls/names.js";
import { obeysBudget, orchestrationOf, whyBudgetWaits } from "../task-rules/budget.js";
import { restrictedRollback } from "../task-rules/kept-restrictions.js";
import { containerHolder, isGivenUp, isProjectReplica } from "../task-rules/own-container.js";
import { addedPorts, findPortConflict, lacksIngressNetwork } from "../task-rules/port-needs.js";
import { withCredentialsOf } from "../task-rules/registry-credentials.js";
import { hasEnded, stateOf } from "../task-rules/task-life.js";
import { missingObjects } from "../task-rules/task-references.js";
import type { Action, ActionGroup } from "./action.js";
import { defaultLogDriver, inVersionOf, newTask } from "./new-task.js";
import type { TaskHooks } from "./task-hooks.js";

export class ActionApplier {
  readonly #clock: Clock;
  readonly #random: RandomBytes;
  readonly #features: TaskHooks;

  constructor(clock: Clock, random: RandomBytes, features: TaskHooks) {
    this.#features = features;
    this.#clock = clock;
    this.#random = random;
  }

  /** @returns false when nothing was done, because the step has to wait for the service's budget */
  perform(tx: Transaction, serviceId: string, step: ActionGroup): boolean {
    if (exceedsBudget(tx, serviceId, step, this.#clock.now())) return false;
    for (const action of step) this.#act(tx, serviceId, action);
    return true;
  }

  #act(tx: Transaction, serviceId: string, action: Action): void {
    switch (action.kind) {
      case "create": {
        const stored = tx.get("service", serviceId);
        const service = stored && this.#features.taskSource(tx, stored, action);
        // The service may have passed to a feature since the step was decided.
        if (!service || this.#features.ownsTasks(tx, serviceId)) return;
        const made = newTask(
          action.like ? inVersionOf(service, action.like) : service,
          { ...action, id: newObjectId(this.#random), logDriver: defaultLogDriver(tx) },
          this.#clock.now(),
        );
        const task = markOutdatedFiles(made, stored);
        tx.create(
          "task",
          service.updateStatus && followsGoodRun(tx, task, this.#clock.now()) ? withRanWell(task) : task,
        );
        return;
      }
      case "desire":
        desire(tx, action);
        return;
      case "remove":
        removeFromSlot(tx, action.taskId);
        return;
      case "delete":
        if (tx.get("task", action.taskId)) tx.remove("task", action.taskId);
        return;
      case "label":
        setTaskLabel(tx, action);
        return;
      case "explain":
        explain(tx, action.taskId, action.step);
        return;
      case "update-status":
        if (isUnchanged(tx, action.of))
          tx.update("service", { ...tx.get("service", serviceId)!, updateStatus: action.status });
        return;
      case "roll-back":
        if (isUnchanged(tx, action.of)) rollBack(tx, serviceId, action.status, this.#features);
    }
  }
}

/** Whether a task of the same slot and version has run well. That one may be deleted from the history soon. */
function followsGoodRun(read: StoreReader, task: Task, nowMs: number): boolean {
  const earlier = read.find("task", "slot", taskSlotKey(task));
  return earlier.some((one) => one.specVersion?.index === task.specVersion?.index && hasRunWell(one, nowMs));
}

/** Whether a step would take a member away that the others cannot spare. Removals never wait. */
function exceedsBudget(read: StoreReader, serviceId: string, step: ActionGroup, nowMs: number): boolean {
  const service = read.get("service", serviceId);
  if (!obeysBudget(read, service)) return false;
  const stopped = step.flatMap((action) =>
    (action.kind === "desire" && action.desiredState === TaskState.SHUTDOWN) ||
    (action.kind === "label" && action.name === PRE_STOP_FOR_LABEL && action.value !== undefined)
      ? (read.get("task", action.taskId) ?? [])
      : [],
  );
  return whyBudgetWaits(read, stopped, nowMs, [orchestrationOf(service)]) !== undefined;
}

function desire(tx: Transaction, action: Action & { readonly kind: "desire" }): void {
  const { taskId, desiredState, step } = action;
  const task = tx.get("task", taskId);
  if (!task || task.desiredState >= desiredState) return;
  const isStopped = desiredState === TaskState.SHUTDOWN && isProjectReplica(task);
  const labels =
    isStopped && isGivenUp(task, tx.find("task", "slot", taskSlotKey(task)))
      ? { ...action.labels, [GIVEN_UP_LABEL]: "true" }
      : action.labels;
  const { annotations, status } = task;
  tx.update("task", {
    ...task,
    desiredState,
    ...(labels && annotations ? { annotations: { ...annotations, labels: { ...annotations.labels, ...labels } } } : {}),
    ...(step && status ? { status: withStep(status, step) } : {}),
  });
}

/** A replica that `tsctl stop` finds between two tasks keeps its container too. */
function removeFromSlot(tx: Transaction, taskId: string): void {
  const task = tx.get("task", taskId);
  const isStopped = task && isStoppedByUser(tx.get("service", task.serviceId)?.spec);
  if (isStopped && containerHolder(tx.find("task", "slot", taskSlotKey(task)))?.id === taskId)
    tx.update("task", { ...task, desiredState: TaskState.REMOVE });
  else removeTask(tx, taskId);
}

/** Removes a task. One that does not run, and that no node will ever report on, is deleted at once and need not wait for the reaper. */
export function removeTask(tx: Transaction, taskId: string): void {
  const task = tx.get("task", taskId);
  if (!task) return;
  if (hasEnded(task) || stateOf(task) < TaskState.ASSIGNED) tx.remove("task", taskId);
  else if (task.desiredState < TaskState.REMOVE) tx.update("task", { ...task, desiredState: TaskState.REMOVE });
}

export function setTaskLabel(
  tx: Transaction,
  { taskId, name, value }: Omit<Action & { readonly kind: "label" }, "kind">,
): void {
  const task = tx.get("task", taskId);
  if (!task?.annotations) return;
  const { [name]: _before, ...others } = task.annotations.labels;
  const labels = value === undefined ? others : { ...others, [name]: value };
  tx.update("task", { ...task, annotations: { ...task.annotations, labels } });
}

function explain(tx: Transaction, taskId: string, step: TaskStep): void {
  const task = tx.get("task", taskId);
  // The task no longer waits in READY, so there is nothing to explain.
  if (!task?.status || task.desiredState !== TaskState.READY || stateOf(task) !== TaskState.READY) return;
  const status = withStep(task.status, step);
  if (status.message !== task.status.message) tx.update("task", { ...task, status });
}

/**
 * Whether the service still has the specification and update status that the action was based on.
 * Store objects are shared, so unchanged parts are identical and are compared by reference.
 */
function isUnchanged(tx: Transaction, seen: Service): boolean {
  const service = tx.get("service", seen.id);
  return service !== undefined && service.spec === seen.spec && service.updateStatus === seen.updateStatus;
}

/** Says why no task of the previous version can or may start. */
function rollbackObstacle(read: StoreReader, service: Service, previous: ServiceSpec): string | undefined {
  const tasks = read.find("task", "service", service.id);
  const earlier = tasks.filter(({ specVersion }) => specVersion?.index !== service.specVersion?.index);
  if (hasRunToEnd(previous, earlier)) return COMPLETED_TASK;
  if (mayRunSchemaMigration(tasks)) return NO_PASSING_TASK;
  if (mayBeLocked(tasks)) return LOCKED_TASK;
  const [missing] = missingObjects(read, previous);
  if (missing) return `${missing} was removed`;
  const ports = addedPorts(previous.endpoint?.ports ?? [], service);
  if (lacksIngressNetwork(read, ports)) return "ports need an ingress network";
  const conflict = findPortConflict(read, service.id, ports);
  return conflict && `port ${conflict.port.publishedPort} is now published by service ${serviceName(conflict.service)}`;
}

function planRollback(read: StoreReader, service: Service, previous: ServiceSpec, features: TaskHooks): SafeRollback {
  const volume = features.removedVolume(read, service);
  const obstacle = volume ? `volume ${volume} was removed` : rollbackObstacle(read, service, previous);
  if (obstacle) return { spec: undefined, notes: { obstacle: { kind: "cannot-run", text: obstacle } } };
  return restrictedRollback(read, service.spec, previous);
}

function rollBack(tx: Transaction, serviceId: string, updateStatus: UpdateStatus, features: TaskHooks): void {
  const service = tx.get("service", serviceId);
  if (!service?.previousSpec) return;
  const previous = { ...service, spec: service.previousSpec, specVersion: service.previousSpecVersion };
  const { spec, notes }: SafeRollback = features.isHeldBack(tx, previous)
    ? { spec: undefined, notes: { obstacle: { kind: "never-started" } } }
    : planRollback(tx, service, service.previousSpec, features);
  const { cause = { kind: "other", quote: updateStatus.message } } = readUpdate(updateStatus);
  if (!spec) {
    const report = { kind: "paused", cause, obstacle: notes.obstacle } as const;
    const paused = withUpdate({ ...service.updateStatus!, state: UpdateState.PAUSED }, report);
    tx.update("service", { ...service, updateStatus: paused });
    return;
  }
  features.beforeRollback(tx, { ...service, previousSpec: spec });
  tx.update("service", {
    ...service,
    spec: withCredentialsOf(spec, service.spec),
    // Also with labels that are kept, since pre-start steps know by this number that they have passed.
    specVersion: service.previousSpecVersion,
    previousSpec: undefined,
    previousSpecVersion: undefined,
    updateStatus: withUpdate(updateStatus, { kind: "rolled-back", cause, kept: notes.kept, lost: notes.lost }),
  });
}
