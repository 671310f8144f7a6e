/**
 * Plans the steps of handovers, in which a new service takes the ports or volumes of an old one that leaves the stack.
 * The API calls them successor and predecessor. The module is pure.
 */
import type { Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../api/generated/docker/swarmkit/v1/types.js";
import type { PlannedHandover, StackChange } from "../api/generated/tswarm/v1/deployments.js";
import { isStopped } from "../model/stacks/handover-stop.js";
import { isSameEndpoint } from "../model/task-meaning.js";
import { isWanted, stateOf } from "../model/task-states.js";
import { mayRun, StopWait } from "../operations/convergence/stop-wait.js";
import type { ServiceView } from "../operations/convergence/view.js";
import { ClientError } from "../operations/failure.js";
import { serviceName } from "../operations/objects.js";
import { checkUnchanged } from "./changed-services.js";
import { progressOf } from "./progress/service-progress.js";
import type { StackView } from "./progress/stack-view.js";
import type { RolloutPlan, RolloutRound, RolloutStep } from "./steps.js";

export class Handovers {
  readonly #plan: RolloutPlan;
  readonly #open: Set<PlannedHandover>;
  readonly #prepared = new Set<string>();
  readonly #stops = new StopWait();

  constructor(plan: RolloutPlan) {
    this.#plan = plan;
    this.#open = new Set(plan.handovers);
  }

  prepared(name: string): void {
    this.#prepared.add(name);
  }

  /**
   * Every new service gets its node and image at the start, so that one which cannot run fails the rollout before
   * anything has changed, and again just before its old service stops.
   * @param isNextOrApplied tells whether a service is written next, is written already, or needs no write
   * @returns undefined when no handover delays those services
   * @throws ClientError
   */
  next(
    view: StackView,
    isNextOrApplied: (name: string) => boolean,
    changes: readonly StackChange[],
    nowMs: number,
  ): RolloutRound | undefined {
    const preparations = new Map<string, RolloutStep>();
    const stops: RolloutStep[] = [];
    let ending: string | undefined;
    for (const handover of this.#open) {
      const oldService = handover.predecessor!;
      const name = serviceName(oldService);
      const newNames = handover.successors.map((one) => one.name);
      const present = view.services.get(oldService.id);
      const isDue = newNames.some(isNextOrApplied);
      if (present && !isStopped(present.service.spec)) {
        if (changes.some(({ id }) => id === oldService.id))
          throw new ClientError(
            `this deployment cannot continue; service ${name} was stopped so that a new service could replace it, but another client has started ${name} again; make sure that nobody else is changing the stack, then deploy again`,
          );
        // An old service that does not run needs no protection, and a failed preparation would block its repair.
        const runs = present.tasks.some((task) => isWanted(task) && stateOf(task) === TaskState.RUNNING);
        for (const service of this.#plan.services.filter((one) => runs && newNames.includes(one.name))) {
          if ((isDue || !this.#prepared.has(service.name)) && !preparations.has(service.name))
            preparations.set(service.name, { kind: "prepare", service, oldService: name });
        }
        if (!isDue || !needsStop(present)) continue;
        checkUnchanged(oldService, present.service);
        stops.push({ kind: "stop", present: present.service });
      } else if (isDue) {
        const hasTasksLeft = view.leftOver.some(({ serviceId }) => serviceId === oldService.id);
        if (present ? this.#isEnding(present, nowMs) : hasTasksLeft) ending ??= name;
        else this.#open.delete(handover);
      }
    }
    const steps = [...preparations.values(), ...stops];
    if (steps.length > 0) return { steps };
    if (ending === undefined) return undefined;
    return {
      steps,
      notes: [endingNote(ending)],
      timeoutText: (time) => `the tasks of ${ending} did not end within ${time}`,
    };
  }

  /** Whether the old service still has ports or tasks. @throws ClientError when a task does not stop */
  #isEnding(view: ServiceView, nowMs: number): boolean {
    // The deadline of an update does not apply to tasks that are only removed, so the client's limit must.
    const failure = this.#stops.failure({ ...view, service: { ...view.service, updateStatus: undefined } }, nowMs);
    if (failure !== undefined) throw new ClientError(failure);
    return hasPorts(view) || view.tasks.some((task) => isAwaited(task, view));
  }
}

export function endingNote(oldService: string): string {
  return `waiting for the tasks of ${oldService} to end`;
}

/** In an undo, whether the new service has freed the ports and volumes that the old one needs back. */
export function hasFreedResources(view: ServiceView): boolean {
  const { service, tasks, upToDate } = view;
  if (hasPorts(view) && !isSameEndpoint(service.endpoint?.spec, service.spec?.endpoint)) return false;
  return !tasks.some((task) => isAwaited(task, view) && !(isWanted(task) && upToDate.has(task.id)));
}

/** A completed service, such as a schema migration, is not stopped: an undo would start it, and so run it again. */
function needsStop(view: ServiceView): boolean {
  const { completed = 0, wanted = 0 } = progressOf(view);
  return completed === 0 || completed < wanted || hasPorts(view);
}

function hasPorts({ service }: ServiceView): boolean {
  return (service.endpoint?.ports.length ?? 0) > 0;
}

/** Tasks on a node that is down are not awaited. A new service that needs a volume there waits for it anyway. */
function isAwaited(task: Task, { downNodes }: ServiceView): boolean {
  return mayRun(task) && !downNodes?.has(task.nodeId);
}
