/** Drives one restore of a volume to its end. The node's steps can be repeated, so a new leader restarts the phase. */
import { status } from "@grpc/grpc-js";
import type { Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { ResticProgress } from "../../../../api/generated/tswarm/v1/restic.js";
import {
  VolumeRestore_Phase as Phase,
  type RestoreStepRequest,
  type RestoreStepResponse,
  RestoreStepsService,
  type VolumeRestore,
} from "../../../../api/generated/tswarm/v1/restores.js";
import { VolumeTransferService } from "../../../../api/generated/tswarm/v1/volume_transfer.js";
import { timestampMs } from "../../../../api/time.js";
import { taskName } from "../../../../model/labels/task-label.js";
import { withoutLoadOutput } from "../../../../model/status/program-output.js";
import { StatusError } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { NodeCaller } from "../../../access/own-call.js";
import { nodeNameOf } from "../../../calls/names.js";
import { isWanted } from "../../../task-rules/task-life.js";
import type { MoveDependencies } from "../volumes/move-run.js";
import {
  CALL_RETRY_MS,
  CALL_TIMEOUT_MS,
  CLEAN_UP_RETRY_MS,
  isTemporary,
  nodeError,
  SILENCE_LIMIT_MS,
} from "../volumes/operation-driver.js";
import { PINS } from "../volumes/records.js";
import { lateUser, STOP_POLL_MS } from "../volumes/volume-users.js";
import { noteLoad } from "./bad-backups.js";
import { loadOf } from "./dump-loader.js";
import { isRestoring, RESTORES } from "./records.js";
import { repositoryOf, targetFor } from "./repositories.js";
import { awaitedMigration, isGivenUp, stopUsers, usersOf, writeRestore } from "./restore-writes.js";

type RestoreStep = NonNullable<RestoreStepRequest["step"]>;

/** How long the record of an ended restore stays, for clients that follow it. The history keeps its outcome. */
const RECORD_KEPT_MS = 60 * 60_000;
/** How long a restore waits for schema migrations, and how often it looks. */
const SCHEMA_MIGRATION = { limitMs: 60 * 60_000, pollMs: 1000 };

/** Asks a node for a step of a restore. @throws StatusError */
export function askRestoreStep(
  caller: NodeCaller,
  { id, volume, nodeId }: Pick<VolumeRestore, "id" | "volume" | "nodeId">,
  step: RestoreStep,
): Promise<RestoreStepResponse> {
  return caller.ask(RestoreStepsService.step, { nodeId, restoreId: id, volume, step }, CALL_TIMEOUT_MS);
}

export class RestoreRun {
  progress: ResticProgress | undefined;
  activity: string | undefined;
  /** The service whose schema migration must end before the restored copy replaces the volume. */
  awaited: { readonly service: string; readonly sinceMs: number } | undefined;
  readonly #id: string;
  readonly #deps: MoveDependencies;
  /** The phase that the following field belongs to. */
  #phase: Phase | undefined;
  #heardMs = 0;

  constructor(id: string, dependencies: MoveDependencies) {
    this.#id = id;
    this.#deps = dependencies;
  }

  /**
   * Does the next thing that the restore needs.
   * @returns how long to pause before the next call; undefined when its record is gone
   */
  async advance(): Promise<number | undefined> {
    const { store } = this.#deps;
    const restore = store.view((read) => RESTORES.get(read, this.#id));
    if (!restore) return undefined;
    if (this.#phase !== restore.phase) {
      this.#phase = restore.phase;
      this.#heardMs = store.clock.now();
    }
    if (restore.phase === Phase.DONE || restore.phase === Phase.ABANDONED) return this.#expire(restore);
    try {
      if (!isRestoring(restore)) return await this.#cleanUp(restore);
      const node = store.view((read) => read.get("node", restore.nodeId));
      if (!node) return await this.#fail(restore, `node ${restore.nodeName} was removed`);
      if (node.status?.state === NodeState.DOWN && !awaitsNode(restore)) {
        return await this.#fail(restore, `node ${restore.nodeName} is down`);
      }
      if (restore.phase === Phase.STOPPING) return await this.#awaitUsers(restore);
      return await (restore.phase === Phase.FILLING ? this.#fill(restore) : this.#switch(restore));
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      if (!isRestoring(restore)) return CLEAN_UP_RETRY_MS;
      if (restore.loader && error.code === status.DATA_LOSS) {
        await store.update((tx) => noteLoad(tx, restore, store.clock.now(), nodeError(restore.nodeName, error)));
      }
      const isPatient = awaitsNode(restore) || store.clock.now() < this.#heardMs + SILENCE_LIMIT_MS;
      if (isTemporary(error) && isPatient) return CALL_RETRY_MS;
      return this.#write(restore, { phase: Phase.FAILED, error: nodeError(restore.nodeName, error) }, error);
    }
  }

  async #fill(restore: VolumeRestore): Promise<number> {
    const { volume, source, target, snapshot, labels } = restore;
    const repository = this.#deps.store.view((read) => repositoryOf(read, targetFor(read, source, target), source));
    const load = this.#deps.store.view((read) => loadOf(read, restore));
    const takesLabels = source === volume && Object.keys(labels).length === 0;
    const value = { repository, snapshot, labels, takesLabels, load };
    const { isDone, progress, activity } = await this.#ask(restore, { $case: "fill", value });
    this.activity = activity;
    this.progress = progress;
    if (!isDone) return 0;
    const nowMs = this.#deps.store.clock.now();
    const service = this.#deps.store.view((read) => awaitedMigration(read, restore));
    this.awaited = service === undefined ? undefined : { service, sinceMs: this.awaited?.sinceMs ?? nowMs };
    if (!this.awaited) return this.#write(restore, { phase: Phase.STOPPING });
    if (nowMs - this.awaited.sinceMs < SCHEMA_MIGRATION.limitMs) return SCHEMA_MIGRATION.pollMs;
    return this.#fail(
      restore,
      `the migration of service ${service} still runs after an hour; the restore was given up, so as not to interrupt that schema migration; restore again when the migration has ended`,
    );
  }

  async #awaitUsers(restore: VolumeRestore): Promise<number> {
    const { store, random } = this.#deps;
    const nowMs = store.clock.now();
    const users = store.view((read) => usersOf(read, restore).filter((task) => !isGivenUp(read, restore, task)));
    if (users.length === 0) return this.#write(restore, { phase: Phase.SWITCHING });
    const problem = store.view((read) => stopProblem(read, restore, users, nowMs));
    if (problem !== undefined) return this.#fail(restore, problem);
    // A lost node has returned with its task.
    if (users.some(isWanted)) {
      await store.update((tx) => {
        if (RESTORES.get(tx, restore.id)?.phase === Phase.STOPPING) stopUsers(tx, restore, { random, nowMs });
      });
    }
    return STOP_POLL_MS;
  }

  async #switch(restore: VolumeRestore): Promise<number> {
    const { nodeId, nodeName, oldCopyName } = restore;
    const { isDone, hasOldCopy } = await this.#ask(restore, { $case: "switch", value: { oldCopyName } });
    if (!isDone) return 0;
    const own = hasOldCopy ? [{ nodeId, nodeName, isRenamed: true }] : [];
    return this.#write(restore, { phase: Phase.SWITCHED, oldCopies: [...own, ...(await this.#formerCopy(restore))] });
  }

  /** Lets the former holder prepare to rename its copy. A failure is tolerated, since its disk may be what broke. */
  async #formerCopy(restore: VolumeRestore): Promise<VolumeRestore["oldCopies"]> {
    const { store, caller } = this.#deps;
    const nodeId = restore.fromNodeId;
    if (nodeId === "" || nodeId === restore.nodeId || restore.lostNodeIds.includes(nodeId)) return [];
    const copy = { nodeId, nodeName: store.view((read) => nodeNameOf(read, nodeId)) };
    try {
      const { isDone, hasOldCopy } = await askRestoreStep(
        caller,
        { ...restore, nodeId },
        { $case: "claim", value: {} },
      );
      return isDone && !hasOldCopy ? [] : [{ ...copy, isRenamed: isDone }];
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      return [{ ...copy, isRenamed: false }];
    }
  }

  /** Removes the staged copy or renames old ones, but never a copy that is pinned by now. @throws StatusError */
  async #cleanUp(restore: VolumeRestore): Promise<number> {
    const { store, caller } = this.#deps;
    const { id, volume, nodeId, fromNodeId, oldCopyName } = restore;
    const exists = (one: string) => store.view((read) => read.get("node", one) !== undefined);
    const isHolder = (one: string) => store.view((read) => PINS.get(read, volume)?.nodeId === one);
    const hasFailed = restore.phase === Phase.FAILED;
    const keeps = !hasFailed || (isHolder(nodeId) && nodeId !== fromNodeId);
    const step: RestoreStep = keeps ? { $case: "finish", value: {} } : { $case: "discard", value: {} };
    if (exists(nodeId) && !(await this.#ask(restore, step)).isDone) return 0;
    for (const copy of restore.oldCopies) {
      if (!copy.isRenamed || copy.nodeId === nodeId || !exists(copy.nodeId) || isHolder(copy.nodeId)) continue;
      const retire = { $case: "retire", value: { oldCopyName } } as const;
      const request = { nodeId: copy.nodeId, moveId: id, volume, step: retire };
      if (!(await caller.ask(VolumeTransferService.step, request, CALL_TIMEOUT_MS)).isDone) return 0;
    }
    return this.#write(restore, { phase: hasFailed ? Phase.ABANDONED : Phase.DONE });
  }

  async #expire({ id, since }: VolumeRestore): Promise<number> {
    const { store } = this.#deps;
    const leftMs = timestampMs(since) + RECORD_KEPT_MS - store.clock.now();
    if (leftMs > 0) return leftMs;
    await store.update((tx) => RESTORES.remove(tx, id));
    return 0;
  }

  async #ask(restore: VolumeRestore, step: RestoreStep): Promise<RestoreStepResponse> {
    const answer = await askRestoreStep(this.#deps.caller, restore, step);
    this.#heardMs = this.#deps.store.clock.now();
    return answer;
  }

  #fail(restore: VolumeRestore, error: string): Promise<number> {
    return this.#write(restore, { phase: Phase.FAILED, error });
  }

  async #write(
    restore: VolumeRestore,
    change: Parameters<typeof writeRestore>[2],
    nodeFailure?: Error,
  ): Promise<number> {
    const { store, random, log } = this.#deps;
    const { id, volume, nodeName, snapshot } = restore;
    await store.update((tx) => writeRestore(tx, restore, change, { random, nowMs: store.clock.now() }, nodeFailure));
    const now = store.view((read) => RESTORES.get(read, id));
    if (now?.phase === Phase.SWITCHED)
      log(`the volume ${volume} was restored on node ${nodeName} from backup ${snapshot?.id}`);
    if (now?.phase === Phase.FAILED)
      log(`the restore of volume ${volume} has failed: ${withoutLoadOutput(now.error)}`, "warning");
    return 0;
  }
}

/** Whether to wait for the node without a limit: in mid-switch, only it knows which copy has the volume's name. */
function awaitsNode({ phase, nodeId, fromNodeId }: VolumeRestore): boolean {
  return phase === Phase.SWITCHING && nodeId === fromNodeId;
}

function stopProblem(
  read: StoreReader,
  { since }: VolumeRestore,
  users: readonly Task[],
  nowMs: number,
): string | undefined {
  const lost = users.find(({ nodeId }) => read.get("node", nodeId)?.status?.state === NodeState.DOWN);
  if (lost) {
    return (
      `node ${nodeNameOf(read, lost.nodeId)} went down, and task ${taskName(lost)} may still run there; ` +
      "make sure that the host is off, then restore again"
    );
  }
  const late = lateUser(read, users, timestampMs(since), nowMs);
  return late && `task ${taskName(late)} did not stop in time`;
}
