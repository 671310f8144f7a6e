/**
 * Copies a service's lists into its stored tasks, and evicts those that are not held to them. Nodes do not wait for the
 * copies. The scheduler reads them, and they are what is left of a list when its service has been removed.
 */

import type { Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { allowLabelOf, storedLists, withLabelValues } from "../../../../model/network/allow-list-labels.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { Store } from "../../../../store/store.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Selector } from "../../../../store/watch-hub.js";
import type { Reconciler } from "../../../loop/control-loop.js";
import { evict } from "../../../task-rules/eviction.js";
import { hasEnded, isOnNode, isWanted } from "../../../task-rules/task-life.js";
import { enforcesSame, whyUnenforced } from "./assignments.js";
import { changedService, followers, wantedLists } from "./sources.js";

export class ListKeeper implements Reconciler {
  readonly name = "allow-lists";
  readonly selectors: readonly Selector[] = [{ kind: "service" }, { kind: "task" }, { kind: "node" }];
  readonly #store: Store;
  /** The ids of the tasks to correct. */
  readonly #due = new Set<string>();

  constructor(store: Store) {
    this.#store = store;
  }

  begin(read: StoreReader): void {
    this.#note(read.all("task"), read);
  }

  noticed(events: readonly StoreEvent[]): boolean {
    this.#store.view((read) => {
      for (const event of events) this.#note(concerned(event, read), read);
    });
    return this.#due.size > 0;
  }

  async reconcile(): Promise<undefined> {
    const ids = [...this.#due];
    this.#due.clear();
    try {
      await this.#store.batch(ids, (tx, id) => {
        const stored = tx.get("task", id);
        if (!stored || hasEnded(stored)) return;
        const task = withPresentLists(stored, tx);
        const reason = evictionOf(task, tx);
        if (reason !== undefined) evict(tx, task, reason);
        else if (task !== stored) tx.update("task", task);
      });
    } catch (error) {
      for (const id of ids) this.#due.add(id);
      throw error;
    }
  }

  #note(tasks: readonly Task[], read: StoreReader): void {
    for (const task of tasks) {
      if (hasEnded(task)) continue;
      if (withPresentLists(task, read) !== task || evictionOf(task, read) !== undefined) this.#due.add(task.id);
    }
  }
}

function concerned(event: StoreEvent, read: StoreReader): readonly Task[] {
  if (event.kind === "node") {
    return enforcesSame(event.object, event.previous) ? [] : read.find("task", "node", event.object.id);
  }
  if (event.kind === "task") {
    // A new task may be made from an earlier version of its service.
    return !event.previous || allowLabelOf(event.object.serviceAnnotations) ? [event.object] : [];
  }
  const service = changedService(event, read);
  return service ? followers(service, read) : [];
}

function withPresentLists(task: Task, read: StoreReader): Task {
  const lists = wantedLists(task, read);
  if (!lists || !task.serviceAnnotations) return task;
  const serviceAnnotations = withLabelValues(task.serviceAnnotations, storedLists(lists));
  return serviceAnnotations === task.serviceAnnotations ? task : { ...task, serviceAnnotations };
}

function evictionOf(task: Task, read: StoreReader): string | undefined {
  return isOnNode(task) && isWanted(task) ? whyUnenforced(task, read) : undefined;
}
