/**
 * Remembers which images the engine has had lately, so that the tasks of a service need not look theirs up one by one.
 * With the containerd image store, that costs the engine some 20 ms of CPU time.
 */
import type { Clock } from "../../../async/clock.js";
import { parseImage } from "../../../model/images/image-reference.js";
import { recordedIds } from "../../../model/images/service-images.js";
import { engineName } from "../../images/engine-names.js";
import type { ContainerTask } from "./container-task.js";

/** Long enough for the tasks of one update. */
const MAX_AGE_MS = 60_000;

export class RecentImages {
  readonly #clock: Pick<Clock, "steady">;
  readonly #foundMs = new Map<string, number>();

  constructor(clock: Pick<Clock, "steady">) {
    this.#clock = clock;
  }

  /** Returns whether the task's container may be created without a look-up. The image may be gone all the same. */
  has(task: ContainerTask): boolean {
    for (const [key, foundMs] of this.#foundMs) {
      if (this.#clock.steady() - foundMs > MAX_AGE_MS) this.#foundMs.delete(key);
    }
    return !needsLookUp(task) && this.#foundMs.has(keyOf(task));
  }

  /** Notes the result of a look-up. @param name by which the engine has the task's image */
  note(task: ContainerTask, name: string): void {
    if (name === engineName(task.spec.image)) this.#foundMs.set(keyOf(task), this.#clock.steady());
    else this.#foundMs.delete(keyOf(task));
  }
}

function keyOf({ spec }: ContainerTask): string {
  return [spec.image, ...recordedIds(spec, spec.image)].join(" ");
}

function needsLookUp({ spec, images }: ContainerTask): boolean {
  if (images.length > 1) return true;
  if (parseImage(spec.image)?.digest !== undefined) return false;
  // A container of the wrong build can be removed again, but the engine has filled its empty volumes from that build.
  return images[0]!.policy === "always" || (recordedIds(spec, spec.image).length > 0 && spec.mounts.length > 0);
}
