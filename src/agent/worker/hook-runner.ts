/**
 * Runs the hooks of one task, one after the other and within a time limit. The task's report says when they have succeeded, so that the next
 * agent repeats only those of which that is not on record.
 */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { aborted } from "../../async/timeout.js";
import { answeredFailure, preStopAnswer, preStopRequest } from "../../model/hooks/early-pre-stop.js";
import { type Hook, type HookKey, hookLimitMs, hooksOf } from "../../model/hooks/lifecycle-hooks.js";
import { taskLabel } from "../../model/labels/task-label.js";
import { withoutValues } from "../../model/secrets/hidden-values.js";
import { type Failure, failureText } from "../../model/status/task-failure.js";
import { readReport, type TaskStep } from "../../model/status/task-report.js";
import { CANNOT_RUN, type CheckResult, commandFailure } from "../health/health-text.js";
import type { TaskController } from "../runtime/contract.js";
import type { TaskDependencies } from "./task-dependencies.js";

/** How much of the end of a hook's output its error quotes. */
const MAX_OUTPUT = 380;
/** A hook dies with its task, and the runtime may report the hook's end this much earlier. */
const END_NOTICE_MS = 1000;
/** A task that is stopped later than this after a requested `pre_stop` may have become a primary again. */
const HANDED_OVER_MS = 10_000;

/** How the hooks of one key have ended; empty after a success. */
type HookResult = { readonly failure?: Failure | undefined };
const SUCCEEDED: HookResult = {};

export class HookRunner {
  readonly #deps: Pick<TaskDependencies, "clock" | "log" | "refusal">;
  readonly #task: () => Task;
  readonly #report: (step: TaskStep) => void;
  /** The result of each key whose hooks are over. */
  readonly #results = new Map<HookKey, HookResult>();
  #running: AbortController | undefined;
  #isDetached = false;
  /** The `pre_stop` that is running at the leader's request. */
  #requested: Promise<HookResult> | undefined;
  #handedOverAtMs = Number.NEGATIVE_INFINITY;

  /** @param report makes a step the task's status */
  constructor(dependencies: TaskDependencies, task: () => Task, report: (step: TaskStep) => void) {
    this.#deps = dependencies;
    this.#task = task;
    this.#report = report;
  }

  /** Why `pre_stop` has failed; undefined when it has not. */
  get stopFailure(): Failure | undefined {
    return this.#results.get("pre_stop")?.failure;
  }

  /** Whether the task has hooks of this key, and may have been started. */
  has(key: HookKey): boolean {
    const { spec, status } = this.#task();
    return (status?.state ?? TaskState.NEW) >= TaskState.STARTING && hooksOf(spec, key).length > 0;
  }

  /**
   * Runs the hooks of a key, once, if the task is running.
   * @param cancellation kills the hook, which is no failure
   * @returns why they have failed; undefined when they have not
   * @throws Error when the runtime cannot tell whether the task is running, or the agent is stopping
   */
  async run(key: HookKey, controller: TaskController, cancellation?: AbortSignal): Promise<Failure | undefined> {
    const known = this.#results.get(key);
    if (known) return known.failure;
    const { step } = readReport(this.#task().status);
    if (step.kind === "hooks" && step.key === key && step.outcome === "succeeded") return undefined;
    const hasHandedOver = this.#deps.clock.steady() - this.#handedOverAtMs < HANDED_OVER_MS;
    const result = await (this.#requested ??
      (hasHandedOver ? SUCCEEDED : this.#attempt(key, controller, cancellation)));
    if (!result) return undefined;
    this.#results.set(key, result);
    this.#report({ kind: "hooks", key, outcome: result.failure ? "failed" : "succeeded" });
    return result.failure;
  }

  /** Begins the `pre_stop` of a running task if the leader waits for it: see src/model/hooks/early-pre-stop.ts. */
  answerRequest(controller: TaskController): void {
    const request = preStopRequest(this.#task());
    if (request === undefined || this.#requested || answeredFailure(this.#task(), request) !== undefined) return;
    this.#requested = this.#attempt("pre_stop", controller)
      .catch(() => undefined)
      .then(({ failure } = { failure: { kind: "other", detail: "task: pre_stop could not be run" } }) => {
        this.#requested = undefined;
        this.#handedOverAtMs = failure ? Number.NEGATIVE_INFINITY : this.#deps.clock.steady();
        const task = this.#task();
        if (task.status?.state === TaskState.RUNNING)
          this.#report(preStopAnswer(preStopRequest(task) ?? request, failure));
        return { failure };
      });
  }

  /** @returns undefined when nothing may run in the task */
  async #attempt(key: HookKey, controller: TaskController, cancel?: AbortSignal): Promise<HookResult | undefined> {
    const task = this.#task();
    if (!(await controller.isRunning())) return undefined;
    const refusal = await this.#deps.refusal?.(task).catch((error: Error) => error);
    // A task that the node's policy refuses is still stopped, but nothing more is run in it.
    if (typeof refusal === "string" || this.#isDetached) return undefined;
    const notRun = `task: ${key} was not run, because the node cannot check whether the task is allowed under --no-host-access`;
    if (refusal) return this.#logged({ kind: "other", detail: `${notRun}: ${refusal.message}` });
    this.#report({ kind: "hooks", key, outcome: "running" });
    const over = new AbortController();
    this.#running = over;
    const end = () => over.abort();
    // An error only means that the runtime cannot tell at present.
    void controller.wait().then(end, () => {});
    const signal = cancel ? AbortSignal.any([over.signal, cancel]) : over.signal;
    const failure = await this.#runAll(key, controller, signal).finally(end);
    if (this.#isDetached) throw new Error("the agent is stopping");
    return this.#logged(failure);
  }

  #logged(failure: Failure | undefined): HookResult {
    const task = this.#task();
    if (failure) this.#deps.log(`${taskLabel(task)}: ${withoutValues(failureText(failure), task.spec)}`, "warning");
    return { failure };
  }

  /** Kills the hook that is running. The next agent runs it again. */
  detach(): void {
    this.#isDetached = true;
    this.#running?.abort();
  }

  /** @param over aborted when the result no longer matters, as when the task has ended */
  async #runAll(key: HookKey, controller: TaskController, over: AbortSignal): Promise<Failure | undefined> {
    const { clock } = this.#deps;
    const { spec } = this.#task();
    const limitMs = hookLimitMs(spec, key);
    const limit = new AbortController();
    void clock.pause(limitMs, over).then(() => limit.abort());
    for (const [at, hook] of hooksOf(spec, key).entries()) {
      const result = await runHook(hook, controller, limit.signal);
      if (result.status !== 0 && !limit.signal.aborted) await clock.pause(END_NOTICE_MS, over);
      if (over.aborted) break;
      if (result.status !== 0) return commandFailure(key, `${at + 1}`, result, limitMs);
    }
    return undefined;
  }
}

/** Runs one hook. Once `limit` is aborted, it kills the hook and returns without waiting for the runtime. */
async function runHook(hook: Hook, controller: TaskController, limit: AbortSignal): Promise<CheckResult> {
  const { command, user = "", working_dir: dir = "", privileged, environment = {} } = hook;
  const env = Object.entries(environment).map((pair) => pair.join("="));
  let output = "";
  const keepEnd = async (stream: AsyncIterable<string>) => {
    for await (const text of stream) {
      output += text;
      // It is cut between words, because clients hide a value only where all of it is quoted.
      if (output.length > MAX_OUTPUT) output = output.slice(-MAX_OUTPUT).replace(/^\S*/, "…");
    }
  };
  const execute = async (): Promise<number | undefined> => {
    if (!controller.exec) throw new Error("the task's runtime cannot run further commands");
    const session = await controller.exec({ command, env, dir, user, stdin: false, privileged });
    const close = () => session.close();
    if (limit.aborted) close();
    else limit.addEventListener("abort", close, { once: true });
    try {
      await Promise.all([session.stdout, session.stderr].map((stream) => keepEnd(stream.setEncoding("utf8"))));
      return await session.exit;
    } finally {
      limit.removeEventListener("abort", close);
    }
  };
  try {
    const status = await Promise.race([aborted(limit).then(() => undefined), execute()]);
    return { status, output };
  } catch (error) {
    return { status: CANNOT_RUN, output: (error as Error).message };
  }
}
