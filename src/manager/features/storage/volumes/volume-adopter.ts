/** Watches the nodes' reports of anonymous volumes, and makes those that a replica keeps its own. */
import type { Node, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { ANONYMOUS_DATA_LABEL } from "../../../../model/labels/node-labels.js";
import { keepsVolumes } from "../../../../model/volumes/replica-volumes.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { Store } from "../../../../store/store.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Selector } from "../../../../store/watch-hub.js";
import { mayBeginDefault } from "../../../derived-defaults.js";
import type { Reconciler } from "../../../loop/control-loop.js";
import { stateOf } from "../../../task-rules/task-life.js";
import { adoptOwnVolumes, forgetRemovedVolumes, OWN_VOLUMES } from "./own-volumes.js";
import { PINS } from "./records.js";

export class VolumeAdopter implements Reconciler {
  readonly name = "volumes of replicas";
  /** The cluster's level is in the cluster or in a record. */
  readonly selectors: readonly Selector[] = [
    { kind: "task" },
    { kind: "service" },
    { kind: "node" },
    { kind: "cluster" },
    { kind: "resource" },
  ];
  readonly #store: Store;
  readonly #taskIds = new Set<string>();
  #mayBegin = false;
  #hasRemovedPins = true;

  constructor(store: Store) {
    this.#store = store;
  }

  begin(read: StoreReader): void {
    this.#noticeLevel(read);
  }

  noticed(events: readonly StoreEvent[]): boolean {
    this.#store.view((read) => {
      for (const event of events) {
        if (event.kind === "task") {
          if (!event.previous || stateOf(event.previous) !== TaskState.RUNNING) this.#add([event.object]);
        } else if (event.kind === "service") {
          if (event.object.spec !== event.previous?.spec) this.#add(read.find("task", "service", event.object.id));
        } else if (event.kind === "node" && reportOf(event.object) !== reportOf(event.previous)) {
          this.#add(read.find("task", "node", event.object.id));
        } else if (event.kind === "resource" && event.action === "remove") {
          this.#hasRemovedPins ||= event.object.kind === PINS.kind;
        }
      }
      if (events.some(({ kind }) => kind !== "task" && kind !== "service")) this.#noticeLevel(read);
    });
    return this.#taskIds.size > 0 || this.#hasRemovedPins;
  }

  async reconcile(): Promise<undefined> {
    const store = this.#store;
    const taskIds = [...this.#taskIds];
    const records = this.#hasRemovedPins ? store.view((read) => OWN_VOLUMES.all(read)) : [];
    this.#taskIds.clear();
    this.#hasRemovedPins = false;
    try {
      await store.batch(taskIds, adoptOwnVolumes);
      await store.batch(records, (tx, { service }) => forgetRemovedVolumes(tx, service));
    } catch (error) {
      for (const id of taskIds) this.#taskIds.add(id);
      this.#hasRemovedPins = true;
      throw error;
    }
  }

  #noticeLevel(read: StoreReader): void {
    const mayBegin = mayBeginDefault(read);
    if (mayBegin && !this.#mayBegin) this.#add(read.all("task"));
    this.#mayBegin = mayBegin;
  }

  #add(tasks: readonly Task[]): void {
    for (const task of tasks) if (stateOf(task) === TaskState.RUNNING && keepsVolumes(task)) this.#taskIds.add(task.id);
  }
}

function reportOf(node: Node | undefined): string | undefined {
  return node?.description?.engine?.labels[ANONYMOUS_DATA_LABEL];
}
