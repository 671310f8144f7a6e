/** Sends a volume to another node for a move: rsync passes while tasks run, then an exact one after they stop. */
import { existsSync, renameSync, statSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import type { TransferStepRequest_Copy as Copy } from "../../../api/generated/tswarm/v1/volume_transfer.js";
import { directoryOf } from "../../../model/volumes/volume-directories.js";
import { quote } from "../../shell.js";
import { type Volume, VolumeError } from "../contract.js";
import { checkUnused, notPlainReason } from "../plain-volume.js";
import {
  BLOCKS,
  blockSenderScript,
  changedLargeFilesScript,
  dropSentScript,
  LARGE,
  recentLargeFilesScript,
} from "./block-scripts.js";
import {
  CHANGED,
  finalManifestScript,
  liveManifestScript,
  SENT,
  SETTLED,
  unchangedScript,
} from "./manifest-scripts.js";
import { MOVED_OUT_LABEL, ownLabels } from "./move-marks.js";
import { connectToPeer } from "./peer-connections.js";
import { RsyncMessages } from "./rsync-messages.js";
import { type FileSelection, senderScript } from "./rsync-scripts.js";
import {
  closeWhenSilent,
  PURPOSES,
  type Purpose,
  type RunReport,
  readReport,
  relay,
  writeHeader,
} from "./run-protocol.js";
import type { Script } from "./script-runner.js";
import type { TransferContext } from "./transfer-context.js";

/** How often a run of a live pass is tried. Where files change without a pause, about one run in a hundred is given up. */
const LIVE_ATTEMPTS = 5;

export class TransferSource {
  readonly #context: TransferContext;
  readonly #name: string;
  #socket: TLSSocket | undefined;
  #earlierBytes = 0;

  constructor(context: TransferContext) {
    this.#context = context;
    this.#name = context.id.volume;
  }

  /** The bytes that the latest pass has sent so far. */
  get sentBytes(): number {
    return this.#earlierBytes + (this.#socket?.bytesWritten ?? 0);
  }

  /** Checks that the volume can be moved, and measures it. @throws VolumeError */
  async inspect(signal: AbortSignal): Promise<{ readonly bytes: number; readonly labels: Record<string, string> }> {
    const volume = await this.#movable();
    await this.#checkUsers("tasks may run");
    await this.#context.checkRsync(volume, signal);
    // du fails when files vanish under it, and still prints their sum.
    const text = `du -sx -B1 ${quote(volume.mountpoint)} 2>/dev/null | cut -f1 >&2`;
    const bytes = Number(await this.#context.scripts.check(`measure volume ${this.#name}`, { text }, signal));
    return { bytes, labels: ownLabels(volume) };
  }

  /** Makes the target's copy equal to the volume: exactly in the final pass, otherwise as far as the volume holds still. @throws VolumeError */
  async copy(request: Copy, signal: AbortSignal): Promise<void> {
    const { isFinal } = request;
    const { scripts, folder } = this.#context;
    this.#earlierBytes = 0;
    const volume = await this.#movable();
    await this.#checkUsers(isFinal ? "nothing may run" : "tasks may run");
    if (isFinal) await this.#context.node.completeDatabases?.(volume.mountpoint);
    const place = { data: volume.mountpoint, folder };
    await this.#list(isFinal ? finalManifestScript(place) : liveManifestScript(place), signal);
    if (existsSync(join(folder, SENT))) {
      const hasSentBlocks = await this.#sendBlocks(volume, changedLargeFilesScript(place), request, signal);
      if (hasSentBlocks) await this.#list(dropSentScript(place), signal);
      const list = join(folder, CHANGED);
      if (statSync(list).size > 0) await this.#send(volume, { list }, request, signal);
      // A large file that is in use differs again by now, and rsync would send it whole.
      await this.#send(volume, hasSentBlocks && !isFinal ? "small" : "differing", request, signal);
    } else {
      // Nothing is known about what the target has.
      await this.#send(volume, "all", request, signal);
      // This run fetches the target's checksums, so that they are not made while the service is down.
      if (!isFinal) await this.#sendBlocks(volume, recentLargeFilesScript(place), request, signal);
    }
    if (!isFinal) {
      // Any live pass may be the last before the tasks stop.
      await this.#context.node.volumes.guards?.guardUsers(this.#context.key, this.#name);
      return renameSync(join(folder, SETTLED), join(folder, SENT));
    }
    await scripts.check(`copy volume ${this.#name} exactly`, { text: unchangedScript(place) }, signal);
    await this.#movable();
    await this.#context.claim();
    await this.#checkUsers("nothing may run");
  }

  /**
   * Gives the volume the name of the old copy. It succeeds when that was done before, and leaves a volume alone that a task has been given
   * since the final pass.
   * @throws VolumeError
   */
  async retire(oldCopyName: string, signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const { moveId } = context.id;
    await context.scripts.stopUnits();
    if (!context.hasClaim) return;
    const volume = await context.find(this.#name);
    if (!volume) return;
    const old = await context.find(oldCopyName);
    if (old && old.labels[MOVED_OUT_LABEL] !== moveId) {
      throw new VolumeError(
        `volume ${oldCopyName} already exists; the move keeps the old data under that name, so remove that volume first`,
        "refused",
      );
    }
    // The volume was renamed before, and somebody has created another of its name since.
    if (old && !context.node.volumes.isRenameUnfinished(volume, old)) return;
    await this.#checkUsers("nothing may run");
    await context.node.volumes.dropEndedUsers(this.#name);
    await context.rename(this.#name, oldCopyName, { ...ownLabels(volume), [MOVED_OUT_LABEL]: moveId }, signal);
    // A guard would keep the anonymous volumes from being removed with their task.
    await context.node.volumes.guards?.release(context.key);
  }

  async #list(text: string, signal: AbortSignal): Promise<void> {
    await this.#context.scripts.check(`list the files of volume ${this.#name}`, { text }, signal);
  }

  /**
   * Sends the changed blocks of the large files that a script chooses. A failure leaves all of them to rsync, which fails too if the cause lasts.
   * @returns whether there were such files, and the run has succeeded
   */
  async #sendBlocks(volume: Volume, choice: string, request: Copy, signal: AbortSignal): Promise<boolean> {
    const { folder, node } = this.#context;
    await this.#list(choice, signal);
    if (statSync(join(folder, LARGE)).size === 0) return false;
    const messages = new RsyncMessages();
    const text = blockSenderScript(this.#context.placeOf(volume), folder);
    const { status, report } = await this.#run(text, PURPOSES.blockRun, messages, request, signal);
    if (status === 0) return true;
    await rm(join(folder, BLOCKS), { recursive: true, force: true });
    const why = (report?.status && report.message) || messages.chief || `status ${status}`;
    node.log(
      `the large files of volume ${this.#name} are sent whole, which takes longer, because sending only their changed blocks failed: ${why}`,
      "warning",
    );
    return false;
  }

  /** Runs a sending script against its counterpart on the target, and collects the messages of both. */
  async #run(
    text: string,
    purpose: Purpose,
    messages: RsyncMessages,
    request: Copy,
    signal: AbortSignal,
  ): Promise<{ readonly status: number; readonly report: RunReport | undefined }> {
    const socket = await this.#connect(request, purpose, signal);
    if (purpose === PURPOSES.blockRun) closeWhenSilent(socket);
    this.#socket = socket;
    const script: Script = {
      text,
      isPrivileged: true,
      connect: (input, output) => relay(socket, input, output),
      onLine: (line) => messages.add(line),
    };
    const status = await this.#context.scripts.run(script, signal).finally(() => {
      this.#earlierBytes = this.sentBytes;
      this.#socket = undefined;
      socket.destroy();
    });
    const report = await this.#askForReport(request, signal);
    messages.add(report?.message ?? "");
    return { status, report };
  }

  async #send(
    volume: Volume,
    selection: FileSelection,
    request: Copy,
    signal: AbortSignal,
    attempt = 1,
  ): Promise<void> {
    const purpose = request.isFinal && typeof selection === "string" ? PURPOSES.lastRun : PURPOSES.otherRun;
    const messages = new RsyncMessages();
    const text = senderScript(this.#context.placeOf(volume), selection);
    const { status, report } = await this.#run(text, purpose, messages, request, signal);
    const mayRepeat = report !== undefined && !request.isFinal && attempt < LIVE_ATTEMPTS;
    if (mayRepeat && messages.isWorthRepeating(status))
      return this.#send(volume, selection, request, signal, attempt + 1);
    const failure =
      report === undefined
        ? "lost the connection to the target"
        : messages.failure([status, report.status], !request.isFinal);
    if (failure !== undefined) throw new VolumeError(`cannot copy volume ${this.#name}: ${failure}`, "refused");
  }

  /** Asks what the target has reported about the last run. @returns undefined when the target does not answer */
  async #askForReport(request: Copy, signal: AbortSignal): Promise<RunReport | undefined> {
    const socket = await this.#connect(request, PURPOSES.report, signal).catch(() => signal.throwIfAborted());
    if (!socket) return undefined;
    return readReport(socket).finally(() => socket.destroy());
  }

  async #connect(request: Copy, purpose: Purpose, signal: AbortSignal): Promise<TLSSocket> {
    const { node, key } = this.#context;
    const socket = await connectToPeer(node.identity, node.network(), request.toNodeId, request, signal);
    writeHeader(socket, key, purpose);
    return socket;
  }

  /** Returns the volume, if it is a plain folder. @throws VolumeError */
  async #movable(): Promise<Volume> {
    const volume = await this.#context.find(this.#name);
    if (!volume) throw new VolumeError(`volume ${this.#name} is missing on this node`, "missing");
    const why = directoryOf(this.#name) ? "it is a path of the host" : notPlainReason(volume);
    if (why !== undefined) throw new VolumeError(`volume ${this.#name} cannot be moved: ${why}`, "refused");
    return volume;
  }

  /** Containers that the cluster does not manage are always refused, because nothing keeps them from starting. @throws VolumeError */
  async #checkUsers(rule: "tasks may run" | "nothing may run"): Promise<void> {
    const { volumes, tasks } = this.#context.node;
    const references = await volumes.references(this.#name);
    const foreign = references.filter(({ taskId }) => taskId === undefined).map(({ name }) => name);
    if (foreign.length > 0) {
      const what = `containers that are not tasks of the cluster (${foreign.join(", ")})`;
      throw new VolumeError(
        `volume ${this.#name} is used by ${what}; remove these containers with "docker rm"`,
        "used",
      );
    }
    if (rule === "nothing may run") checkUnused(this.#name, references, tasks());
  }
}
