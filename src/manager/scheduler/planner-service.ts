/**
 * Serves the API that predicts what the cluster would do: what an update would replace, where tasks would be placed, and which tasks rebalancing
 * would move.
 */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { UpdateConfig_UpdateOrder as UpdateOrder } from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  PlannerService as Definition,
  type PlanUpdateRequest,
  type PlanUpdateResponse,
  type RebalanceRequest,
  type RebalanceResponse,
} from "../../api/generated/tswarm/v1/planner.js";
import { withKnownImages } from "../../model/images/service-images.js";
import { wantedTasks } from "../../model/service-spec.js";
import { bindsData } from "../../model/volumes/unpinned-data.js";
import { namesVolumes } from "../../model/volumes/volume-use.js";
import { partialService } from "../../rpc/partial-service.js";
import { unary } from "../../rpc/server-call.js";
import { invalidArgument, unavailable, unimplemented } from "../../rpc/status-error.js";
import type { Cause } from "../../store/cause.js";
import { Overlay } from "../../store/overlay.js";
import type { StoreReader } from "../../store/tables.js";
import { existing } from "../calls/refusals.js";
import type { Dependencies } from "../dependencies.js";
import { recordEvent } from "../events/record-event.js";
import { serviceRebalance } from "../events/service-events.js";
import { DirtyCheck } from "../orchestrator/dirty.js";
import { isJob } from "../orchestrator/new-task.js";
import type { TaskHooks } from "../orchestrator/task-hooks.js";
import { withKnownCredentials } from "../task-rules/registry-credentials.js";
import { hasEnded, isWanted } from "../task-rules/task-life.js";
import { refused } from "./placement.js";
import {
  MAX_PLANNED_TASKS,
  type PlacementOptions,
  placementView,
  plannedNetworks,
  planPlacement,
} from "./plan-placement.js";
import type { Rebalancer } from "./rebalancer.js";
import type { Scheduler } from "./scheduler.js";
import type { PlacementView, VolumeBinding } from "./volume-binding.js";

/** The scheduler and the rebalancer of the current term. */
export interface Planning {
  readonly scheduler: Scheduler;
  readonly rebalancer: Rebalancer;
}

export interface PlannerOptions extends Dependencies<"store" | "clock" | "causeOf" | "log"> {
  readonly features: TaskHooks;
  /** Returns the scheduler and the rebalancer; undefined until they have started. */
  readonly planning: () => Planning | undefined;
  /** Predicts how many of a service's tasks get no address, and why. */
  readonly addressShortage?: (
    read: StoreReader,
    service: Service,
  ) => { readonly tasks: number; readonly reason: string } | undefined;
}

export class Planner {
  readonly #options: PlannerOptions;

  constructor(options: PlannerOptions) {
    this.#options = options;
  }

  /** The implementation of tswarm.v1.Planner. */
  service() {
    const { log } = this.#options;
    const planUpdate = unary((request: PlanUpdateRequest) => this.planUpdate(request), log);
    const rebalance = unary(
      (request: RebalanceRequest, call) => this.rebalance(request, this.#options.causeOf?.(call)),
      log,
    );
    return partialService(Definition, { planUpdate, rebalance }, log);
  }

  /**
   * Predicts what an update of a service would do.
   * @throws StatusError
   */
  planUpdate({ serviceId, spec: asked }: PlanUpdateRequest): PlanUpdateResponse {
    const { store, features } = this.#options;
    const service = this.#service(serviceId);
    const spec = asked && withKnownImages(withKnownCredentials(asked, service.spec), service.spec);
    if (!spec?.task) throw invalidArgument("invalid argument: service spec is missing");
    if (spec.mode?.$case !== service.spec?.mode?.$case) throw unimplemented("service mode change is not allowed");
    const tasks = store.view((read) => read.find("task", "service", serviceId).filter(isAlive));
    const outdated = this.#outdated(service, spec, tasks);
    const good = tasks.length - outdated.length;
    const wanted = wantedTasks(spec);
    const removed = wanted === undefined ? 0 : Math.max(0, tasks.length - wanted);
    // Outdated tasks are removed first.
    const replaced = Math.max(0, outdated.length - removed);
    const count = wanted === undefined ? 0 : Math.max(0, wanted - good);
    if (count > MAX_PLANNED_TASKS) {
      throw invalidArgument(`a plan can cover at most ${MAX_PLANNED_TASKS} new tasks, not ${count}`);
    }
    const without = outdated.map(({ id }) => id);
    const { order, parallelism = 1 } = spec.update ?? {};
    const view = this.#view();
    const planned = { ...service, spec };
    const shortage = store.view((read) => this.#options.addressShortage?.(read, planned));
    const unaddressed = shortage?.tasks ?? 0;
    const plan = store.view((read) => {
      const overlaps = order === UpdateOrder.START_FIRST && !isJob(service) && !features.isExclusive(read, planned, 1);
      const gone = new Set(without);
      const keptSlots = new Set(tasks.filter(({ id }) => !gone.has(id)).map(({ slot }) => slot));
      return planPlacement(view, spec, Math.max(0, count - unaddressed), {
        serviceId,
        without,
        networks: plannedNetworks(read, spec),
        startFirst: overlaps ? parallelism : undefined,
        placeBound:
          namesVolumes(spec.task, spec.annotations) || bindsData(spec.task)
            ? features.binding && boundPlacement(planned, keptSlots, view, read, features.binding)
            : undefined,
      });
    });
    const { nodes, unplaced, reason = "" } = plan;
    const staying = new Set(tasks.filter(({ id }) => !without.includes(id)).map(({ nodeId }) => nodeId));
    // In a global service, a node that keeps its task gets no new one.
    const getting =
      wanted === undefined ? nodes.filter(({ nodeId }) => !staying.has(nodeId)).slice(unaddressed) : nodes;
    return {
      replaced,
      kept: tasks.length - replaced - removed,
      removed,
      nodes: getting.map((node) => ({ nodeId: node.nodeId, tasks: node.tasks })),
      unplaced: unplaced + unaddressed,
      reason: [shortage?.reason, reason].filter(Boolean).join("; "),
    };
  }

  /**
   * Rebalances a service, or only plans its moves. The moves are made a few at a time, like the service's updates, and the response does not
   * wait for them.
   * @throws StatusError
   */
  async rebalance({ serviceId, dryRun }: RebalanceRequest, cause?: Cause): Promise<RebalanceResponse> {
    const { store, log } = this.#options;
    const service = this.#service(serviceId);
    const rebalancer = this.#options.planning()?.rebalancer;
    if (!rebalancer) throw unavailable("this manager has just become the leader: try again");
    const { moves, reason = "" } = await rebalancer.plan(serviceId);
    if (!dryRun && moves.length > 0) {
      await Promise.all([
        recordEvent(store, () => serviceRebalance(service, moves.length), log, cause),
        rebalancer.start(serviceId),
      ]);
    }
    return {
      moves: moves.map(({ taskId, slot, from, to }) => ({ taskId, slot, fromNodeId: from, toNodeId: to })),
      reason,
    };
  }

  #service(serviceId: string): Service {
    return this.#options.store.view((read) => existing(read, "service", serviceId));
  }

  /** The scheduler's own view if it is up to date; otherwise a new one, which takes longer. */
  #view(): PlacementView {
    const { store, clock, planning, features } = this.#options;
    const scheduler = planning()?.scheduler;
    if (scheduler?.isUpToDate) return { state: scheduler.state, strategy: scheduler.strategy, features };
    return store.view((read) => placementView(read, clock.now(), features));
  }

  /** The tasks that the new specification replaces. A job runs anew, so none of its tasks stays. */
  #outdated(service: Service, spec: ServiceSpec, tasks: readonly Task[]): readonly Task[] {
    if (isJob(service)) return tasks;
    const changed = { ...service, spec, specVersion: undefined };
    return this.#options.store.view((read) => {
      const check = new DirtyCheck(changed, this.#options.features.replacesForRoutes(read, changed));
      return tasks.filter((task) => check.isDirty(task, read.get("node", task.nodeId)));
    });
  }
}

/** Places the planned tasks that name volumes, which take the lowest slots that keep no task. */
export function boundPlacement(
  service: Service,
  keptSlots: ReadonlySet<number>,
  view: PlacementView,
  store: StoreReader,
  binding: VolumeBinding,
): PlacementOptions["placeBound"] {
  const read = new Overlay(store);
  read.put("service", service);
  const place = binding.placer(read, view, false);
  let slot = 0;
  return (sample) => {
    do slot++;
    while (keptSlots.has(slot));
    const task = { ...sample, slot };
    const outcome = place(task);
    if (outcome.kind === "anywhere") return undefined;
    if (outcome.kind === "placed") return outcome.decision;
    const text = "the node that has the task's volume has no capacity until another task there stops";
    return refused(task.id, outcome.refusal ?? { kind: "other", text });
  };
}

function isAlive(task: Task): boolean {
  return isWanted(task) && !hasEnded(task);
}
