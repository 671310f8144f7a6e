/** Replaces the sidecars that have stopped with their owners, moves an owner whose sidecar needs another node, and keeps the slots of both alike. */
import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { ownerName } from "../../../../model/sidecars.js";
import { writeObjection } from "../../../../model/status/refusal.js";
import { taskRefusal } from "../../../../model/status/task-report.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import type { Selector } from "../../../../store/watch-hub.js";
import type { FeatureContext } from "../../../feature.js";
import type { Reconciler } from "../../../loop/control-loop.js";
import { removeTask } from "../../../orchestrator/action-applier.js";
import { placementView } from "../../../scheduler/plan-placement.js";
import { whyBudgetWaits } from "../../../task-rules/budget.js";
import { evict } from "../../../task-rules/eviction.js";
import { findOwner, replicasOf } from "../../../task-rules/shared-sandboxes.js";
import { isSchedulable, isWanted, stateOf } from "../../../task-rules/task-life.js";
import { chooseOwnerTask, dismissalReason } from "./owners.js";
import { groupRefusals } from "./placement.js";

/** How often a sidecar that does not fit looks for a better node. Any task's end may make room, and the search reads the whole cluster. */
const SEARCH_MS = 10_000;

export class SidecarReconciler implements Reconciler {
  readonly name = "sidecars";
  readonly selectors: readonly Selector[] = [{ kind: "service" }, { kind: "task" }];
  readonly #context: Pick<FeatureContext, "store" | "random" | "features">;
  /** The ids of the sidecar services. */
  readonly #sidecars = new Set<string>();

  constructor(context: Pick<FeatureContext, "store" | "random" | "features">) {
    this.#context = context;
  }

  begin(read: StoreReader): void {
    for (const { id, spec } of read.all("service")) if (ownerName(spec?.task) !== undefined) this.#sidecars.add(id);
  }

  noticed(events: readonly StoreEvent[]): boolean {
    let isDue = false;
    for (const { kind, object } of events) {
      if (kind === "service" && ownerName(object.spec?.task) !== undefined) this.#sidecars.add(object.id);
      isDue ||= kind === "service" || (kind === "task" && (isDismissed(object) || isMisfit(object)));
    }
    return isDue && this.#sidecars.size > 0;
  }

  async reconcile(): Promise<number | undefined> {
    const { store } = this.#context;
    let hasMisfits = false;
    await store.batch([...this.#sidecars], (tx, id) => {
      const service = tx.get("service", id);
      const name = ownerName(service?.spec?.task);
      if (!service || name === undefined) {
        this.#sidecars.delete(id);
        return;
      }
      for (const one of [service, findOwner(tx, name, service.spec?.annotations)]) if (one) closeGaps(tx, one);
      const tasks = tx.find("task", "service", id);
      for (const task of tasks.filter(isDismissed)) this.#replace(tx, task, dismissalReason(task));
      for (const task of tasks.filter(isMisfit)) this.#moveOwner(tx, task);
      hasMisfits ||= tasks.some(isMisfit);
    });
    return hasMisfits ? store.clock.now() + SEARCH_MS : undefined;
  }

  #moveOwner(tx: Transaction, sidecar: Task): void {
    const { store, features } = this.#context;
    const owner = chooseOwnerTask(tx, sidecar);
    if (!("id" in owner) || owner.slot === 0 || whyBudgetWaits(tx, [owner], store.clock.now()) !== undefined) return;
    const refusals = groupRefusals(tx, placementView(tx, store.clock.now(), features), owner);
    const refusal = refusals.get(owner.nodeId);
    if (refusal === undefined || ![...refusals.values()].includes(undefined)) return;
    this.#replace(tx, owner, `moved to a node where its sidecars can run too (${writeObjection(refusal)})`);
  }

  /** Gives the slot another task, whatever its restart policy says. */
  #replace(tx: Transaction, task: Task, reason: string): void {
    const { store, random, features } = this.#context;
    // The orchestrator replaces every task of a global service that was stopped.
    if (task.slot === 0) evict(tx, task, reason);
    else features.replaceTask(tx, task.id, reason, random, store.clock.now());
  }
}

/** Whether the node has stopped a sidecar's task of its own accord, which it does when the owner's task ends. */
function isDismissed(task: Task): boolean {
  return stateOf(task) === TaskState.SHUTDOWN && isWanted(task) && ownerName(task.spec) !== undefined;
}

function isMisfit(task: Task): boolean {
  return isSchedulable(task) && taskRefusal(task.status).kind === "misfit";
}

/** Removes the slots above the number of replicas, which an earlier scaling may have left. The orchestrator then fills the lowest ones. */
function closeGaps(tx: Transaction, service: Service): void {
  const replicas = replicasOf(service) ?? 0;
  for (const { id, slot } of tx.find("task", "service", service.id)) if (slot > replicas) removeTask(tx, id);
}
