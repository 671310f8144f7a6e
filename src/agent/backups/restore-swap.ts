/**
 * Puts a restored copy in the place of a node's own. That takes several renames, so the node records the swap on its
 * disk, and gives the volume to no task meanwhile. A swap that is interrupted is undone.
 */
import { directoryOf } from "../../model/volumes/volume-directories.js";
import { type Volume, VolumeError } from "../volumes/contract.js";
import { checkUnused } from "../volumes/plain-volume.js";
import { MOVED_IN_LABEL, MOVED_OUT_LABEL, ownLabels, stagingName } from "../volumes/transfer/move-marks.js";
import type { TransferContext } from "../volumes/transfer/transfer-context.js";

/** A signal that never aborts, because a rename must not be stopped half-way. */
const NEVER = new AbortController().signal;

export class RestoreSwap {
  readonly #context: TransferContext;
  readonly #name: string;
  readonly #id: string;

  constructor(context: TransferContext) {
    this.#context = context;
    this.#name = context.id.volume;
    this.#id = context.id.moveId;
  }

  /** Whether the restored copy has the volume's name for good. @throws VolumeError */
  async isDone(): Promise<boolean> {
    return this.#isRestored(await this.#context.find(this.#name)) && !this.#isInterrupted();
  }

  /**
   * @param file the entry of the staged directory that becomes the volume, if that is a single file
   * @throws VolumeError; the node's own copy then has its name again, or gets it with {@link undo}
   */
  async perform(oldCopyName: string, file?: string): Promise<void> {
    const context = this.#context;
    const { volumes } = context.node;
    const staging = await context.find(stagingName(context.id));
    if (!this.#isRestored(staging)) {
      throw new VolumeError(`volume ${stagingName(context.id)} was removed during the restore`, "missing");
    }
    if (await context.find(oldCopyName)) throw new VolumeError(`volume ${oldCopyName} already exists`, "refused");
    await volumes.swaps.add(this.#name, this.#id);
    try {
      await this.checkUsers("nothing may run");
      await context.claim();
      const own = await context.find(this.#name);
      if (own) {
        await volumes.dropEndedUsers(this.#name);
        await context.rename(this.#name, oldCopyName, { ...ownLabels(own), [MOVED_OUT_LABEL]: this.#id }, NEVER);
      }
      if (file === undefined) await context.rename(staging.name, this.#name, staging.labels, NEVER);
      else await context.takeOut(staging, file, oldCopyName, NEVER);
      await volumes.swaps.end(this.#name, this.#id);
    } catch (error) {
      // The first error says what is wrong, and the undoing is repeated when the restore is discarded.
      await this.undo().catch(() => undefined);
      throw error;
    }
    // The old copy is superseded now. A guard that cannot be removed yet ends with the restore's others.
    await volumes.guards?.drop(oldCopyName).catch(() => undefined);
  }

  /** Gives the node's own copy its name back, unless the restore has finished or a task has been given the volume. @throws VolumeError */
  async undo(): Promise<void> {
    const context = this.#context;
    const { swaps } = context.node.volumes;
    const wasInterrupted = this.#isInterrupted();
    if (context.hasClaim) await swaps.add(this.#name, this.#id);
    if (wasInterrupted || context.hasClaim) {
      await this.remove(this.#name);
      const old = await this.oldCopy();
      // An engine has both volumes for a moment, and its labels cannot change.
      const labels = (await context.find(this.#name))?.labels;
      if (old) await context.rename(old.name, this.#name, labels ?? ownLabels(old), NEVER);
    }
    await context.endClaim();
    await swaps.end(this.#name, this.#id);
  }

  /** Containers that the cluster does not manage are always refused, because they keep a volume from being renamed. @throws VolumeError */
  async checkUsers(rule: "tasks may run" | "nothing may run"): Promise<void> {
    const { volumes, tasks } = this.#context.node;
    const references = await volumes.references(this.#name, true);
    const foreign = references.filter(({ taskId }) => taskId === undefined).map(({ name }) => name);
    if (foreign.length > 0) {
      const ending = directoryOf(this.#name) ? "stop these containers" : 'remove these containers with "docker rm"';
      const advice = `${ending}, or restore into a new volume with --as NAME`;
      throw new VolumeError(`volume ${this.#name} is used by ${foreign.join(", ")}; ${advice}`, "used");
    }
    if (rule === "nothing may run") checkUnused(this.#name, references, tasks());
  }

  /** Finds the node's own copy under its other name. @throws VolumeError */
  async oldCopy(): Promise<Volume | undefined> {
    const { volumes, problem } = await this.#context.node.volumes.list();
    if (problem !== undefined) throw new VolumeError(problem, "away");
    return volumes.find(({ name, labels }) => name !== this.#name && labels[MOVED_OUT_LABEL] === this.#id);
  }

  /** Removes a volume if this restore has created it. @throws VolumeError */
  async remove(name: string): Promise<void> {
    const volume = await this.#context.find(name);
    if (this.#isRestored(volume)) await this.#context.erase(volume, NEVER);
  }

  #isRestored(volume: Volume | undefined): volume is Volume {
    return volume?.labels[MOVED_IN_LABEL] === this.#id;
  }

  #isInterrupted(): boolean {
    return this.#context.node.volumes.swaps.has(this.#name, this.#id);
  }
}
