/** The leader's part of backups in the world of volumes. The nodes' restic is a script. */
import { status } from "@grpc/grpc-js";
import type { ExecutionContext } from "ava";
import { Secret } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { type BackupRun, type BackupStatus, BackupTarget } from "../../../src/api/generated/tswarm/v1/backups.js";
import {
  Consistency,
  type Damage,
  ResticService,
  type ResticStepRequest,
  ResticStepResponse,
  Snapshot,
} from "../../../src/api/generated/tswarm/v1/restic.js";
import { NodeVolume, type VolumeListRequest } from "../../../src/api/generated/tswarm/v1/volumes.js";
import { timestampOf } from "../../../src/api/time.js";
import type { NodeCaller } from "../../../src/manager/access/own-call.js";
import { BACKUPS as BACKUPS_FEATURE } from "../../../src/manager/features/storage/backups/feature.js";
import { LeaderBackups } from "../../../src/manager/features/storage/backups/leader-backups.js";
import { FEATURES } from "../../../src/manager/features.js";
import { recordRestore, type StateRestore } from "../../../src/manager/state-restore.js";
import { StatusError } from "../../../src/rpc/status-error.js";
import type { Transaction } from "../../../src/store/transaction.js";
import { seededBytes } from "../manual-clock.js";
import { type SpecDraft, VolumeWorld } from "../volumes/volume-world.js";

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const KEY = "0123456789abcdef0123456789abcdef";

/** Returns labels of backups, from their last words. */
export function labelled(settings: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(settings).map(([key, value]) => [`tswarm.backup.${key}`, value]));
}

export function mount(source: string, settings: Readonly<Record<string, string>>) {
  return { source, volumeOptions: { labels: labelled(settings) } };
}

export function stepName({ step }: ResticStepRequest): string {
  return step?.$case === "copy" ? (step.value.isLive ? "live copy" : "final pass") : step!.$case;
}

export class BackupWorld {
  readonly volumes: VolumeWorld;
  backups!: LeaderBackups;
  /** The steps that were done. */
  readonly done: ResticStepRequest[] = [];
  /** Called before each step. It may throw, or return false to leave the step unfinished. */
  onStep: (request: ResticStepRequest) => boolean | undefined = () => true;
  bytes = 1000;
  /** What the nodes measure. Other volumes take too long. */
  readonly sizes = new Map<string, number>();
  /** What a check finds. It gets the id of the newest snapshot. */
  damage: (newestId: string) => Partial<Damage> | undefined = () => undefined;
  warnings: string[] = [];
  /** What a repository lists. */
  stored: () => Partial<Snapshot>[] = () => [];
  /** Gives the answer to a step in place of the script, where a test has repositories. */
  answer: (request: ResticStepRequest) => Partial<ResticStepResponse> | undefined = () => undefined;
  /** Worlds with the same seed choose the same ids, from their next term on. */
  seed = 100;
  options!: ConstructorParameters<typeof LeaderBackups>[0];
  #newestId = "";
  /** What unfinished steps have read. */
  readBytes = 0;
  readonly #waiting = new Set<() => void>();
  #terms = 0;
  #calls = 0;

  private constructor(volumes: VolumeWorld) {
    this.volumes = volumes;
  }

  /** Starts the manager a with the target "nas", which is not nightly, and the service db on the volume "data" of node b. */
  static async of(t: ExecutionContext, draft: SpecDraft | null = {}): Promise<BackupWorld> {
    const world = new BackupWorld(await VolumeWorld.of(t));
    t.teardown(() => world.#endTerm());
    world.#beginTerm("a");
    await world.addSecret("key", `${KEY}\n`);
    await world.putTarget({ isNightly: false });
    world.done.length = 0;
    world.volumes.put("b");
    if (draft) await world.deploy("db", draft);
    return world;
  }

  async changeLeader(nodeId = "c", awayMs = 1): Promise<void> {
    await this.#endTerm();
    this.volumes.clock.advance(awayMs);
    await this.volumes.beginTerm();
    this.#beginTerm(nodeId);
    await this.settle();
  }

  /** Begins the first term after `tswarmd restore`. */
  async restoreState(restore: Omit<StateRestore, "timeMs">, load?: (tx: Transaction) => void): Promise<void> {
    const { store, clock } = this.volumes;
    await this.#endTerm();
    if (load) await store.update(load);
    const pending = { restore: { ...restore, timeMs: clock.now() }, forget: async () => {} };
    await recordRestore(store, pending, [BACKUPS_FEATURE]);
    this.#beginTerm("a");
    await this.settle();
  }

  async addSecret(name: string, text: string): Promise<void> {
    const secret = Secret.fromPartial({ id: `${name}-id`, spec: { annotations: { name }, data: Buffer.from(text) } });
    await this.volumes.store.update((tx) => tx.create("secret", secret));
  }

  async putTarget(settings: Partial<BackupTarget> = {}, isUpdate = false): Promise<readonly string[]> {
    const usual = { name: "nas", repository: "s3:host/bucket", passwordSecret: "key" };
    const target = BackupTarget.fromPartial({ ...usual, ...settings });
    const { warnings } = await this.backups.putTarget({ target, isUpdate });
    await this.settle();
    return warnings;
  }

  async deploy(name: string, draft: SpecDraft): Promise<void> {
    await this.volumes.deploy(name, draft);
    await this.settle();
  }

  /** Asks for a backup. @returns a function that gives its run */
  async start(volume = "data"): Promise<() => BackupRun> {
    const { id } = await this.backups.startBackup({ volume, target: "" });
    await this.settle();
    await this.pass(100);
    return () => this.backups.getBackupRun({ id }).run!;
  }

  status(volume = "data"): BackupStatus {
    return this.backups.getBackups().statuses.find((one) => one.volume === volume)!;
  }

  count(name: string): number {
    return this.done.filter((request) => stepName(request) === name).length;
  }

  hold(name: string): void {
    this.onStep = (request) => stepName(request) !== name;
  }

  fail(name: string): void {
    this.onStep = (request) => {
      if (stepName(request) === name) throw new StatusError(status.FAILED_PRECONDITION, "the repository is full");
      return true;
    };
  }

  /** Lets time pass at once, and then the few moments for which a run pauses between its phases. */
  async pass(ms: number): Promise<void> {
    for (const step of [ms, 25, 25]) {
      this.volumes.clock.advance(step);
      await this.settle();
    }
  }

  async settle(): Promise<void> {
    for (let seen = ""; seen !== `${this.volumes.store.version} ${this.#calls}`;) {
      seen = `${this.volumes.store.version} ${this.#calls}`;
      await this.backups.idle();
      await this.volumes.settle();
    }
  }

  #beginTerm(nodeId: string): void {
    const { store, clock, logged } = this.volumes;
    const caller = { ask: (method, request) => this.#answer(method.path, request) } as NodeCaller;
    const log = (line: string) => void logged.push(line);
    this.options = {
      store,
      clock,
      caller,
      random: seededBytes(this.seed + ++this.#terms),
      nodeId,
      log,
      features: FEATURES,
    };
    this.backups = new LeaderBackups(this.options);
    this.backups.start();
  }

  async #endTerm(): Promise<void> {
    const stopped = this.backups.stop();
    for (const wake of this.#waiting) wake();
    await stopped;
  }

  async #answer(path: string, request: { readonly nodeId: string }): Promise<unknown> {
    this.#calls++;
    const { nodeId } = request;
    if (this.volumes.silent.has(nodeId)) throw new StatusError(status.UNAVAILABLE, `node ${nodeId} does not answer`);
    if (path === ResticService.step.path) return this.#step(request as ResticStepRequest);
    const { name } = request as VolumeListRequest;
    const usage = this.sizes.has(name) ? { sizeBytes: this.sizes.get(name)! } : undefined;
    return {
      volumes: this.volumes.copies(name).includes(nodeId) ? [NodeVolume.fromPartial({ name, usage })] : [],
      problem: "",
    };
  }

  async #step(request: ResticStepRequest): Promise<ResticStepResponse> {
    const { clock } = this.volumes;
    if (this.onStep(request) === false) {
      let wake = () => {};
      await new Promise<void>((resolve) => {
        wake = resolve;
        this.#waiting.add(wake);
        clock.after(1000, wake);
      });
      this.#waiting.delete(wake);
      return ResticStepResponse.fromPartial({ progress: { bytes: this.readBytes } });
    }
    this.done.push(request);
    const answer = this.answer(request);
    if (answer) return ResticStepResponse.fromPartial({ isDone: true, ...answer });
    if (stepName(request) === "list") return ResticStepResponse.fromPartial({ isDone: true, snapshots: this.stored() });
    const consistency = CONSISTENCIES[stepName(request)];
    const facts = { id: `s${this.done.length}`, time: timestampOf(clock.now()), bytes: this.bytes };
    const snapshots = consistency === undefined ? [] : [Snapshot.fromPartial({ ...facts, consistency })];
    this.#newestId = snapshots[0]?.id ?? this.#newestId;
    const damage = stepName(request) === "check" ? this.damage(this.#newestId) : undefined;
    return ResticStepResponse.fromPartial({ isDone: true, snapshots, damage, warnings: this.warnings });
  }
}

const CONSISTENCIES: Readonly<Record<string, Consistency>> = {
  "final pass": Consistency.CONSISTENCY_STOPPED,
  "live copy": Consistency.CONSISTENCY_LIVE,
  dump: Consistency.CONSISTENCY_DUMP,
  copyState: Consistency.CONSISTENCY_DUMP,
};
