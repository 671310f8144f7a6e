/** A leader that restores volumes, with nodes whose disks are in memory. */
import { status } from "@grpc/grpc-js";
import type { ExecutionContext } from "ava";
import { Secret } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { BackupTarget } from "../../../src/api/generated/tswarm/v1/backups.js";
import { Consistency, ResticService, ResticStepResponse } from "../../../src/api/generated/tswarm/v1/restic.js";
import {
  type RestoreStepRequest,
  type RestoreStepRequest_Load,
  RestoreStepResponse,
  StartRestoreRequest,
} from "../../../src/api/generated/tswarm/v1/restores.js";
import type { TransferStepRequest } from "../../../src/api/generated/tswarm/v1/volume_transfer.js";
import { NodeVolume, VolumeAccessService } from "../../../src/api/generated/tswarm/v1/volumes.js";
import type { NodeCaller } from "../../../src/manager/access/own-call.js";
import { TARGETS } from "../../../src/manager/features/storage/backups/records.js";
import { LeaderRestores } from "../../../src/manager/features/storage/backups/restore-service.js";
import { FEATURES } from "../../../src/manager/features.js";
import { addExtension } from "../../../src/manager/resource-records.js";
import { StatusError } from "../../../src/rpc/status-error.js";
import { seededBytes } from "../manual-clock.js";
import { type SpecDraft, VolumeWorld } from "../volumes/volume-world.js";

type Step = NonNullable<(RestoreStepRequest | TransferStepRequest)["step"]>;
export type Request = Partial<StartRestoreRequest>;

/** Adds restores to a world. Its one backup has the row "saved". */
export class Restores {
  /** Each step with its node, and the number of tasks of db that ran then. */
  readonly steps: string[] = [];
  /** The steps that get an error. */
  readonly failing = new Map<string, status>();
  backupSeconds = 1;
  failure = "no luck";
  refusal: StatusError["refusal"];
  consistency = Consistency.CONSISTENCY_STOPPED;
  /** What the last fill was to load. */
  load: RestoreStepRequest_Load | undefined;
  leader!: LeaderRestores;
  #terms = 0;

  private constructor(readonly world: VolumeWorld) {}

  /** @param wish the service db, on a volume of node a; undefined for a cluster without either */
  static async of(t: ExecutionContext, draft: SpecDraft | undefined): Promise<Restores> {
    const world = await VolumeWorld.of(t);
    await world.store.update((tx) => {
      const spec = { annotations: { name: "key" }, data: Buffer.from("k".repeat(32)) };
      tx.create("secret", Secret.fromPartial({ id: "key", spec }));
      addExtension(tx, TARGETS.kind);
      TARGETS.put(tx, BackupTarget.fromPartial({ name: "nas", repository: "/nas", passwordSecret: "key" }));
    });
    if (draft) {
      world.put("a");
      await world.deploy("db", draft);
    }
    const restores = new Restores(world);
    await restores.beginTerm();
    t.teardown(() => restores.leader.stop());
    return restores;
  }

  async beginTerm(): Promise<void> {
    await this.leader?.stop();
    const { store, logged } = this.world;
    const caller = { ask: (method, request) => this.#answer(method.path, request as never) } as NodeCaller;
    const random = seededBytes(100 + this.#terms++);
    this.leader = new LeaderRestores({
      store,
      clock: store.clock,
      features: FEATURES,
      caller,
      random,
      nodeId: "c",
      log: (line) => void logged.push(line),
    });
    this.leader.start();
  }

  ask(request: Request) {
    return this.leader.startRestore(StartRestoreRequest.fromPartial({ volume: "data", ...request }));
  }

  /** Starts a restore, and lets a second pass. @returns a function that reads its record */
  async start(request: Request = {}) {
    const { id } = (await this.ask({ isConfirmed: true, ...request })).restore!;
    await this.world.pass(1000);
    return () => this.leader.getRestore({ id }).restore!;
  }

  /** Lists the volumes of all nodes, each with its first row. */
  copies(): readonly string[] {
    return [...this.world.disks].flatMap(([node, disk]) =>
      [...disk].map(([name, { rows }]) => `${node} ${name.replace(/-\d+$/, "")} ${rows[0]}`).sort(),
    );
  }

  async #answer(path: string, request: { nodeId: string; name: string; volume: string; step: Step }): Promise<unknown> {
    const { world } = this;
    const { nodeId, name, volume, step } = request;
    if (world.silent.has(nodeId)) throw new StatusError(status.UNAVAILABLE, `node ${nodeId} does not answer`);
    const disk = world.disks.get(nodeId)!;
    if (path === VolumeAccessService.list.path) {
      return { volumes: disk.has(name) ? [NodeVolume.fromPartial({ ...disk.get(name), name })] : [], problem: "" };
    }
    if (path === ResticService.step.path) {
      const snapshots = [{ id: "0a1b2c3d", time: { seconds: this.backupSeconds }, consistency: this.consistency }];
      return ResticStepResponse.fromPartial({ isDone: true, snapshots });
    }
    const code = this.failing.get(step.$case);
    if (code !== undefined) throw new StatusError(code, this.failure, this.refusal);
    this.steps.push(`${step.$case} on ${nodeId}, ${world.running("db").length}`);
    const hasOldCopy = disk.has(volume);
    const rename = (from: string, to: string) => disk.has(from) && disk.set(to, disk.get(from)!).delete(from);
    if (step.$case === "fill") this.load = step.value.load;
    if (step.$case === "fill") world.put(nodeId, "staged", { rows: ["saved"] });
    if (step.$case === "switch" || step.$case === "retire") rename(volume, step.value.oldCopyName);
    if (step.$case === "switch") rename("staged", volume);
    if (step.$case === "discard") disk.delete("staged");
    return RestoreStepResponse.fromPartial({ isDone: true, hasOldCopy });
  }
}
