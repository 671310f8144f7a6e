/**
 * Settles the addresses that two tasks of a slot share: the task that loses one is stopped, and leaves its networks.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { sharesAddress, withoutNetworks } from "../../model/network/slot-addresses.js";
import type { StoreEvent } from "../../store/change.js";
import type { Store } from "../../store/store.js";
import { type StoreReader, taskSlotKey } from "../../store/tables.js";
import type { Selector } from "../../store/watch-hub.js";
import type { Reconciler } from "../loop/control-loop.js";
import { isOver } from "../task-rules/task-life.js";
import { contestants, liveTasks, losers } from "./slot-sharing.js";

export class AddressHandover implements Reconciler {
  readonly name = "address handover";
  readonly selectors: readonly Selector[] = [{ kind: "task" }, { kind: "node" }];
  readonly #store: Store;
  /** The keys of the slots in which two tasks may have the same address. */
  readonly #slots = new Set<string>();

  constructor(store: Store) {
    this.#store = store;
  }

  begin(read: StoreReader): void {
    for (const task of read.all("task")) this.#follow(task);
  }

  noticed(events: readonly StoreEvent[]): boolean {
    for (const event of events) if (event.kind === "task") this.#follow(event.object);
    if (this.#slots.size === 0) return false;
    return events.some((event) => event.kind !== "task" || this.#slots.has(taskSlotKey(event.object)));
  }

  async reconcile(): Promise<undefined> {
    const due = this.#store.view((read) =>
      [...this.#slots].filter((slot) => {
        const tasks = contestants(liveTasks(read, slot));
        if (tasks.length === 0) this.#slots.delete(slot);
        return losers(read, tasks).length > 0;
      }),
    );
    if (due.length === 0) return undefined;
    await this.#store.batch(due, (tx, slot) => {
      for (const task of losers(tx, contestants(liveTasks(tx, slot)))) {
        const desiredState = Math.max(task.desiredState, TaskState.SHUTDOWN);
        tx.update("task", { ...withoutNetworks(task), desiredState });
      }
    });
    return undefined;
  }

  #follow(task: Task): void {
    if (sharesAddress(task) && !isOver(task)) this.#slots.add(taskSlotKey(task));
  }
}
