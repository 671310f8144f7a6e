/** Carries out the steps of one restore on its node, in turn. It stages and claims a copy as a move does. */
import { statfs } from "node:fs/promises";
import { join } from "node:path";
import type { ResticProgress } from "../../api/generated/tswarm/v1/restic.js";
import type {
  RestoreStepRequest_Fill as Fill,
  RestoreStepRequest,
  RestoreStepResponse,
} from "../../api/generated/tswarm/v1/restores.js";
import { isDump } from "../../model/backups/health.js";
import { directoryNameReason, directoryOf } from "../../model/volumes/volume-directories.js";
import { usesVolume } from "../../model/volumes/volume-use.js";
import { unavailable } from "../../rpc/status-error.js";
import { VolumeError } from "../volumes/contract.js";
import { mountPoints, notPlainReason } from "../volumes/plain-volume.js";
import { MOVED_IN_LABEL, ownLabels, stagingName } from "../volumes/transfer/move-marks.js";
import type { TransferContext } from "../volumes/transfer/transfer-context.js";
import { checkSpace } from "../volumes/transfer/transfer-target.js";
import { DumpLoad, type RunIsolated } from "./dump-load.js";
import { Restic } from "./restic.js";
import { RestoreSwap } from "./restore-swap.js";

type RestoreStep = NonNullable<RestoreStepRequest["step"]>;
type StepResult = Partial<RestoreStepResponse>;

/** Whether a step ends a restore. Such a step needs nothing from earlier ones, and can be repeated. */
export function isEnding({ $case: kind }: RestoreStep): boolean {
  return kind === "discard" || kind === "finish";
}

export class NodeRestore {
  readonly #name: string;
  readonly #swap: RestoreSwap;
  readonly #steps = new Map<RestoreStep["$case"], Promise<StepResult>>();
  /** Aborts the filling. */
  readonly #over = new AbortController();
  #idle: Promise<unknown> = Promise.resolve();
  #state: "unknown" | "begun" | "filled" = "unknown";
  #filling: { readonly path: string; readonly freeBytes: number; readonly totalBytes: number } | undefined;
  readonly #runIsolated: RunIsolated | undefined;
  #load: DumpLoad | undefined;
  /** The staged file that becomes the volume, if that is a single file of the host. */
  #file: string | undefined;
  /** Set if the restore stops no task on this node, for whose return its guard would have to stay. */
  #isUnused = false;

  constructor(
    readonly context: TransferContext,
    runIsolated?: RunIsolated,
  ) {
    this.#runIsolated = runIsolated;
    this.#name = context.id.volume;
    this.#swap = new RestoreSwap(context);
  }

  /** Starts a step, unless it was started before. @returns its result */
  start(step: RestoreStep): Promise<StepResult> {
    let result = this.#steps.get(step.$case);
    if (!result) {
      if (isEnding(step)) void this.halt();
      result = this.#idle.then(() => this.#perform(step));
      this.#steps.set(step.$case, result);
      // The caller gets the error.
      this.#idle = result.catch(() => undefined);
    }
    return result;
  }

  /** Aborts the filling, and resolves when nothing runs any more. */
  async halt(): Promise<void> {
    this.#over.abort(new Error(`the restore of volume ${this.#name} was stopped on this node`));
    await this.#idle;
  }

  /** What the load of a dump is doing. */
  get activity(): string | undefined {
    return this.#load?.activity;
  }

  /** restic reports nothing before 0.16, so this is what the disk has lost since the filling began. */
  async progress(): Promise<ResticProgress | undefined> {
    if (!this.#filling) return this.#load?.progress;
    const { path, freeBytes, totalBytes } = this.#filling;
    const bytes = Math.max(0, freeBytes - (await freeBytesAt(path).catch(() => freeBytes)));
    return { bytes: Math.min(bytes, totalBytes || bytes), totalBytes };
  }

  async #perform(step: RestoreStep): Promise<StepResult> {
    const { context } = this;
    switch (step.$case) {
      case "begin":
        await this.#begin();
        return {};
      case "fill":
        this.#isUnused = !this.#hasTasks();
        await this.#fill(step.value).finally(() => context.removeFolder());
        this.#isUnused &&= !this.#hasTasks();
        await context.node.volumes.guards?.guardUsers(context.key, this.#name);
        return {};
      case "switch":
        return this.#switch(step.value.oldCopyName);
      case "claim":
        if (!(await context.find(this.#name))) return {};
        // It may be the very directory that was restored, on storage that the nodes share.
        if (directoryOf(this.#name))
          throw new VolumeError(
            "this node's old copy of the volume was left in place, because the volume is a host directory; if the nodes share that directory, it holds the restored data",
            "refused",
          );
        await this.#swap.checkUsers("nothing may run");
        await context.claim();
        return { hasOldCopy: true };
      case "discard":
      case "finish":
        await context.scripts.stopUnits();
        if (step.$case === "discard") await this.#swap.undo();
        await context.endClaim();
        await this.#swap.remove(stagingName(context.id));
        if (this.#isUnused) await context.node.volumes.guards?.release(context.key);
        else await context.node.volumes.guards?.end(context.key);
        return {};
    }
  }

  #hasTasks(): boolean {
    return this.context.node.tasks().some((task) => usesVolume(task, this.#name));
  }

  async #begin(): Promise<void> {
    const { context } = this;
    context.node.volumes.checkSettled(this.#name);
    const own = await context.find(this.#name);
    const why = whyNotRenamable(this.#name, own?.isFile) ?? (own && notPlainReason(own));
    if (why !== undefined) throw new VolumeError(`volume ${this.#name} cannot be replaced: ${why}`, "refused");
    await this.#swap.checkUsers("tasks may run");
    this.#state = "begun";
  }

  async #fill({ repository, snapshot, labels: given, takesLabels, load }: Fill): Promise<void> {
    this.#expect("begun");
    if (!repository || !snapshot) throw new VolumeError("the restore names no backup", "refused");
    const { context } = this;
    const { nodeId, isUnit, runDir, noHostAccess } = context.node;
    const { signal } = this.#over;
    const unitFolder = isUnit ? join(runDir, "backups") : undefined;
    const host = { nodeId, folder: join(context.folder, "restic"), unitFolder, noHostAccess };
    const restic = new Restic(host, repository, this.#name);
    const isOfHost = directoryOf(this.#name) !== undefined;
    // A snapshot that 0.6.0 has recorded in the cluster's state says nothing of its file.
    const backups = takesLabels || (isOfHost && !snapshot.file) ? await restic.backups(signal) : [];
    const stored = backups.find(({ id }) => id === snapshot.id);
    const labels = (takesLabels ? stored?.labels : undefined) ?? given;
    const file = isDump(snapshot) && !load ? undefined : (snapshot.file ?? stored?.file);
    this.#file = isOfHost ? file?.name : undefined;
    const marked = { ...ownLabels({ labels }), [MOVED_IN_LABEL]: context.id.moveId };
    const staging = await context.create(stagingName(context.id), marked, signal);
    const { mountpoint: path } = staging;
    await checkSpace(this.#name, staging, snapshot.bytes);
    if (load) {
      if (!this.#runIsolated) throw new VolumeError("this node cannot load a dump", "refused");
      this.#load = new DumpLoad({
        context,
        load,
        staging,
        restic,
        snapshot: { ...snapshot, file },
        runIsolated: this.#runIsolated,
      });
      await this.#load.run(signal);
    } else {
      this.#filling = { path, freeBytes: await freeBytesAt(path), totalBytes: snapshot.bytes };
      await restic.restore(snapshot.id, path, signal);
    }
    // The data is on the disk before the name is, so that no power failure leaves a part of it under the real name.
    await context.sync(path, signal);
    this.#state = "filled";
  }

  async #switch(oldCopyName: string): Promise<StepResult> {
    // Without its engine, the node cannot tell which copy has the name, so the leader has to ask again.
    const unknown = (error: unknown) => {
      if (!(error instanceof VolumeError) || error.problem !== "away") throw error;
      this.#steps.delete("switch");
      throw unavailable(error.message);
    };
    // The answer may have been lost with an earlier agent process.
    if (!(await this.#swap.isDone().catch(unknown))) {
      this.#expect("filled");
      await this.#swap.perform(oldCopyName, this.#file);
    }
    return { hasOldCopy: (await this.#swap.oldCopy().catch(unknown)) !== undefined };
  }

  #expect(state: "begun" | "filled"): void {
    this.#over.signal.throwIfAborted();
    if (this.#state !== state)
      throw new VolumeError(
        "the restore cannot continue, because the node's tswarmd or the whole cluster was restarted during the restore; run the restore again",
        "refused",
      );
  }
}

/** Says why a directory of the host cannot be renamed to make room. */
function whyNotRenamable(name: string, isFile = false): string | undefined {
  const path = directoryOf(name);
  if (path === undefined) return undefined;
  const reason = directoryNameReason(name);
  if (reason !== undefined) return `${path} ${reason}`;
  if (!mountPoints().includes(path)) return undefined;
  if (isFile)
    return `${path} is a mount point, which cannot be renamed to keep the previous data; restore with --as ${name}.restored`;
  return `${path} is a mount point, which cannot be renamed to keep the previous data; restore with --as ${name}--restored, which writes to ${path}/restored; then mount that folder instead`;
}

async function freeBytesAt(path: string): Promise<number> {
  const { bavail, bsize } = await statfs(path);
  return bavail * bsize;
}
