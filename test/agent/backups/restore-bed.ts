/** The set-up of tests of a node's part of a restore. */
import { randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import type { ExecutionContext } from "ava";
import { RestoreSteps } from "../../../src/agent/backups/restore-steps.js";
import { RestoreSwap } from "../../../src/agent/backups/restore-swap.js";
import type { Volume } from "../../../src/agent/volumes/contract.js";
import { MOVED_IN_LABEL, stagingName } from "../../../src/agent/volumes/transfer/move-marks.js";
import { TransferContext, type TransferNode } from "../../../src/agent/volumes/transfer/transfer-context.js";
import { RestoreStepRequest, type RestoreStepResponse } from "../../../src/api/generated/tswarm/v1/restores.js";
import { type BedNode, shell } from "../volumes/transfer-bed.js";

type Step = NonNullable<Parameters<typeof RestoreStepRequest.fromPartial>[0]["step"]>;

/** The restore of one volume. */
export class BedRestore {
  readonly id = randomBytes(8).toString("hex");
  readonly oldCopyName: string;
  readonly context: TransferContext;
  #steps: RestoreSteps;

  constructor(
    t: ExecutionContext,
    readonly node: BedNode,
    readonly name = `data-${randomBytes(4).toString("hex")}`,
  ) {
    this.oldCopyName = `${name}.before`;
    const { id: nodeId, stateDir, volumes } = node;
    const parts = { nodeId, stateDir, runDir: stateDir, isUnit: false, volumes, tasks: () => node.tasks };
    const options = { ...parts, log: (line: string) => t.log(line) } as TransferNode;
    this.context = new TransferContext(options, { moveId: this.id, volume: this.name });
    this.#steps = new RestoreSteps(options);
    t.teardown(() => this.#steps.stop());
  }

  /** Replaces the node's restores, as a restart of its agent does. */
  async restart(): Promise<void> {
    await this.#steps.stop();
    this.#steps = new RestoreSteps(this.context.node);
    this.#steps.start();
  }

  /** Asks the node for a step until it is done. */
  async step(step: Step): Promise<RestoreStepResponse> {
    const request = RestoreStepRequest.fromPartial({ restoreId: this.id, volume: this.name, step });
    for (;;) {
      const response = await this.#steps.step(request);
      if (response.isDone) return response;
    }
  }

  switch(): Promise<RestoreStepResponse> {
    return this.step({ $case: "switch", value: { oldCopyName: this.oldCopyName } });
  }

  /** Creates the node's own copy, with the file "old". */
  withOldCopy(): Promise<Volume> {
    return this.#create(this.name, "old", { tier: "db" });
  }

  /** Creates the node's own copy, and a staging volume with the file "new". @returns what switches them */
  async staged(): Promise<() => Promise<void>> {
    await this.withOldCopy();
    await this.#create(stagingName(this.context.id), "new", { [MOVED_IN_LABEL]: this.id });
    return () => new RestoreSwap(this.context).perform(this.oldCopyName);
  }

  /** Lists the files of each volume of this restore, by what its name has after the volume's. */
  async files(): Promise<Record<string, string>> {
    const { volumes } = await this.node.volumes.list();
    const own = volumes.filter(({ name }) => name.startsWith(this.name));
    return Object.fromEntries(own.map((one) => [one.name.slice(this.name.length), readdirSync(one.mountpoint).join()]));
  }

  /** Gives the volume to a task, which ends at once. */
  async use(): Promise<void> {
    const { volumes } = this.node;
    await volumes.checkExisting([this.name]);
    await volumes.hold({ taskId: this.id, name: "db.1" }, [{ name: this.name, driver: "", options: {}, labels: {} }]);
    await volumes.release(this.id);
  }

  async #create(name: string, file: string, labels: Record<string, string>): Promise<Volume> {
    const volume = await this.node.volumes.create({ name, driver: "", options: {}, labels });
    shell(volume.mountpoint, `echo rows >${file}`);
    return volume;
  }
}

/**
 * Stops a switch for ever at one point, as a crash does, and checks that a new agent gives the old copy its name back.
 * @param point counts the moments before and after each rename, and those before and after an engine's folder is moved
 * @returns false when the switch has fewer points
 */
export async function survivesCrash(t: ExecutionContext, node: BedNode, point: number): Promise<boolean> {
  const restore = new BedRestore(t, node);
  const perform = await restore.staged();
  const { volumes } = node;
  const rename = volumes.rename;
  const hasCrashed = await new Promise<boolean>((resolve, reject) => {
    let passed = 0;
    const pass = () => (passed++ === point ? new Promise<void>(() => resolve(true)) : Promise.resolve());
    const between = (work: () => Promise<void>) => pass().then(work).then(pass);
    volumes.rename = (from, to, labels, move) =>
      between(() => rename.call(volumes, from, to, labels, (...paths) => between(() => move(...paths))));
    perform().then(() => resolve(false), reject);
  });
  volumes.rename = rename;
  if (!hasCrashed) return false;
  await t.throwsAsync(restore.use(), { message: /is being restored on this node/ }, `at point ${point}`);
  await restore.restart();
  await t.throwsAsync(restore.switch(), { message: /was stopped|was restarted/ });
  t.deepEqual(await restore.files(), { "": "old" }, `at point ${point}`);
  t.deepEqual((await node.volume(restore.name))?.labels, { tier: "db" });
  await restore.use();
  return true;
}
