/**
 * Keeps tasks acceptable to Docker's managers. Our leader replaces a task only when its meaning has changed, and theirs whenever it is written in
 * another way than the service. So while one of them could take over, a task that is up to date gets the form of its service.
 */

import { isDeepStrictEqual } from "node:util";
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isDockerManager } from "../../model/nodes/node-role.js";
import type { StoreEvent } from "../../store/change.js";
import type { Store } from "../../store/store.js";
import type { StoreReader } from "../../store/tables.js";
import type { Selector } from "../../store/watch-hub.js";
import type { Reconciler } from "../loop/control-loop.js";
import { DirtyCheck } from "../orchestrator/dirty.js";
import { isJob, specOf } from "../orchestrator/new-task.js";
import type { TaskHooks } from "../orchestrator/task-hooks.js";
import { dockerManagers } from "./docker-managers.js";

export class DockerForms implements Reconciler {
  readonly name = "forms for Docker";
  readonly selectors: readonly Selector[] = [{ kind: "node" }, { kind: "service" }];
  readonly #store: Store;
  readonly #features: TaskHooks;
  readonly #managerIds = new Set<string>();
  readonly #due = new Set<string>();

  constructor(store: Store, features: TaskHooks) {
    this.#features = features;
    this.#store = store;
  }

  begin(read: StoreReader): void {
    for (const { id } of dockerManagers(read)) this.#addManager(id, read);
  }

  noticed(events: readonly StoreEvent[]): boolean {
    for (const { kind, action, object } of events) {
      if (kind === "service" && this.#managerIds.size > 0) this.#due.add(object.id);
      if (kind !== "node") continue;
      if (action === "remove" || !isDockerManager(object)) this.#managerIds.delete(object.id);
      else this.#store.view((read) => this.#addManager(object.id, read));
    }
    return this.#due.size > 0;
  }

  async reconcile(): Promise<undefined> {
    for (const id of this.#due) {
      this.#due.delete(id);
      try {
        await this.#rewrite(id);
      } catch (error) {
        this.#due.add(id);
        throw error;
      }
    }
    return undefined;
  }

  /** Resolves when all tasks are stored in Docker's form. The reconciler may not have begun yet, or be anywhere in its work. */
  async rewriteAll(): Promise<void> {
    const ids = this.#store.view((read) => read.all("service")).map(({ id }) => id);
    for (const id of ids) if (!(await this.#rewrite(id))) ids.push(id);
  }

  #addManager(nodeId: string, read: StoreReader): void {
    if (this.#managerIds.size === 0) for (const { id } of read.all("service")) this.#due.add(id);
    this.#managerIds.add(nodeId);
  }

  /** @returns false when the service has changed meanwhile */
  async #rewrite(serviceId: string): Promise<boolean> {
    const service = this.#store.view((read) => read.get("service", serviceId));
    if (!service || isJob(service)) return true;
    const check = this.#store.view((read) => new DirtyCheck(service, this.#features.replacesForRoutes(read, service)));
    const isCurrent = (read: StoreReader) => read.get("service", serviceId)?.spec === service.spec;
    const tasks = this.#store.view((read) => read.find("task", "service", serviceId));
    await this.#store.batch(
      tasks.filter((task) => inFormOf(service, task) !== task),
      (tx, { id }) => {
        const task = tx.get("task", id);
        if (!task || !isCurrent(tx)) return;
        const rewritten = inFormOf(service, task);
        if (rewritten !== task && !check.isDirty(task, tx.get("node", task.nodeId))) tx.update("task", rewritten);
      },
    );
    return this.#store.view(isCurrent);
  }
}

/** Returns a task as it would be written now; the same object where Docker sees no difference. Docker allows for another placement itself. */
function inFormOf(service: Service, task: Task): Task {
  if (task.desiredState >= TaskState.REMOVE || task.specVersion?.index === service.specVersion?.index) return task;
  const spec = { ...specOf(service), placement: task.spec?.placement };
  const endpoint = task.endpoint && { ...task.endpoint, spec: service.spec?.endpoint };
  const isSame = isDeepStrictEqual(spec, task.spec) && isDeepStrictEqual(endpoint, task.endpoint);
  return isSame ? task : { ...task, spec, endpoint };
}
