/** Serves the steps of restores on a node: starts each once, and keeps its result for the leader to ask again. */
import { setTimeout as sleep } from "node:timers/promises";
import {
  type RestoreStepRequest,
  RestoreStepResponse,
  RestoreStepsService,
} from "../../api/generated/tswarm/v1/restores.js";
import { within } from "../../async/timeout.js";
import { volumeNameProblem } from "../../model/volumes/volume-name.js";
import { invalidArgument, StatusError, unavailable } from "../../rpc/status-error.js";
import { type CallHandler, unaryHandler } from "../calls/call-handler.js";
import { type TransferId, transferKey } from "../volumes/transfer/move-marks.js";
import { TransferContext, type TransferNode } from "../volumes/transfer/transfer-context.js";
import { stepFailure } from "../volumes/volume-calls.js";
import type { RunIsolated } from "./dump-load.js";
import { isEnding, NodeRestore } from "./node-restore.js";

/** How long a call waits for its step. */
const WAIT_MS = 1000;
/** The limit on restores that are remembered. The leader runs far fewer, so the oldest is one that was never recorded. */
const MAX_RESTORES = 256;
/** The pause before an interrupted switch is undone again, as while the engine has yet to start. */
const UNDO_RETRY_MS = 2000;

export class RestoreSteps {
  readonly #node: TransferNode;
  readonly #runIsolated: RunIsolated | undefined;
  readonly #restores = new Map<string, NodeRestore>();
  readonly #stopping = new AbortController();

  /** @param runIsolated without it, no dump can be loaded */
  constructor(node: TransferNode, runIsolated?: RunIsolated) {
    this.#runIsolated = runIsolated;
    this.#node = node;
  }

  get handlers(): readonly CallHandler[] {
    return [unaryHandler(RestoreStepsService.step, (request) => this.step(request))];
  }

  /** Undoes the switches that an earlier agent process has left unfinished. No leader is needed for that, since none may know of them. */
  start(): void {
    for (const [volume, moveId] of this.#node.volumes.swaps.entries()) void this.#undo({ volume, moveId });
  }

  /** Stops all steps but renames, which are awaited. Staged volumes stay until the leader has them discarded. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all([...this.#restores.values()].map((restore) => restore.halt()));
  }

  /** Starts a step unless it was started before, and waits a moment for its end. @throws StatusError */
  async step({ restoreId, volume, step }: RestoreStepRequest): Promise<RestoreStepResponse> {
    if (this.#stopping.signal.aborted) throw unavailable("the node's agent is stopping");
    if (!step) throw invalidArgument("the node's tswarm does not support this step of a restore; upgrade the node");
    const problem =
      volumeNameProblem(volume) ?? (step.$case === "switch" ? volumeNameProblem(step.value.oldCopyName) : undefined);
    if (problem !== undefined || restoreId === "") throw invalidArgument(problem ?? "the restore has no ID");
    const restore = this.#restoreFor({ moveId: restoreId, volume });
    const work = restore.start(step);
    const forget = () => this.#forget(restore);
    try {
      const result = await within(WAIT_MS, work);
      if (result && (isEnding(step) || step.$case === "claim")) forget();
      const progress = step.$case === "fill" ? await restore.progress() : undefined;
      return RestoreStepResponse.fromPartial({
        ...result,
        progress,
        activity: restore.activity,
        isDone: result !== undefined,
      });
    } catch (error) {
      if (isEnding(step) || step.$case === "begin" || step.$case === "claim") forget();
      if (error instanceof StatusError) throw error;
      throw stepFailure(error);
    }
  }

  async #undo({ volume, moveId }: TransferId): Promise<void> {
    const { nodeId, log } = this.#node;
    const { signal } = this.#stopping;
    log(
      `the restore of volume ${volume} was interrupted; tswarmd is putting back the data that the volume had before the restore`,
      "warning",
    );
    const request = { nodeId, restoreId: moveId, volume, step: { $case: "discard", value: {} } } as const;
    let reported = "";
    while (!signal.aborted) {
      try {
        if ((await this.step(request)).isDone) return;
      } catch (error) {
        const { message } = error as Error;
        if (message !== reported)
          log(
            `failed to undo the interrupted restore of volume ${volume}: ${message}; tswarmd will try again; no task can use the volume until the restore is undone`,
            "warning",
          );
        reported = message;
        await sleep(UNDO_RETRY_MS, undefined, { signal }).catch(() => undefined);
      }
    }
  }

  #restoreFor(id: TransferId): NodeRestore {
    const known = this.#restores.get(transferKey(id));
    if (known) return known;
    const [oldest] = this.#restores.values();
    if (oldest && this.#restores.size >= MAX_RESTORES) {
      this.#forget(oldest);
      void oldest.halt();
    }
    const restore = new NodeRestore(new TransferContext(this.#node, id), this.#runIsolated);
    this.#restores.set(restore.context.key, restore);
    return restore;
  }

  #forget(restore: NodeRestore): void {
    const { key } = restore.context;
    if (this.#restores.get(key) === restore) this.#restores.delete(key);
  }
}
