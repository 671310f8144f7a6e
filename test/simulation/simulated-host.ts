/** One host of the simulated cluster: a machine with a disk, and on it, at times, a manager. */
import { MessageType } from "../../src/api/generated/raftpb/raft.js";
import { type Raft, RaftError } from "../../src/raft/node/raft.js";
import { LogDamagedError } from "../../src/raft/storage/log-storage.js";
import { MemoryKeyRing, makeDataKey } from "../../src/security/at-rest/key-ring.js";
import type { Proposal } from "../../src/store/proposer.js";
import type { Store } from "../../src/store/store.js";
import { MemoryDisk } from "../raft/disk/memory-disk.js";
import { type ManagerStart, startManager } from "./manager.js";
import { type DiskLatency, type ProcessDisk, processDisk } from "./process-disk.js";
import type { ProcessHost, SimulatedProcess } from "./process-host.js";
import { SeededRandom } from "./random.js";
import type { WatchedMachine } from "./watched-machine.js";
import type { RaftWorld } from "./world.js";

const USUAL_SYNC_MS = 1;

export interface Manager {
  readonly name: string;
  readonly process: SimulatedProcess;
  readonly raft: Raft<Proposal>;
  readonly store: Store;
  readonly machine: WatchedMachine<Proposal>;
  readBarrier(): Promise<void>;
  rotateKey(): Promise<void>;
}

export type HostState =
  | "down"
  | "starting"
  | "running"
  /** Its log is damaged: it stays down, and another host takes its place. */
  | "damaged"
  /** It learnt that it was removed. */
  | "removed";

export class SimulatedHost {
  readonly disk = new MemoryDisk();
  readonly machine: ProcessHost;
  readonly nodeId: string;
  readonly keys: MemoryKeyRing;
  state: HostState = "down";
  /** Whether the host is marked for removal from the cluster. */
  isLeaving = false;
  /** Whether the host has ever been a running member. From then on, its disk must record its membership. */
  hasRun = false;
  /** Whether a sector of the host's disk has ever been corrupted. */
  wasCorrupted = false;
  copiedDisk: MemoryDisk | undefined;
  /** The highest index that the disk may have held before it was rolled back. */
  owes = 0;
  manager: Manager | undefined;
  readonly #world: RaftWorld;
  readonly #random: SeededRandom;
  readonly #pace: DiskLatency = { syncMs: USUAL_SYNC_MS };
  #processDisk: ProcessDisk | undefined;
  #whenPowerFails: (() => void) | undefined;
  #fatalMessage: MessageType | undefined;

  constructor(
    world: RaftWorld,
    readonly name: string,
  ) {
    this.#world = world;
    this.#random = new SeededRandom(world.seed, `host ${name}`);
    this.nodeId = `node-${name}`;
    this.machine = world.makeMachine(name, (type) => this.sent(type));
    this.keys = new MemoryKeyRing(makeDataKey(this.#random.bytes));
  }

  /** Whether the manager is running or starting. */
  get isUp(): boolean {
    return this.state === "running" || this.state === "starting";
  }

  start(how: ManagerStart, probe: (address: string) => Promise<void>): void {
    if (this.state === "damaged" || this.state === "removed") return;
    const process = this.machine.start();
    const disk = processDisk(this.disk, process, this.#pace, this.#random, () => {
      if (process.isAlive) this.#died("power fails in a disk operation");
    });
    this.#processDisk = disk;
    this.state = "starting";
    this.#world.trace.note(this.name, `starts (${how.kind})`);
    const context = { world: this.#world, host: this, process, disk, random: this.#random, start: how, probe };
    startManager(context).then(
      (manager) => {
        if (!process.isAlive) return;
        this.#world.begun(manager, context);
        this.manager = manager;
        this.state = "running";
        this.hasRun = true;
        this.#world.trace.note(this.name, `runs as member ${manager.raft.id}, applied ${manager.machine.applied}`);
      },
      (error: unknown) => {
        if (process.isAlive) this.#failedToStart(error);
      },
    );
  }

  crash(how: "power" | "kill"): void {
    if (!this.isUp) return;
    if (how === "power") this.#processDisk?.losePower();
    else this.#processDisk?.kill();
    this.#died(how === "power" ? "power fails" : "is killed");
  }

  /** Fails the power after this many more mutating disk operations. @param then called once the power has failed */
  failPowerAfter(operations: number, then: () => void): void {
    if (!this.isUp) return;
    this.#whenPowerFails = then;
    this.#processDisk?.failPowerAfter(operations);
  }

  /** Stops the manager gracefully. @param then called once it has stopped */
  stop(then: () => void): void {
    const { manager } = this;
    if (!manager) return;
    this.#world.trace.note(this.name, "is asked to stop");
    this.#world.end(manager).then(
      () => {
        if (!manager.process.isAlive) return;
        this.#processDisk?.kill();
        this.#died("has stopped");
        then();
      },
      (error: unknown) => {
        if (manager.process.isAlive)
          this.#world.rules.broken("members stop", `${this.name}: ${(error as Error).stack}`);
      },
    );
  }

  rotateKey(): void {
    const { manager } = this;
    if (!manager) return;
    this.keys.add(makeDataKey(this.#random.bytes));
    manager.rotateKey().then(
      () => {
        if (manager.process.isAlive) this.#world.trace.note(this.name, "seals with a new key");
      },
      (error: unknown) => {
        if (manager.process.isAlive) this.#world.trace.note(this.name, `has no new key: ${(error as Error).message}`);
      },
    );
  }

  /** Fails the power right after a message of this type is sent. @param then called once the power has failed */
  failPowerAfterSending(type: MessageType, then: () => void): void {
    if (!this.isUp) return;
    this.#fatalMessage = type;
    this.#whenPowerFails = then;
  }

  /** Called after this host has sent a message. */
  sent(type: MessageType): void {
    if (type !== this.#fatalMessage || !this.isUp) return;
    this.#fatalMessage = undefined;
    this.#processDisk?.losePower();
    this.#died(`power fails after a ${MessageType[type]}`);
  }

  slowDisk(syncMs: number, forMs: number): void {
    this.#pace.syncMs = syncMs;
    this.#world.time.after(forMs, () => {
      if (this.#pace.syncMs === syncMs) this.#pace.syncMs = USUAL_SYNC_MS;
    });
  }

  takeSnapshot(): void {
    const { manager } = this;
    manager?.raft.takeSnapshot().then(
      ({ index }) => {
        if (manager.process.isAlive) this.#world.trace.note(this.name, `took a snapshot of ${index}`);
      },
      (error: unknown) => {
        if (manager.process.isAlive) this.#world.trace.note(this.name, `took no snapshot: ${(error as Error).message}`);
      },
    );
  }

  /** Called when the manager learns that it was removed from the cluster. */
  wasRemoved(): void {
    this.#processDisk?.kill();
    this.#died("learns that it was removed");
    this.state = "removed";
    if (!this.isLeaving) this.#world.rules.broken("who is removed was meant to be", `${this.name} was removed`);
  }

  /** Called when the manager exits with an error. */
  failed(error: Error): void {
    this.#processDisk?.kill();
    this.#died(`ends: ${error.message}`);
    if (this.wasCorrupted && isDamage(error)) this.state = "damaged";
    else this.#world.rules.broken("members go on", `${this.name}: ${error.stack ?? error.message}`);
  }

  /** All faults of this host end. */
  heal(): void {
    this.machine.unpause();
    this.machine.setClockRate(1);
    this.#processDisk?.failPowerAfter(Number.POSITIVE_INFINITY);
    this.#whenPowerFails = undefined;
    this.#fatalMessage = undefined;
    this.#pace.syncMs = USUAL_SYNC_MS;
  }

  #died(how: string): void {
    this.#world.trace.note(this.name, how);
    this.machine.kill();
    this.manager = undefined;
    this.state = "down";
    const then = this.#whenPowerFails;
    this.#whenPowerFails = undefined;
    this.#fatalMessage = undefined;
    then?.();
  }

  #failedToStart(error: unknown): void {
    const { rules, trace } = this.#world;
    this.#processDisk?.kill();
    this.machine.kill();
    if (error instanceof RaftError && error.code === "removed") {
      this.wasRemoved();
    } else if (isDamage(error)) {
      trace.note(this.name, `does not start: ${error.message}`);
      this.state = "damaged";
      if (!this.wasCorrupted) {
        rules.broken("power failures harm no log", `${this.name} does not start: ${error.message}`);
      }
    } else {
      this.state = "down";
      rules.broken("members start", `${this.name}: ${error instanceof Error ? error.stack : String(error)}`);
    }
  }
}

function isDamage(error: unknown): error is LogDamagedError {
  return error instanceof LogDamagedError || (error instanceof Error && error.cause instanceof LogDamagedError);
}
