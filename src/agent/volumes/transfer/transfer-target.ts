/** Receives a volume that moves here under a staging name, and gives it its real name only when it is complete. */
import { statfs } from "node:fs/promises";
import type { TransferStepRequest_Receive as Receive } from "../../../api/generated/tswarm/v1/volume_transfer.js";
import { formatBytes } from "../../../model/text/format.js";
import { syncFolder } from "../../../security/at-rest/durable-folder.js";
import { storeFolderOf, type Volume, VolumeError } from "../contract.js";
import { MOVED_IN_LABEL, ownLabels, stagingName } from "./move-marks.js";
import { type PeerAddress, PeerListener } from "./peer-connections.js";
import { RunServer } from "./run-server.js";
import type { TransferContext } from "./transfer-context.js";

/** The space beyond a volume's size that the target must have: the volume grows, and a file that is sent again exists twice for a moment. */
const MARGIN = { share: 0.1, bytes: 128 << 20 };

export class TransferTarget {
  readonly #context: TransferContext;
  readonly #name: string;
  #staging: Volume | undefined;
  #listener: PeerListener | undefined;
  #runs: RunServer | undefined;

  constructor(context: TransferContext) {
    this.#context = context;
    this.#name = context.id.volume;
  }

  /** Prepares for the volume, and listens for its source. @throws VolumeError, TaskError */
  async receive({ fromNodeId, sizeBytes, labels, tasks }: Receive, signal: AbortSignal): Promise<PeerAddress> {
    const context = this.#context;
    const { node, id } = context;
    await this.#checkNameIsFree();
    // What an earlier agent process has received may have been cut short by a power failure.
    await context.scripts.stopUnits();
    await this.#removeOwn(stagingName(id));
    const marked = { ...ownLabels({ labels }), [MOVED_IN_LABEL]: id.moveId };
    const staging = await node.volumes.createGuarded(context.key, stagingName(id), marked);
    if (!this.#isOwn(staging)) throw new VolumeError(`volume ${staging.name} already exists on this node`, "refused");
    await context.checkRsync(staging, signal);
    await checkSpace(this.#name, staging, sizeBytes);
    for (const task of tasks) await node.fetchImages(task, signal);
    if (tasks.length > 0) await checkSpace(this.#name, staging, sizeBytes);
    this.#staging = staging;
    const runs = new RunServer(context, staging);
    this.#runs = runs;
    this.#listener = new PeerListener(node.identity, fromNodeId, (socket) => void runs.serve(socket));
    return this.#listener.listen(node.network());
  }

  /** Writes what has been received to the disk, so that little is left for the commit. @throws VolumeError */
  async sync(signal: AbortSignal): Promise<void> {
    await this.#context.sync(this.#received().mountpoint, signal);
  }

  /** Gives the complete copy its real name, durably. @throws VolumeError */
  async commit(signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const staging = this.#received();
    this.#listener?.close();
    if (!(await this.#runs?.finish())) {
      throw new VolumeError(
        `the move cannot finish, because this node has not received the last changes to volume ${this.#name}; the original volume is intact; run the move again`,
        "refused",
      );
    }
    await this.#checkNameIsFree();
    // The data is on the disk before the name is, so that no power failure leaves a part of it under the real name.
    await context.sync(staging.mountpoint, signal);
    await context.claim();
    await context.rename(staging.name, this.#name, staging.labels, signal);
  }

  /** Stops listening and receiving. */
  async close(): Promise<void> {
    this.#listener?.close();
    await this.#runs?.close();
  }

  /** Removes the volumes that this move has created on the node, unless the move has finished or a task has been given one. @throws VolumeError */
  async discard(): Promise<void> {
    await this.#context.scripts.stopUnits();
    if (this.#context.hasClaim) await this.#removeOwn(this.#name);
    await this.#removeOwn(stagingName(this.#context.id));
  }

  /** Ends the move's claim, so that a committed copy stays, and removes a staged one. @throws VolumeError */
  async finish(): Promise<void> {
    await this.#context.endClaim();
    await this.discard();
  }

  #received(): Volume {
    if (this.#staging) return this.#staging;
    throw new VolumeError(`this node is not receiving volume ${this.#name}`, "refused");
  }

  async #checkNameIsFree(): Promise<void> {
    if (!(await this.#context.find(this.#name))) return;
    const advice = "choose another node, because a move never overwrites a volume";
    throw new VolumeError(`volume ${this.#name} already exists on this node; ${advice}`, "refused");
  }

  #isOwn({ labels }: Volume): boolean {
    return labels[MOVED_IN_LABEL] === this.#context.id.moveId;
  }

  async #removeOwn(name: string): Promise<void> {
    const volume = await this.#context.find(name);
    if (!volume || !this.#isOwn(volume)) return;
    await this.#context.node.volumes.remove(name);
    await syncFolder(storeFolderOf(volume.mountpoint));
  }
}

/** @throws VolumeError */
export async function checkSpace(name: string, { mountpoint }: Volume, sizeBytes: number): Promise<void> {
  const { blocks, bavail, bsize } = await statfs(mountpoint);
  const neededBytes = Math.ceil(sizeBytes * (1 + MARGIN.share)) + MARGIN.bytes;
  // A file system without a fixed size reports no blocks at all.
  if (blocks === 0 || bavail * bsize >= neededBytes) return;
  const figures = `${formatBytes(bavail * bsize)} are free, and ${formatBytes(neededBytes)} are needed`;
  throw new VolumeError(
    `not enough space for volume ${name}: ${figures} (${formatBytes(sizeBytes)} of data, plus a safety margin); free disk space on the node that receives the data`,
    "refused",
  );
}
