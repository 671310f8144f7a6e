/** The steps that keep the start and the stop of a task out of a backup's freeze. */
import { aborted } from "../../../async/timeout.js";
import { volumeUses } from "../../../model/volumes/volume-use.js";
import type { TaskFreezes } from "../../task-freezes.js";
import { type CallStep, INTERRUPTED, type TaskPart } from "../life-step.js";
import type { ManagedTask } from "../managed-task.js";

export class FreezeSteps implements TaskPart {
  readonly #task: ManagedTask;
  readonly #freezes: TaskFreezes | undefined;

  constructor(task: ManagedTask, freezes: TaskFreezes | undefined) {
    this.#task = task;
    this.#freezes = freezes;
  }

  readonly beforeStart: CallStep = ({ change }) => {
    const written = volumeUses(this.#task.current).flatMap(({ name, isWritable }) => (isWritable ? name : []));
    const freeze = this.#freezes?.holding(written);
    return freeze && aborted(AbortSignal.any([freeze.thawed, change])).then(() => INTERRUPTED);
  };

  readonly beforeStop: CallStep = () =>
    this.#freezes?.beginStop(this.#task.current.id, this.#task.label)?.then(() => undefined);

  forget(): void {
    this.#freezes?.forget(this.#task.current.id);
  }
}
