/** The volumes of a simulated host, and the tasks that write to them. The disk outlives the host's agent. */
import { TaskError } from "../../../src/agent/runtime/contract.js";
import { existingVolumes } from "../../../src/agent/volumes/mounted-volume.js";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { VirtualTime } from "../../simulation/virtual-time.js";
import type { HostVolumes } from "../fake-host.js";
import { type Mounted, mountsOf } from "./catalog.js";

/** One node's copy of a volume. */
export interface Copy {
  /** The numbers of the acknowledged writes, in their order. */
  writes: number[];
  /** How many of the writes survive a power failure. */
  synced: number;
  /** The id of the move that has created the copy. */
  readonly movedIn?: string;
}

/** Observes what really happens to the data on a host. */
export interface DiskWatch {
  created(task: Task, name: string, copy: Copy): void;
  started(nodeId: string, task: Task, copies: ReadonlyMap<string, Copy>): void;
  ended(task: Task): void;
  /** @returns the number of the write; undefined when its data was given up, so that it does not count */
  writing(nodeId: string, task: Task, name: string, copy: Copy): number | undefined;
}

interface Holder {
  readonly task: Task;
  readonly mounts: readonly (Mounted & { readonly copy: Copy })[];
  /** Set while the task runs. */
  cancelWrite?: (() => void) | undefined;
}

const WRITE_INTERVAL_MS = 700;

export class SimulatedDisk implements HostVolumes {
  readonly copies = new Map<string, Copy>();
  readonly #holders = new Map<string, Holder>();
  readonly #time: VirtualTime;
  readonly #watch: DiskWatch;

  constructor(
    readonly nodeId: string,
    time: VirtualTime,
    watch: DiskWatch,
  ) {
    this.#time = time;
    this.#watch = watch;
  }

  prepare(task: Task): void {
    if (this.#holders.has(task.id)) return;
    const missing = existingVolumes(task).find((name) => !this.copies.has(name));
    if (missing !== undefined) throw new TaskError(`volume ${missing} is missing on this node`, true);
    const mounts = mountsOf(task).map((mount) => {
      const copy = this.copies.get(mount.name) ?? { writes: [], synced: 0 };
      if (!this.copies.has(mount.name)) this.#watch.created(task, mount.name, copy);
      this.copies.set(mount.name, copy);
      return { ...mount, copy };
    });
    this.#holders.set(task.id, { task, mounts });
  }

  started(task: Task): void {
    this.prepare(task);
    const holder = this.#holders.get(task.id)!;
    this.#watch.started(this.nodeId, task, new Map(holder.mounts.map(({ name, copy }) => [name, copy])));
    const write = () => {
      this.#write(holder);
      holder.cancelWrite = this.#time.after(WRITE_INTERVAL_MS, write);
    };
    write();
  }

  /** A task writes until its last moment. */
  ended(task: Task): void {
    const holder = this.#holders.get(task.id)!;
    this.#write(holder);
    holder.cancelWrite?.();
    holder.cancelWrite = undefined;
    this.#watch.ended(task);
  }

  removed(taskId: string): void {
    this.#holders.delete(taskId);
  }

  losePower(): void {
    for (const copy of this.copies.values()) copy.writes.length = copy.synced;
  }

  /** Lists the tasks that run on a copy. */
  usersOf(copy: Copy): readonly Task[] {
    return [...this.#holders.values()]
      .filter(({ mounts, cancelWrite }) => cancelWrite && mounts.some((mount) => mount.copy === copy))
      .map(({ task }) => task);
  }

  rename(name: string, newName: string): void {
    this.copies.set(newName, this.copies.get(name)!);
    this.copies.delete(name);
  }

  #write({ task, mounts }: Holder): void {
    for (const { name, isWritable, copy } of mounts) {
      const write = isWritable ? this.#watch.writing(this.nodeId, task, name, copy) : undefined;
      if (write !== undefined) copy.synced = copy.writes.push(write);
    }
  }
}
