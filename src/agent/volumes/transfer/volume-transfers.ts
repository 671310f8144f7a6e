/** Serves the leader's steps of transfers, each the copying of one volume of a move, and keeps their results. */
import { rmSync } from "node:fs";
import {
  type TransferStepRequest,
  TransferStepResponse,
  VolumeTransferService,
} from "../../../api/generated/tswarm/v1/volume_transfer.js";
import { within } from "../../../async/timeout.js";
import { hostAccessRefusal } from "../../../model/privileges/host-access.js";
import { volumeNameProblem } from "../../../model/volumes/volume-name.js";
import { failedPrecondition, invalidArgument, unavailable } from "../../../rpc/status-error.js";
import { type CallHandler, unaryHandler } from "../../calls/call-handler.js";
import { stepFailure } from "../volume-calls.js";
import { type TransferId, transferKey } from "./move-marks.js";
import { TransferContext, type TransferNode, transfersFolder } from "./transfer-context.js";
import { TransferSource } from "./transfer-source.js";
import { TransferTarget } from "./transfer-target.js";

type TransferStep = NonNullable<TransferStepRequest["step"]>;
type TransferResult = Partial<TransferStepResponse>;

/** How long a call waits for its step. */
const WAIT_MS = 1000;
/** The limit on transfers under way, and on ended ones that are remembered. */
const MAX_TRANSFERS = 1024;
/** The steps that end a transfer. They need nothing from earlier steps, and can be repeated. */
const ENDINGS: readonly TransferStep["$case"][] = ["retire", "discard", "finish"];
const BEGINNINGS: readonly TransferStep["$case"][] = ["inspect", "receive"];

export class VolumeTransfers {
  readonly #node: TransferNode;
  readonly #transfers = new Map<string, Transfer>();
  /** The transfers that have ended, so that a late call of a former leader does not begin one again. */
  readonly #ended = new Set<string>();
  #isStopped = false;

  constructor(node: TransferNode) {
    this.#node = node;
  }

  get handlers(): readonly CallHandler[] {
    return [unaryHandler(VolumeTransferService.step, (request) => this.step(request))];
  }

  /** Removes the files that the transfers of an earlier agent process have left. */
  start(): void {
    rmSync(transfersFolder(this.#node.stateDir), { recursive: true, force: true });
  }

  /** Stops all steps. Staged volumes stay until the leader has them discarded. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([...this.#transfers.values()].map((transfer) => transfer.halt()));
  }

  /** Starts a step unless it was started before, and waits a moment for its end. @throws StatusError */
  async step({ moveId, volume, step }: TransferStepRequest): Promise<TransferStepResponse> {
    if (this.#isStopped) throw unavailable("the node's agent is stopping");
    if (!step) throw invalidArgument("the node's tswarm does not support this step of a move; upgrade the node");
    const problem =
      volumeNameProblem(volume) ?? (step.$case === "retire" ? volumeNameProblem(step.value.oldCopyName) : undefined);
    if (problem !== undefined || moveId === "") throw invalidArgument(problem ?? "the move has no ID");
    const isEnding = ENDINGS.includes(step.$case);
    if (this.#node.noHostAccess && !isEnding) throw failedPrecondition(hostAccessRefusal("volume moves"));
    const transfer = this.#transferFor({ moveId, volume }, step);
    try {
      const result = await within(WAIT_MS, transfer.start(step));
      if (result && isEnding) this.#forget(transfer);
      const progress = step.$case === "copy" ? { bytes: transfer.source.sentBytes } : {};
      return TransferStepResponse.fromPartial({ ...progress, ...result, isDone: result !== undefined });
    } catch (error) {
      if (isEnding) this.#forget(transfer);
      throw stepFailure(error);
    }
  }

  #transferFor(id: TransferId, { $case: kind }: TransferStep): Transfer {
    const key = transferKey(id);
    if (this.#ended.has(key) && !ENDINGS.includes(kind)) {
      throw failedPrecondition(
        `cannot continue, because the move of volume ${id.volume} has already finished or was cancelled on this node`,
      );
    }
    if (ENDINGS.includes(kind)) {
      this.#ended.add(key);
      if (this.#ended.size > MAX_TRANSFERS) this.#ended.delete(this.#ended.keys().next().value!);
    }
    const known = this.#transfers.get(key);
    if (known) return known;
    if (!ENDINGS.includes(kind)) {
      if (!BEGINNINGS.includes(kind)) {
        throw failedPrecondition(
          `the node's agent was restarted during the move of volume ${id.volume}, so the move cannot continue; run the move again`,
        );
      }
      if (this.#transfers.size >= MAX_TRANSFERS)
        throw failedPrecondition(
          `too many concurrent volume moves on this node (limit: ${MAX_TRANSFERS}); try again when another move has finished`,
        );
    }
    const transfer = new Transfer(new TransferContext(this.#node, id));
    this.#transfers.set(key, transfer);
    return transfer;
  }

  #forget(transfer: Transfer): void {
    const { key } = transfer.context;
    if (this.#transfers.get(key) === transfer) this.#transfers.delete(key);
  }
}

/** The steps of one transfer on this node. They run one after the other. */
class Transfer {
  readonly source: TransferSource;
  readonly #target: TransferTarget;
  readonly #steps = new Map<string, Promise<TransferResult>>();
  /** Aborts the steps that have been started. */
  #over = new AbortController();
  #idle: Promise<unknown> = Promise.resolve();

  constructor(readonly context: TransferContext) {
    this.source = new TransferSource(context);
    this.#target = new TransferTarget(context);
  }

  /** Starts a step, unless it was started before. @returns its result */
  start(step: TransferStep): Promise<TransferResult> {
    const name = nameOf(step);
    let result = this.#steps.get(name);
    if (!result) {
      const isEnding = ENDINGS.includes(step.$case);
      if (isEnding) void this.halt();
      const { signal } = this.#over;
      result = this.#idle.then(async () => {
        signal.throwIfAborted();
        const done = await this.#perform(step, signal);
        if (isEnding) {
          await this.context.endClaim();
          await this.context.node.volumes.guards?.end(this.context.key);
        }
        return done;
      });
      this.#steps.set(name, result);
      // The caller gets the error.
      this.#idle = result.catch(() => undefined);
    }
    return result;
  }

  /** Aborts the steps that have been started, and resolves when nothing runs any more. */
  async halt(): Promise<void> {
    this.#over.abort(new Error(`the move of volume ${this.context.id.volume} was stopped on this node`));
    this.#over = new AbortController();
    const close = async () => {
      await this.#target.close();
      await this.context.removeFolder();
    };
    // A step may wait for what the target receives, or may be about to listen.
    this.#idle = Promise.all([this.#idle, this.#target.close()])
      .then(close)
      .catch((error: Error) => this.context.node.log(`failed to clean up after a move: ${error.message}`, "warning"));
    await this.#idle;
  }

  async #perform(step: TransferStep, signal: AbortSignal): Promise<TransferResult> {
    switch (step.$case) {
      case "inspect":
        return this.source.inspect(signal);
      case "receive":
        return this.#target.receive(step.value, signal);
      case "copy":
        await this.source.copy(step.value, signal);
        return { bytes: this.source.sentBytes };
      case "sync":
        await this.#target.sync(signal);
        return {};
      case "commit":
        await this.#target.commit(signal);
        return {};
      case "retire":
        await this.source.retire(step.value.oldCopyName, signal);
        return {};
      case "discard":
        await this.#target.discard();
        return {};
      case "finish":
        await this.#target.finish();
        return {};
    }
  }
}

function nameOf(step: TransferStep): string {
  if (step.$case === "copy") return `copy ${step.value.pass} ${step.value.isFinal}`;
  return step.$case === "sync" ? `sync ${step.value.pass}` : step.$case;
}
