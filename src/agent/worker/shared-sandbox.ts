/**
 * Ties the tasks of sidecars to the task whose sandbox they run in. A sidecar starts only while its owner runs and is healthy, and the owner neither
 * stops nor is reported to have ended before its sidecars have. No manager is needed for that.
 */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { aborted } from "../../async/timeout.js";
import { networkOfNode } from "../../model/network/node-local-networks.js";
import { ownerName, ownerTaskId } from "../../model/sidecars.js";
import { hasEnded } from "../../model/task-states.js";
import type { TaskController, TaskSandbox } from "../runtime/contract.js";

export interface SharingTask {
  controller(): TaskController | undefined;
  /** Returns the task's sandbox once the task has been healthy. */
  sandbox(): TaskSandbox | undefined;
  /** Tells a sidecar that {@link SharedSandbox.isDismissed} has changed. */
  wake(): void;
}

/** One task's part in this, as an owner or as a sidecar. */
export class SharedSandbox {
  readonly isSidecar: boolean;
  readonly #id: string;
  readonly #ownerId: string | undefined;
  readonly #mayLend: boolean;
  readonly #all: Map<string, SharedSandbox>;
  readonly #self: SharingTask;
  /** Aborted when nothing of the task runs any more. */
  readonly #over = new AbortController();
  #phase: "open" | "closing" | "dead" = "open";

  /** @param all those of the node's tasks, by their ids; this one adds itself */
  constructor(task: Task, all: Map<string, SharedSandbox>, self: SharingTask) {
    this.isSidecar = ownerName(task.spec) !== undefined;
    this.#id = task.id;
    this.#ownerId = ownerTaskId(task);
    this.#mayLend = !this.isSidecar && networkOfNode(task) === undefined;
    this.#all = all;
    this.#self = self;
    all.set(task.id, this);
    if (hasEnded(task)) this.ended();
  }

  /** Whether this is a sidecar that has to stop, because its owner is about to or is gone. */
  get isDismissed(): boolean {
    return this.isSidecar && this.#owner?.isOpen !== true;
  }

  /** Whether this is a sidecar whose owner has ended. */
  get isOrphaned(): boolean {
    const owner = this.#owner;
    return this.isSidecar && (!owner || owner.#phase === "dead");
  }

  get isOpen(): boolean {
    return this.#phase === "open" && this.#mayLend;
  }

  get hasSidecars(): boolean {
    return this.#sidecars.length > 0;
  }

  /** Returns the owner's sandbox; undefined while the sidecar must not start in it. */
  async borrow(): Promise<TaskSandbox | undefined> {
    const owner = this.#owner;
    if (!owner) return undefined;
    const sandbox = owner.#self.sandbox();
    const controller = sandbox && owner.#self.controller();
    if (!sandbox || !(await controller?.isRunning()) || !owner.isOpen) return undefined;
    const ownerResolvConf = controller?.resolvConfPath;
    return { ...sandbox, ...(ownerResolvConf && { ownerResolvConf }) };
  }

  /** Must be called when the task begins to stop: if it ends before its sidecars, they lose their grace period. */
  watchEnd(): void {
    if (!this.#self.sandbox() || !this.hasSidecars) return;
    const kill = () => this.killSidecars();
    void this.#self.controller()?.wait().then(kill, ignore);
  }

  /** Stops the task's sidecars, and waits for their end. */
  async stopSidecars(): Promise<void> {
    if (this.#phase === "open") this.#phase = "closing";
    await this.#dismiss();
  }

  /** Kills the sidecars of a task that has ended, and waits for their end. */
  async killSidecars(): Promise<void> {
    const wereStopping = this.#phase === "closing";
    this.#phase = "dead";
    // The others kill themselves when they are woken, so that their end does not count as a failure.
    if (wereStopping) for (const sidecar of this.#sidecars) void sidecar.killIfOrphaned();
    await this.#dismiss();
  }

  /** Kills a sidecar whose owner has ended. If that fails, the ordinary stop that follows reports why. */
  async killIfOrphaned(): Promise<void> {
    if (this.isOrphaned) await this.#self.controller()?.terminate().catch(ignore);
  }

  /** Notes that nothing of the task runs any more. */
  ended(): void {
    this.#phase = "dead";
    this.#over.abort(OVER);
  }

  forget(): void {
    this.#all.delete(this.#id);
  }

  async #dismiss(): Promise<void> {
    const sidecars = this.#sidecars;
    for (const sidecar of sidecars) sidecar.#self.wake();
    await Promise.all(sidecars.map((sidecar) => aborted(sidecar.#over.signal)));
  }

  get #owner(): SharedSandbox | undefined {
    return this.#all.get(this.#ownerId ?? "");
  }

  get #sidecars(): readonly SharedSandbox[] {
    return [...this.#all.values()].filter((one) => one.#ownerId === this.#id && one.#phase !== "dead");
  }
}

/** A single shared error, because creating one for each task is costly. */
const OVER = new Error("the task has ended");

function ignore(): void {}
