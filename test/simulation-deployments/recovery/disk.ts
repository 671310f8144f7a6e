/**
 * The data of one host. Named volumes are the agent's real ones, in a folder. Directories and the steps of a move are
 * simulated, because all hosts share one file system and no program may be started. Each copy has one file of rows.
 */
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type CallHandler, unaryHandler } from "../../../src/agent/calls/call-handler.js";
import { LOCAL_DRIVER, noSuchVolume, type Volume } from "../../../src/agent/volumes/contract.js";
import { NodeVolumes } from "../../../src/agent/volumes/node-volumes.js";
import {
  MOVED_IN_LABEL,
  MOVED_OUT_LABEL,
  ownLabels,
  stagingName,
} from "../../../src/agent/volumes/transfer/move-marks.js";
import { volumeAccess } from "../../../src/agent/volumes/volume-calls.js";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  type TransferStepRequest,
  TransferStepResponse,
  VolumeTransferService,
} from "../../../src/api/generated/tswarm/v1/volume_transfer.js";
import { readIfExists } from "../../../src/host/missing-file.js";
import { failedPrecondition } from "../../../src/rpc/status-error.js";

const ROWS = "rows";
const ENDINGS = ["retire", "discard", "finish"];

export function readRows({ mountpoint }: Pick<Volume, "mountpoint">): readonly string[] {
  return readIfExists(join(mountpoint, ROWS))?.match(/.+/g) ?? [];
}

export function appendRow({ mountpoint }: Pick<Volume, "mountpoint">, row: string): void {
  appendFileSync(join(mountpoint, ROWS), `${row}\n`);
}

function writeRows({ mountpoint }: Pick<Volume, "mountpoint">, rows: readonly string[]): void {
  writeFileSync(join(mountpoint, ROWS), rows.map((row) => `${row}\n`).join(""));
}

export class Disk {
  readonly volumes: NodeVolumes;
  readonly handlers: readonly CallHandler[];
  readonly #directories = new Map<string, Volume>();
  readonly #recorded = new Set<string>();
  /** The steps that are done, by move and step. A repeated step does nothing. */
  readonly #steps = new Map<string, Partial<TransferStepResponse>>();

  /** @param diskOf finds the disk of another node */
  constructor(
    private readonly stateDir: string,
    nodeId: string,
    tasks: () => readonly Task[],
    private readonly diskOf: (nodeId: string) => Disk,
  ) {
    this.volumes = new NodeVolumes({ stateDir, nodeId, tasks });
    const recorded = this.#recorded;
    const directories = {
      get names() {
        return [...recorded];
      },
      find: async (name: string, keeps = false) => {
        if (keeps && this.#directories.has(name)) recorded.add(name);
        return this.#directories.get(name);
      },
      use: async (name: string) => {
        if (!this.#directories.has(name)) throw noSuchVolume(name);
        recorded.add(name);
      },
      forget: (name: string) => void recorded.delete(name),
    };
    Object.assign(this.volumes, { directories });
    const step = unaryHandler(VolumeTransferService.step, (request) => this.#step(request));
    this.handlers = [...volumeAccess(this.volumes), step];
  }

  async find(name: string): Promise<Volume | undefined> {
    return this.#directories.get(name) ?? (await this.volumes.list(name)).volumes[0];
  }

  /** Does what a person does with mkdir and rsync. */
  putDirectory(name: string, rows: readonly string[]): void {
    const mountpoint = join(this.stateDir, "srv", name);
    mkdirSync(mountpoint, { recursive: true });
    writeRows({ mountpoint }, rows);
    const facts = { driver: LOCAL_DRIVER, options: {}, labels: {}, createdMs: Date.now(), users: [] };
    if (!this.#directories.has(name)) this.#directories.set(name, { name, mountpoint, ...facts });
  }

  async #step(request: TransferStepRequest): Promise<TransferStepResponse> {
    const { moveId, volume, step } = request;
    const key = (kind: string): string => `${moveId} ${volume} ${kind}`;
    const own = key(`${step!.$case}${"pass" in step!.value ? step!.value.pass : ""}`);
    if (!ENDINGS.includes(step!.$case) && ENDINGS.some((kind) => this.#steps.has(key(kind))))
      throw failedPrecondition(`the move of volume ${volume} has ended on this node`);
    if (!this.#steps.has(own)) this.#steps.set(own, await this.#perform(request));
    return TransferStepResponse.fromPartial({ ...this.#steps.get(own), isDone: true });
  }

  /** Leaves the names, labels and claims that the agent's transfers leave. */
  async #perform({ moveId, volume: name, step }: TransferStepRequest): Promise<Partial<TransferStepResponse>> {
    const { volumes } = this;
    const staging = stagingName({ moveId, volume: name });
    const existing = async (disk: Disk, one: string): Promise<Volume> =>
      (await disk.find(one)) ?? Promise.reject(failedPrecondition(`volume ${one} is missing on this node`));
    const rename = (from: string, to: string, labels: Volume["labels"]): Promise<void> =>
      volumes.rename(from, to, labels, async () => {});
    switch (step?.$case) {
      case "inspect":
        return { bytes: 1000, labels: ownLabels(await existing(this, name)) };
      case "receive": {
        if (await this.find(name)) throw failedPrecondition(`volume ${name} already exists on this node`);
        const labels = { ...step.value.labels, [MOVED_IN_LABEL]: moveId };
        await volumes.create({ name: staging, driver: "", options: {}, labels });
        return { address: "192.0.2.1", port: 1 };
      }
      case "copy":
        writeRows(await existing(this.diskOf(step.value.toNodeId), staging), readRows(await existing(this, name)));
        if (step.value.isFinal) await volumes.claims.add(name, moveId);
        return { bytes: 1000 };
      case "commit":
        await volumes.claims.add(name, moveId);
        await rename(staging, name, (await existing(this, staging)).labels);
        return {};
      case "retire":
        if (volumes.claims.has(name, moveId)) {
          const labels = { ...ownLabels(await existing(this, name)), [MOVED_OUT_LABEL]: moveId };
          await volumes.dropEndedUsers(name);
          await rename(name, step.value.oldCopyName, labels);
        }
        break;
      case "discard":
      case "finish":
        for (const one of step.$case === "discard" && volumes.claims.has(name, moveId) ? [name, staging] : [staging])
          if ((await this.find(one))?.labels[MOVED_IN_LABEL] === moveId) await volumes.remove(one);
        break;
      default:
        return {};
    }
    await volumes.claims.end(name, moveId);
    return {};
  }
}
