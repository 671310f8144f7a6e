/** Drives one run of a backup to its end. The node's steps can be repeated, so a new leader restarts the phase. */

import { type BackupRun, BackupRun_Phase as Phase } from "../../../../api/generated/tswarm/v1/backups.js";
import { type ResticProgress, ResticService, ResticStepRequest } from "../../../../api/generated/tswarm/v1/restic.js";
import { subjectText } from "../../../../model/backups/health.js";
import { tooLargeText } from "../../../../model/backups/nightly.js";
import { withoutOutput } from "../../../../model/status/program-output.js";
import { StatusError } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { scrubbed } from "../../../events/wording.js";
import { CALL_RETRY_MS, CALL_TIMEOUT_MS, isTemporary, nodeError, type Operation } from "../volumes/operation-driver.js";
import { noteFaulty } from "./bad-backups.js";
import { noteSize, sizeLimitOf } from "./nightly-sizes.js";
import { notEndedText, type ResticStep, type StepDependencies } from "./node-steps.js";
import { isRunning, RUNS, recordOf, TARGETS } from "./records.js";
import { repositoryOf } from "./repositories.js";
import { damagedIds, noteCheck } from "./repository-checks.js";
import { afterStep, failedRun, planRun, type RunAction } from "./run-plan.js";
import { writePlanned, writeRun } from "./run-writes.js";

/** How long a node may be out of reach before the run fails. It covers a change of leader, and a restart of the agent. */
const SILENCE_LIMIT_MS = 30_000;

export class BackupRunner implements Operation {
  readonly #id: string;
  readonly #deps: StepDependencies;
  readonly #termMs: number;
  /** The state of the run that the following fields belong to. */
  #seen: BackupRun | undefined;
  #progress: ResticProgress | undefined;
  #progressMs = 0;
  #heardMs = 0;

  /** @param termMs when this manager began to lead */
  constructor(id: string, dependencies: StepDependencies, termMs: number) {
    this.#id = id;
    this.#deps = dependencies;
    this.#termMs = termMs;
  }

  /** The progress of the run's current step. */
  progress(run: BackupRun): ResticProgress | undefined {
    return run === this.#seen ? this.#progress : undefined;
  }

  async advance(): Promise<number | undefined> {
    const { store, random } = this.#deps;
    const run = store.view((read) => RUNS.get(read, this.#id));
    if (!run || run.isClosed) return undefined;
    if (run !== this.#seen) {
      this.#seen = run;
      this.#progress = undefined;
      this.#heardMs = store.clock.now();
      this.#progressMs = this.#heardMs;
    }
    if (!isRunning(run)) return this.#close(run);
    const action = store.view((read) => this.#plan(run, read));
    if (action.kind === "wait") return action.pauseMs;
    if (action.kind === "ask") return this.#ask(run, action.step);
    await store.update((tx) => {
      // A job may have started since, or the run was cancelled.
      const current = RUNS.get(tx, run.id) === run ? this.#plan(run, tx) : undefined;
      if (current?.kind === "write") writePlanned(tx, current.runs, random, store.clock.now());
    });
    return 0;
  }

  #plan(run: BackupRun, read: StoreReader): RunAction {
    const { store, nodeId: selfId } = this.#deps;
    return planRun(run, read, { nowMs: store.clock.now(), selfId, termMs: this.#termMs, progressMs: this.#progressMs });
  }

  async #ask(run: BackupRun, step: ResticStep): Promise<number> {
    const { store, caller, clock } = this.#deps;
    const { id: runId, nodeId, volume } = run;
    try {
      const repository = store.view((read) => repositoryOf(read, TARGETS.get(read, run.target)!, volume));
      const record = store.view((read) => recordOf(read, run));
      const request = { nodeId, runId, volume, repository, step, damagedIds: damagedIds(record) };
      const answer = await caller.ask(ResticService.step, request, CALL_TIMEOUT_MS);
      this.#heardMs = store.clock.now();
      if ((answer.progress?.bytes ?? 0) !== (this.#progress?.bytes ?? 0)) this.#progressMs = this.#heardMs;
      this.#progress = answer.progress;
      if (!answer.isDone) {
        const readBytes = step.$case === "prepare" ? (answer.progress?.bytes ?? 0) : 0;
        if (run.hasSizeLimit && readBytes > sizeLimitOf(record)) await this.#giveUpTooLarge(run, readBytes);
        return 0;
      }
      await this.#write(run, (tx, nowMs) => {
        if (step.$case === "check") noteCheck(tx, run, step.value, answer.damage, clock.now());
        return afterStep(run, answer, tx, nowMs);
      });
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      if (isTemporary(error) && store.clock.now() < this.#heardMs + SILENCE_LIMIT_MS) return CALL_RETRY_MS;
      await this.#write(run, (tx, nowMs) => {
        noteFaulty(tx, run, error);
        return failedRun(run, errorText(run, error, tx), nowMs, isTemporary(error));
      });
    }
    return 0;
  }

  /** Ends the nightly backup of a volume that has too many files to be measured beforehand. */
  #giveUpTooLarge(run: BackupRun, readBytes: number): Promise<void> {
    return this.#write(run, (tx, nowMs) => {
      noteSize(tx, run, readBytes);
      return { ...failedRun(run, tooLargeText(readBytes), nowMs), isCanceled: true };
    });
  }

  /** Has the node end what it may still be doing. One that is out of reach does so by itself after a while. */
  async #close(run: BackupRun): Promise<number> {
    const { store, caller, log } = this.#deps;
    const { id: runId, nodeId, volume } = run;
    const hasTime = () => store.clock.now() < this.#heardMs + SILENCE_LIMIT_MS;
    try {
      const request = ResticStepRequest.fromPartial({ nodeId, runId, volume, step: { $case: "end", value: {} } });
      if (!(await caller.ask(ResticService.step, request, CALL_TIMEOUT_MS)).isDone && hasTime()) return 0;
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      if (isTemporary(error) && hasTime()) return CALL_RETRY_MS;
      log(notEndedText(run.nodeName, error));
    }
    await this.#write(run, () => ({ ...run, isClosed: true }));
    if (run.phase === Phase.FAILED) log(`the backup of ${subjectText(run)} has failed: ${run.error}`, "warning");
    else log(`${subjectText(run)} was backed up to ${run.target}`);
    return 0;
  }

  /** Nothing is written when the run has changed meanwhile, as when it was cancelled. */
  async #write(seen: BackupRun, next: (tx: Transaction, nowMs: number) => BackupRun): Promise<void> {
    const { store } = this.#deps;
    await store.update((tx) => {
      if (RUNS.get(tx, seen.id) === seen) writeRun(tx, next(tx, store.clock.now()));
    });
  }
}

/** The limit on a run's stored error. It leaves room for all that a node quotes of a dump's error output. */
const MAX_ERROR_LENGTH = 800;

/** The error of a dump quotes the command's output, which may show the task's secrets. Once the task is gone, those are no longer known. */
export function errorText({ nodeName, taskId }: BackupRun, error: StatusError, read: StoreReader): string {
  const text = nodeError(nodeName, error);
  const task = read.get("task", taskId);
  if (!task) return withoutOutput(text);
  return scrubbed(text, task.spec, task.serviceAnnotations?.name ?? "", read, [], MAX_ERROR_LENGTH);
}
