/** The set-up of tests of restic's steps: a node with a volume, a local target, and the leader's part of a run. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { BackupNode } from "../../../src/agent/backups/node-backup.js";
import { Restic, type ResticHost } from "../../../src/agent/backups/restic.js";
import { ResticSteps } from "../../../src/agent/backups/restic-steps.js";
import { TaskFreezes } from "../../../src/agent/task-freezes.js";
import { NodeVolumes } from "../../../src/agent/volumes/node-volumes.js";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  Repository,
  ResticStepRequest,
  type ResticStepResponse,
  type Snapshot,
} from "../../../src/api/generated/tswarm/v1/restic.js";
import { type BedOwner, shell, VARIED_FILES } from "../volumes/transfer-bed.js";

export type Step = NonNullable<Parameters<typeof ResticStepRequest.fromPartial>[0]["step"]>;

export const CREATE: Step = { $case: "open", value: { creates: true } };
export const OPEN: Step = { $case: "open", value: {} };
export const PREPARE: Step = { $case: "prepare", value: {} };
export const COPY: Step = { $case: "copy", value: {} };
export const COPY_LIVE: Step = { $case: "copy", value: { isLive: true } };
export const PRUNE: Step = { $case: "prune", value: {} };
export const LIST: Step = { $case: "list", value: {} };
export const END: Step = { $case: "end", value: {} };
export const NEVER: AbortSignal = new AbortController().signal;
/** restic 0.14 keeps no attributes of symbolic links. */
export const RESTORABLE_FILES = `${VARIED_FILES}\nsetfattr -h -x trusted.c relative`;

export class ResticBed {
  readonly nodeId = randomBytes(8).toString("hex");
  readonly folder = mkdtempSync(join(tmpdir(), "tswarm-restic it's $a%b-"));
  readonly stateDir = join(this.folder, "state");
  readonly target = join(this.folder, "target");
  readonly volumes = new NodeVolumes({ stateDir: this.stateDir, nodeId: this.nodeId });
  readonly freezes = new TaskFreezes();
  volume = "data";
  /** The volume's folder. */
  data = "";
  repository = Repository.fromPartial({ location: join(this.target, "volume-data"), password: "it's $ecret-0123" });
  /** The tasks that the node's worker has. */
  tasks: readonly Task[] = [];
  /** The backups that the leader knows to be damaged. */
  damagedIds: readonly string[] = [];
  steps: ResticSteps;
  readonly #node: BackupNode;

  private constructor(t: BedOwner) {
    const { nodeId, stateDir, volumes } = this;
    this.#node = {
      nodeId,
      nodeName: "node, one",
      stateDir,
      runDir: stateDir,
      isUnit: false,
      volumes,
      tasks: () => this.tasks,
      freezes: this.freezes,
      controller: () => undefined,
      log: (line) => t.log(line),
    };
    this.steps = new ResticSteps(this.#node);
    t.teardown(async () => {
      await this.steps.stop();
      rmSync(this.folder, { recursive: true, force: true });
    });
  }

  /** @param script fills the volume */
  static async of(t: BedOwner, script = "echo rows >table"): Promise<ResticBed> {
    const bed = new ResticBed(t);
    bed.markTarget();
    const draft = { name: bed.volume, driver: "", options: {}, labels: { tier: "db, main" } };
    bed.data = (await bed.volumes.create(draft)).mountpoint;
    shell(bed.data, script);
    return bed;
  }

  /** Makes the folder look like a target. Nodes only look for the cluster's repository, and creating one takes seconds. */
  markTarget(): void {
    mkdirSync(join(this.target, "cluster"), { recursive: true });
    writeFileSync(join(this.target, "cluster/config"), "");
  }

  /** Replaces the node's steps, as a restart of its agent does. */
  async restart(changes: Partial<BackupNode> = {}): Promise<void> {
    await this.steps.stop();
    this.steps = new ResticSteps({ ...this.#node, ...changes });
    this.steps.start();
  }

  request(runId: string, step: Step): ResticStepRequest {
    const { volume, repository, damagedIds } = this;
    return ResticStepRequest.fromPartial({ runId, volume, repository, damagedIds, step });
  }

  /** Asks for a step until it is done. */
  async answer(runId: string, step: Step): Promise<ResticStepResponse> {
    for (;;) {
      const answer = await this.steps.step(this.request(runId, step));
      if (answer.isDone) return answer;
    }
  }

  /** @returns the backups that the step has made or listed */
  async step(runId: string, step: Step): Promise<readonly Snapshot[]> {
    return (await this.answer(runId, step)).snapshots;
  }

  /** Runs steps as one run, and ends it. @returns the backups that they have made or listed */
  async run(...steps: readonly Step[]): Promise<readonly Snapshot[]> {
    const runId = randomBytes(8).toString("hex");
    const snapshots: Snapshot[] = [];
    try {
      for (const step of steps) snapshots.push(...(await this.step(runId, step)));
      return snapshots;
    } finally {
      await this.step(runId, END);
    }
  }

  restic(changes: Partial<ResticHost> = {}): Restic {
    const host = { nodeId: this.nodeId, folder: join(this.folder, "work"), unitFolder: undefined, ...changes };
    return new Restic(host, this.repository, this.volume);
  }

  /** @returns a new folder with the backup's files */
  async restore({ id }: Snapshot): Promise<string> {
    const folder = mkdtempSync(join(this.folder, "restored-"));
    await this.restic().restore(id, folder, NEVER);
    return folder;
  }

  /** The environment of a person who runs restic. */
  get environment(): NodeJS.ProcessEnv {
    const { location, password } = this.repository;
    return { PATH: "/usr/bin:/bin", RESTIC_REPOSITORY: location, RESTIC_PASSWORD: password };
  }

  byHand(...args: readonly string[]): string {
    return execFileSync("restic", ["--no-cache", ...args], { env: this.environment, encoding: "utf8", stdio: "pipe" });
  }
}
