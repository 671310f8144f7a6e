/** Drives one move of a volume to its end. The nodes' steps can be repeated, so a new leader restarts the phase. */
import { status } from "@grpc/grpc-js";
import { NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { VolumeMove_Phase as Phase, type VolumeMove } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import {
  type TransferStepRequest,
  type TransferStepResponse,
  VolumeTransferService,
} from "../../../../api/generated/tswarm/v1/volume_transfer.js";
import { VolumeAccessService } from "../../../../api/generated/tswarm/v1/volumes.js";
import { timestampMs, timestampOf } from "../../../../api/time.js";
import { taskName } from "../../../../model/labels/task-label.js";
import { isUnderWay, OLD_COPY_KEPT_MS } from "../../../../model/volumes/volume-needs.js";
import { StatusError } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { NodeCaller } from "../../../access/own-call.js";
import type { Dependencies } from "../../../dependencies.js";
import { BUDGET_POLL_MS, BUDGET_WAIT_LIMIT_MS, waitedTooLong } from "../../../task-rules/budget.js";
import { plannedTasks, volumeGroup } from "./move-start.js";
import { failedMove, moveAfterPhase, stepsOf } from "./move-steps.js";
import { whyMoveWaits, writeMove } from "./move-writes.js";
import {
  CALL_RETRY_MS,
  CALL_TIMEOUT_MS,
  CLEAN_UP_RETRY_MS,
  isTemporary,
  nodeError,
  OperationDriver,
  SILENCE_LIMIT_MS,
} from "./operation-driver.js";
import { MOVES, PINS } from "./records.js";
import { lateUser, liveUsers, STOP_POLL_MS } from "./volume-users.js";

export interface MoveDependencies extends Dependencies<"store" | "random" | "log"> {
  readonly caller: NodeCaller;
}

const DOUBT_RETRY_MS = 1000;
/** How long the record of a failed move stays, so that people can read why it failed. */
const FAILURE_KEPT_MS = 60 * 60_000;
/** The pause before an old copy that could not be removed, or is still needed, is looked at again. */
const EXPIRY_RETRY_MS = 10 * 60_000;

export class MoveRun {
  readonly #id: string;
  readonly #deps: MoveDependencies;
  /** The phase and pass that the following fields belong to. */
  #stage = "";
  #answers: TransferStepResponse[] = [];
  #sendingBytes = 0;
  #heardMs = 0;

  constructor(id: string, dependencies: MoveDependencies) {
    this.#id = id;
    this.#deps = dependencies;
  }

  /** The bytes that the current pass has sent. */
  sentBytes({ phase, pass, volumes }: VolumeMove): number {
    if (this.#stage !== `${phase} ${pass}` || (phase !== Phase.COPYING && phase !== Phase.FINISHING)) return 0;
    return this.#answers.slice(0, volumes.length).reduce((sum, { bytes }) => sum + bytes, this.#sendingBytes);
  }

  /**
   * Does the next thing that the move needs.
   * @returns how long to pause before the next call; undefined when the move's record is gone
   */
  async advance(): Promise<number | undefined> {
    const { store } = this.#deps;
    const move = store.view((read) => MOVES.get(read, this.#id));
    if (!move) return undefined;
    // The move may have gone on after the time of a recovered state, so its clean-up could remove the only current
    // copy.
    if (store.view((read) => move.volumes.some(({ name }) => PINS.get(read, name)?.recoveryDoubt)))
      return DOUBT_RETRY_MS;
    if (this.#stage !== `${move.phase} ${move.pass}`) {
      this.#stage = `${move.phase} ${move.pass}`;
      this.#answers = [];
      this.#sendingBytes = 0;
      this.#heardMs = store.clock.now();
    }
    if (move.phase === Phase.DONE || move.phase === Phase.ABANDONED) return this.#expire(move);
    if (!isUnderWay(move)) return this.#cleanUp(move);
    const lost = store.view((read) => lostNode(move, read));
    if (lost !== undefined) return this.#fail(move, lost);
    return move.phase === Phase.STOPPING ? this.#awaitUsers(move) : this.#step(move);
  }

  async #step(move: VolumeMove): Promise<number> {
    const { store, caller } = this.#deps;
    const needsTasks = move.phase === Phase.CHECKING && this.#answers.length === move.volumes.length;
    const tasks = needsTasks ? store.view((read) => tasksAfter(move, read)) : [];
    const request = stepsOf(move, this.#answers, tasks)[this.#answers.length];
    if (!request) return this.#endPhase(move);
    try {
      const answer = await caller.ask(VolumeTransferService.step, request, CALL_TIMEOUT_MS);
      this.#heardMs = store.clock.now();
      this.#sendingBytes = answer.isDone || request.step?.$case !== "copy" ? 0 : answer.bytes;
      if (answer.isDone) this.#answers.push(answer);
      return 0;
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      if (isTemporary(error) && store.clock.now() < this.#heardMs + SILENCE_LIMIT_MS) return CALL_RETRY_MS;
      return this.#fail(move, stepError(move, request, error));
    }
  }

  async #endPhase(move: VolumeMove): Promise<number> {
    const { store } = this.#deps;
    const nowMs = store.clock.now();
    const next = moveAfterPhase(move, this.#answers, nowMs);
    const isDue = next.phase === Phase.STOPPING || move.budgetWait !== undefined;
    const budgetWait = isDue ? store.view((read) => whyMoveWaits(read, move, nowMs)) : undefined;
    if (budgetWait === undefined) return this.#write(move, next);
    if (budgetWait !== move.budgetWait) {
      return this.#write(move, { ...move, budgetWait, since: move.budgetWait ? move.since : timestampOf(nowMs) });
    }
    const isLate = nowMs > timestampMs(move.since) + BUDGET_WAIT_LIMIT_MS;
    return isLate ? this.#fail(move, waitedTooLong(budgetWait)) : BUDGET_POLL_MS;
  }

  async #awaitUsers(move: VolumeMove): Promise<number> {
    const { store } = this.#deps;
    const names = move.volumes.map(({ name }) => name);
    const users = store.view((read) => liveUsers(read, move.fromNodeId, names));
    const nowMs = store.clock.now();
    if (users.length === 0) return this.#write(move, moveAfterPhase(move, [], nowMs));
    const late = store.view((read) => lateUser(read, users, timestampMs(move.since), nowMs));
    return late ? this.#fail(move, `task ${taskName(late)} did not stop in time`) : STOP_POLL_MS;
  }

  /** Has the nodes rename the old copy or remove the partial one. An unreachable node does not delay the other. */
  async #cleanUp(move: VolumeMove): Promise<number> {
    const { store, caller } = this.#deps;
    let problem: string | undefined;
    let isDone = true;
    for (const [at, planned] of stepsOf(move, [], []).entries()) {
      const request = store.view((read) => dueCleanUp(move, planned, read));
      if (this.#answers[at] || !request) continue;
      try {
        const answer = await caller.ask(VolumeTransferService.step, request, CALL_TIMEOUT_MS);
        if (answer.isDone) this.#answers[at] = answer;
        else isDone = false;
      } catch (error) {
        if (!(error instanceof StatusError)) throw error;
        // "finish" need not succeed: the target forgets the transfer when it restarts.
        if (planned.step?.$case !== "finish") problem ??= stepError(move, request, error);
      }
    }
    if (problem === undefined) return isDone ? this.#write(move, moveAfterPhase(move, [], store.clock.now())) : 0;
    if (move.phase === Phase.SWITCHED) await this.#write(move, { ...move, error: problem });
    return CLEAN_UP_RETRY_MS;
  }

  async #expire(move: VolumeMove): Promise<number> {
    const { store, caller, log } = this.#deps;
    const isDone = move.phase === Phase.DONE;
    const leftMs = timestampMs(move.since) + (isDone ? OLD_COPY_KEPT_MS : FAILURE_KEPT_MS) - store.clock.now();
    if (leftMs > 0) return leftMs;
    for (const { name, oldCopyName } of isDone ? move.volumes : []) {
      // The source is gone, or somebody has put the old copy to use.
      if (store.view((read) => !read.get("node", move.fromNodeId) || PINS.get(read, oldCopyName))) continue;
      try {
        if (await this.#isLost(name)) return EXPIRY_RETRY_MS;
        await caller.ask(VolumeAccessService.remove, { nodeId: move.fromNodeId, name: oldCopyName }, EXPIRY_RETRY_MS);
        log(
          `the old copy that was kept after the move of volume ${name} has expired; removing volume ${oldCopyName} from node ${move.fromNodeName}`,
        );
      } catch (error) {
        if (!(error instanceof StatusError)) throw error;
        if (error.code !== status.NOT_FOUND) return EXPIRY_RETRY_MS;
      }
    }
    await store.update((tx) => MOVES.remove(tx, move.id));
    return 0;
  }

  /** Whether the volume's node no longer lists it. The old copy must then stay. @throws StatusError */
  async #isLost(name: string): Promise<boolean> {
    const { store, caller } = this.#deps;
    const nodeId = store.view((read) => PINS.get(read, name)?.nodeId);
    if (!nodeId) return false;
    if (!store.view((read) => read.get("node", nodeId))) return true;
    return (await caller.ask(VolumeAccessService.list, { nodeId, name }, CALL_TIMEOUT_MS)).volumes.length === 0;
  }

  #fail(move: VolumeMove, reason: string): Promise<number> {
    return this.#write(move, failedMove(move, reason, this.#deps.store.clock.now()));
  }

  async #write(move: VolumeMove, next: VolumeMove): Promise<number> {
    const { store, random, log } = this.#deps;
    await store.update((tx) => writeMove(tx, move, next, random, store.clock.now()));
    const now = store.view((read) => MOVES.get(read, move.id));
    if (now?.phase === move.phase) return 0;
    for (const { name } of move.volumes) {
      if (now?.phase === Phase.SWITCHED)
        log(`volume ${name} has moved from node ${move.fromNodeName} to ${move.toNodeName}`);
      if (now?.phase === Phase.FAILED) log(`the move of volume ${name} has failed: ${now.error}`, "warning");
    }
    return 0;
  }
}

/** Returns sample tasks of the services that will run on the target of a move. */
export function tasksAfter({ volumes }: VolumeMove, read: StoreReader) {
  const { slots } = volumeGroup(read, volumes[0]!.name);
  return plannedTasks([...new Map(slots.map((slot) => [slot.service.id, slot])).values()], read);
}

function lostNode(move: VolumeMove, read: StoreReader): string | undefined {
  for (const [id, name] of [
    [move.fromNodeId, move.fromNodeName],
    [move.toNodeId, move.toNodeName],
  ] as const) {
    const node = read.get("node", id);
    if (!node) return `node ${name} was removed`;
    if (node.status?.state === NodeState.DOWN) return `node ${name} is down`;
  }
  return undefined;
}

function stepError(move: VolumeMove, { nodeId }: TransferStepRequest, error: StatusError): string {
  return nodeError(nodeId === move.fromNodeId ? move.fromNodeName : move.toNodeName, error);
}

/** Returns what is still to be done of a step of a clean-up. A copy that has become the volume meanwhile must stay as it is. */
function dueCleanUp(
  move: VolumeMove,
  planned: TransferStepRequest,
  read: StoreReader,
): TransferStepRequest | undefined {
  const { nodeId, volume, step } = planned;
  if (!read.get("node", nodeId)) return undefined;
  if (PINS.get(read, volume)?.nodeId !== nodeId) return planned;
  if (step?.$case === "retire") return undefined;
  return nodeId === move.toNodeId ? { ...planned, step: { $case: "finish", value: {} } } : planned;
}

/** Runs all recorded moves while this manager leads. */
export class VolumeMover extends OperationDriver<VolumeMove, MoveRun> {
  constructor(dependencies: MoveDependencies) {
    super(dependencies, MOVES, "volume move", (id) => new MoveRun(id, dependencies));
  }

  sentBytes(move: VolumeMove): number {
    return this.get(move.id)?.sentBytes(move) ?? 0;
  }
}
