/** Answers VolumeAccess and VolumeTransfer for one agent process, as volumes.proto and volume_transfer.proto specify them. */
import { type CallHandler, unaryHandler } from "../../../src/agent/calls/call-handler.js";
import {
  type TransferStepRequest_Copy as CopyStep,
  type TransferStepRequest,
  TransferStepResponse,
  VolumeTransferService,
} from "../../../src/api/generated/tswarm/v1/volume_transfer.js";
import { NodeVolume, VolumeAccessService } from "../../../src/api/generated/tswarm/v1/volumes.js";
import { failedPrecondition, notFound } from "../../../src/rpc/status-error.js";
import type { SimulatedProcess } from "../../simulation/process-host.js";
import type { SeededRandom } from "../../simulation/random.js";
import type { ClusterWorld } from "../cluster-world.js";
import type { Copy, SimulatedDisk } from "./disk.js";

type Step = NonNullable<TransferStepRequest["step"]>;
type StepResult = Partial<TransferStepResponse>;

/** What a target offers to the source of a transfer. */
export interface Receiver {
  readonly process: SimulatedProcess;
  readonly staged: Copy;
}

interface Transfer {
  readonly steps: Map<string, Promise<StepResult>>;
  /** From then on, only the steps that end a transfer do anything. */
  hasEnded?: true;
}

const WAIT_MS = 1000;
const BEGINNINGS: readonly Step["$case"][] = ["inspect", "receive"];
const ENDINGS: readonly Step["$case"][] = ["retire", "discard", "finish"];
/** The chance that a step fails by itself, as on a full disk. */
const FAILURE_CHANCE = 0.02;
export const STAGING_SUFFIX = ".incoming-";

export class SimulatedNodeVolumes {
  readonly #world: ClusterWorld;
  readonly #disk: SimulatedDisk;
  readonly #process: SimulatedProcess;
  readonly #random: SeededRandom;
  readonly #transfers = new Map<string, Transfer>();

  constructor(world: ClusterWorld, disk: SimulatedDisk, process: SimulatedProcess, random: SeededRandom) {
    this.#world = world;
    this.#disk = disk;
    this.#process = process;
    this.#random = random;
  }

  get handlers(): readonly CallHandler[] {
    const briefly = <T>(effect: () => T) => this.#process.whenDone(this.#random.between(1, 30), effect);
    return [
      unaryHandler(VolumeAccessService.list, ({ name }) => briefly(() => ({ volumes: this.#list(name), problem: "" }))),
      unaryHandler(VolumeAccessService.remove, ({ name }) => briefly(() => this.#remove(name))),
      unaryHandler(VolumeTransferService.step, (request) => this.#step(this.#world.flaws.step?.(request) ?? request)),
    ];
  }

  #list(only: string): readonly NodeVolume[] {
    const names = [...this.#disk.copies.keys()].filter((name) => only === "" || name === only);
    return names.map((name) => NodeVolume.fromPartial({ name, driver: "local" }));
  }

  #remove(name: string): object {
    const copy = this.#disk.copies.get(name);
    if (!copy) throw notFound(`no such volume: ${name}`);
    this.#checkUnused(name, copy);
    this.#world.volumes!.removed(this.#disk.nodeId, name, copy);
    this.#disk.copies.delete(name);
    return {};
  }

  async #step({ moveId, volume, step }: TransferStepRequest): Promise<TransferStepResponse> {
    const kind = step!.$case;
    const key = `${moveId} ${volume}`;
    const isEnding = ENDINGS.includes(kind);
    if (!this.#transfers.has(key) && !isEnding && !BEGINNINGS.includes(kind)) {
      throw failedPrecondition(`the agent was restarted during the move of volume ${volume}`);
    }
    const transfer: Transfer = this.#transfers.get(key) ?? { steps: new Map() };
    this.#transfers.set(key, transfer);
    const checkOpen = () => {
      if (transfer.hasEnded && !isEnding) throw failedPrecondition(`the move of volume ${volume} has ended`);
    };
    checkOpen();
    if (isEnding) transfer.hasEnded = true;
    const name = "pass" in step!.value ? `${kind} ${step!.value.pass}` : kind;
    let result = transfer.steps.get(name);
    if (!result) {
      const effect = this.#begin(moveId, volume, step!);
      result = this.#process.whenDone(this.#durationMs(step!), () => {
        checkOpen();
        if (!this.#random.chance(FAILURE_CHANCE)) return effect();
        throw failedPrecondition(`${kind} has failed: input/output error`);
      });
      transfer.steps.set(name, result);
      result.catch(() => isEnding && transfer.steps.delete(name));
    }
    const done = await Promise.race([result, this.#process.whenDone(WAIT_MS, () => undefined)]);
    return TransferStepResponse.fromPartial({ ...done, isDone: done !== undefined });
  }

  #durationMs(step: Step): number {
    const isLong = step.$case === "copy" ? !step.value.isFinal : this.#random.chance(0.1);
    return this.#random.between(5, isLong ? 3000 : 300);
  }

  /** Begins a step. @returns what happens at its end */
  #begin(moveId: string, name: string, step: Step): () => StepResult {
    const disk = this.#disk;
    const { receivers } = this.#world.volumes!;
    const staging = `${name}${STAGING_SUFFIX}${moveId}`;
    const sync = () => {
      const staged = this.#existing(staging);
      staged.synced = staged.writes.length;
    };
    const effects: Readonly<Record<Exclude<Step["$case"], "copy" | "retire">, () => StepResult | undefined>> = {
      inspect: () => ({ bytes: this.#existing(name).writes.length }),
      receive: () => {
        this.#checkFree(name);
        const staged: Copy = { writes: [], synced: 0, movedIn: moveId };
        disk.copies.set(staging, staged);
        return { address: this.#process.host.name, port: receivers.push({ process: this.#process, staged }) };
      },
      sync: () => void sync(),
      commit: () => {
        this.#checkFree(name);
        sync();
        disk.rename(staging, name);
      },
      discard: () => {
        for (const one of [name, staging]) if (disk.copies.get(one)?.movedIn === moveId) disk.copies.delete(one);
      },
      finish: () => void disk.copies.delete(staging),
    };
    if (step.$case === "copy") return this.#copy(name, step.value);
    if (step.$case === "retire") return () => this.#retire(name, step.value.oldCopyName);
    return () => effects[step.$case]() ?? {};
  }

  /** A pass takes what the volume holds when it begins. Unlike a real node, this one trusts the leader that the users have ended. */
  #copy(name: string, { address, port }: CopyStep): () => StepResult {
    const writes = this.#disk.copies.get(name)?.writes.slice();
    return () => {
      const { process, staged } = this.#world.volumes!.receivers[port - 1]!;
      if (!writes) throw failedPrecondition(`volume ${name} is missing on this node`);
      if (!process.isAlive || !this.#world.network.passes(this.#process.host.name, address)) {
        throw failedPrecondition("lost the connection to the target");
      }
      staged.writes = writes;
      return { bytes: writes.length };
    };
  }

  #retire(name: string, oldCopyName: string): StepResult {
    const copy = this.#disk.copies.get(name);
    if (!copy || this.#disk.copies.has(oldCopyName)) return {};
    this.#checkUnused(name, copy);
    this.#disk.rename(name, oldCopyName);
    this.#world.volumes!.retired(copy, this.#disk.nodeId, oldCopyName);
    return {};
  }

  #existing(name: string): Copy {
    const copy = this.#disk.copies.get(name);
    if (!copy) throw failedPrecondition(`volume ${name} is missing on this node`);
    return copy;
  }

  #checkFree(name: string): void {
    if (this.#disk.copies.has(name)) throw failedPrecondition(`volume ${name} already exists on this node`);
  }

  #checkUnused(name: string, copy: Copy): void {
    const [user] = this.#disk.usersOf(copy);
    if (user) throw failedPrecondition(`volume ${name} is in use by task ${user.id}`);
  }
}
