/** Serves the steps of backups on a node: starts each once, and keeps its result for the leader to ask again. */
import { createHash } from "node:crypto";
import { rmSync } from "node:fs";
import {
  type ResticStepRequest_Freeze as Freeze,
  ResticService,
  type ResticStepRequest,
  ResticStepResponse,
} from "../../api/generated/tswarm/v1/restic.js";
import { within } from "../../async/timeout.js";
import { volumeNameProblem } from "../../model/volumes/volume-name.js";
import { failedPrecondition, invalidArgument, unavailable } from "../../rpc/status-error.js";
import { type CallHandler, unaryHandler } from "../calls/call-handler.js";
import { Semaphore } from "../concurrency.js";
import { stepFailure } from "../volumes/volume-calls.js";
import { backupFilesHandler } from "./backup-files.js";
import { GroupFreeze } from "./group-freeze.js";
import { type BackupNode, type BackupStep, type BackupStepResult, backupsFolder, NodeBackup } from "./node-backup.js";

type Result = Promise<BackupStepResult>;

/** How long a call waits for its step. */
const WAIT_MS = 1000;
/** The limit on runs under way, and on ended ones that are remembered. */
const MAX_RUNS = 1024;
/** How many steps of each class run at once; the others wait. restic uses all cores, and some hundred MB. */
const MAX_AT_ONCE = 4;
/** A run that no leader has asked about for this long is ended. */
const ABANDONED_MS = 30 * 60_000;
const VOLUME_STEPS: readonly BackupStep["$case"][] = ["prepare", "copy", "dump"];
const SHORT_STEPS: readonly BackupStep["$case"][] = ["open", "list", "noteVolumes", "listVolumes"];

interface Run {
  readonly work: NodeBackup;
  readonly results: Map<string, Result>;
  readonly over: AbortController;
  readonly abandoned: NodeJS.Timeout;
  /** Settles when the steps that were started have ended. */
  idle: Promise<unknown>;
}

export class ResticSteps {
  readonly #node: BackupNode;
  readonly #runs = new Map<string, Run>();
  /** The runs that have ended, so that a late call of a former leader does not begin one again; each with its clean-up. */
  readonly #ended = new Map<string, Result>();
  /** The freezes that have not ended, by their groups. */
  readonly #freezes = new Map<string, GroupFreeze>();
  readonly #short = new Semaphore(MAX_AT_ONCE);
  readonly #long = new Semaphore(MAX_AT_ONCE);
  #isStopped = false;

  constructor(node: BackupNode) {
    this.#node = node;
  }

  get handlers(): readonly CallHandler[] {
    return [unaryHandler(ResticService.step, (request) => this.step(request)), backupFilesHandler(this.#node)];
  }

  /** Removes the dumps and caches that an earlier agent process has left. */
  start(): void {
    rmSync(backupsFolder(this.#node.stateDir), { recursive: true, force: true, maxRetries: 5 });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const key of [...this.#runs.keys()]) void this.#end(key);
    await Promise.all(this.#ended.values());
  }

  /** Starts a step unless it was started before, and waits a moment for its end. @throws StatusError */
  async step(request: ResticStepRequest): Promise<ResticStepResponse> {
    const { runId, volume, step } = request;
    this.#checkRunning();
    if (!step) throw invalidArgument("the node's tswarm does not support this step of a backup; upgrade the node");
    if (runId === "") throw invalidArgument("the backup has no ID");
    const key = createHash("sha256").update(runId).digest("hex").slice(0, 16);
    const result = step.$case === "end" ? this.#close(key) : this.#start(key, volume, step, request);
    try {
      const done = await within(WAIT_MS, result);
      const { progress, warnings = [] } = this.#runs.get(key)?.work ?? {};
      const lists = { snapshots: [...(done?.snapshots ?? [])], warnings: [...warnings] };
      return ResticStepResponse.fromPartial({ ...done, ...lists, isDone: !!done, progress });
    } catch (error) {
      this.#checkRunning();
      throw stepFailure(error);
    }
  }

  #checkRunning(): void {
    if (this.#isStopped) throw unavailable("the node's agent is stopping");
  }

  #start(key: string, volume: string, step: BackupStep, { repository, damagedIds }: ResticStepRequest): Result {
    const problem = volume === "" && !VOLUME_STEPS.includes(step.$case) ? undefined : volumeNameProblem(volume);
    if (problem !== undefined) throw invalidArgument(problem);
    if (!repository?.password)
      throw invalidArgument(
        "the manager sent this node a backup request without a repository or password; report this as a bug",
      );
    if (this.#ended.has(key)) throw failedPrecondition("the backup has ended on this node");
    const run = this.#runs.get(key) ?? this.#begin(key, volume);
    run.abandoned.refresh();
    const wanted = step.$case === "copy" ? step.value.freeze : undefined;
    if (wanted) this.#freezes.get(wanted.groupId)?.expect(wanted.volumes);
    // A run that turns out to need a stop takes both passes again.
    const name = wanted || (step.$case === "prepare" && step.value.freezes) ? `${step.$case} to freeze` : step.$case;
    const known = run.results.get(name);
    if (known) return known;
    const freeze = wanted && this.#freezeOf(wanted);
    const { signal } = run.over;
    const perform = async () => {
      signal.throwIfAborted();
      return run.work.perform(step, repository, damagedIds, signal, freeze);
    };
    // The final pass never waits, because its service is frozen or stopped.
    const isFinal = step.$case === "copy" && !step.value.isLive;
    const semaphore = SHORT_STEPS.includes(step.$case) ? this.#short : this.#long;
    const result = run.idle.then(() => (isFinal ? perform() : whenAdmitted(semaphore, perform, signal)));
    run.results.set(name, result);
    // The caller gets the error.
    run.idle = result.catch(() => undefined).then(() => freeze?.leave(volume));
    return result;
  }

  #freezeOf({ groupId, volumes, limitMs }: Freeze): GroupFreeze {
    const known = this.#freezes.get(groupId);
    if (known) return known;
    const freeze = new GroupFreeze(this.#node, limitMs);
    freeze.expect(volumes);
    freeze.thawed.addEventListener("abort", () => this.#freezes.delete(groupId));
    this.#freezes.set(groupId, freeze);
    return freeze;
  }

  #begin(key: string, volume: string): Run {
    if (this.#runs.size >= MAX_RUNS) {
      throw failedPrecondition(`too many concurrent backups on this node (limit: ${MAX_RUNS})`);
    }
    const run: Run = {
      work: new NodeBackup(this.#node, key, volume),
      results: new Map(),
      over: new AbortController(),
      abandoned: setTimeout(() => void this.#end(key), ABANDONED_MS).unref(),
      idle: Promise.resolve(),
    };
    this.#runs.set(key, run);
    return run;
  }

  /** Only the leader's word ends the guards: when this node gives a run up, its tasks may still be stopped. */
  async #close(key: string): Result {
    await this.#end(key);
    await this.#node.volumes.guards?.end(key);
    return {};
  }

  #end(key: string): Result {
    const ended = this.#ended.get(key) ?? this.#cleanUp(this.#runs.get(key));
    this.#runs.delete(key);
    this.#ended.set(key, ended);
    if (this.#ended.size > MAX_RUNS) this.#ended.delete(this.#ended.keys().next().value!);
    return ended;
  }

  async #cleanUp(run: Run | undefined): Result {
    if (!run) return {};
    clearTimeout(run.abandoned);
    run.over.abort(new Error("the backup was stopped on this node"));
    await run.idle;
    await run.work
      .removeFolder()
      .catch((error: Error) => this.#node.log(`failed to clean up after a backup: ${error.message}`, "warning"));
    return {};
  }
}

/** Runs work when the semaphore admits it. A run that is ended meanwhile does not wait for that. */
function whenAdmitted(semaphore: Semaphore, work: () => Result, signal: AbortSignal): Result {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const onAbort = () => reject(signal.reason);
    signal.addEventListener("abort", onAbort);
    const begin = () => {
      signal.removeEventListener("abort", onAbort);
      return work();
    };
    semaphore.run(begin).then(resolve, reject);
  });
}
