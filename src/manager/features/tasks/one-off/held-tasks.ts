/** Keeps each one-off task for as long as the call that has created it. The next leader removes those of this one. */

import type { CallRefusal } from "../../../../api/call-refusal.js";
import { Service, type Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type {
  HoldInProjectRequest,
  HoldOneOffRequest,
  HoldToolboxRequest,
  OneOffProgress,
} from "../../../../api/generated/tswarm/v1/one_off.js";
import { isOneOff, projectRunOf, taskLabel } from "../../../../model/labels/task-label.js";
import { isOutOfMemory, taskFailure } from "../../../../model/status/task-facts.js";
import { readReport } from "../../../../model/status/task-report.js";
import type { ResponseStream } from "../../../../rpc/server-call.js";
import { failedPrecondition, unavailable } from "../../../../rpc/status-error.js";
import { newObjectId } from "../../../../store/object-id.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { existing } from "../../../calls/refusals.js";
import { isTermOver, writing } from "../../../calls/write-error.js";
import { prepareWrite, resolveWrite } from "../../../control/admission.js";
import type { FeatureContext } from "../../../feature.js";
import { evict, evictionReason } from "../../../task-rules/eviction.js";
import { hasEnded, isDrained, isOnNode, isWanted, stateOf } from "../../../task-rules/task-life.js";
import { oneOffTask } from "./one-off-task.js";
import { toolboxTask } from "./toolbox-task.js";

type Stream = ResponseStream<OneOffProgress>;
type Options = Pick<FeatureContext, "store" | "clock" | "random" | "log" | "control">;
type Build = (read: StoreReader, id: string, nowMs: number) => ReturnType<typeof oneOffTask>;

const REMOVAL_RETRY_MS = 1000;

export class HeldTasks {
  readonly #options: Options;
  readonly #streams = new Set<Stream>();
  #isStopped = false;

  constructor(options: Options) {
    this.#options = options;
  }

  async adopt(): Promise<void> {
    const { store } = this.#options;
    const left = store.view((read) => read.all("task").filter(isOneOff));
    await store.batch(left, (tx, { id }) => release(tx, id));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const stream of this.#streams) stream.end(unavailable("the leader of the managers has changed"));
  }

  async hold({ serviceId, skipsEntrypoint }: HoldOneOffRequest, stream: Stream): Promise<void> {
    const id = await this.#hold(stream, (read, id, nowMs) =>
      oneOffTask(read, existing(read, "service", serviceId), { id, skipsEntrypoint, nowMs }),
    );
    stream.onClose(this.#options.store.watch([{ kind: "node" }], () => this.#obeyDrain(id)));
  }

  async holdInProject(request: HoldInProjectRequest, stream: Stream): Promise<void> {
    const { store, random, control } = this.#options;
    const { spec, resolve, skipsEntrypoint, sharesVolumes, hasCommand } = request;
    const isNew = spec && request.serviceId === "";
    const stored = isNew ? undefined : store.view((read) => existing(read, "service", request.serviceId));
    const serviceId = stored?.id ?? newObjectId(random);
    const known = { context: control, serviceId, stored, serviceVersion: stored?.meta?.version, resolve };
    const write = spec && (await prepareWrite({ ...known, spec, path: stored ? "update" : "create" }));
    const id = await this.#hold(stream, (read, id, nowMs) => {
      const service = write
        ? { ...Service.fromPartial({ id: serviceId }), spec: resolveWrite(write, read).spec }
        : stored!;
      return oneOffTask(read, service, { id, skipsEntrypoint, nowMs, inProject: { sharesVolumes, hasCommand } });
    });
    stream.onClose(store.watch([{ kind: "node" }], () => this.#obeyDrain(id)));
  }

  /** A drain leaves a toolbox alone, because it ends with its target. */
  async holdToolbox(request: HoldToolboxRequest, stream: Stream): Promise<void> {
    const build: Build = (read, id, nowMs) => ({ task: toolboxTask(read, request, id, nowMs), notes: [] });
    await this.#hold(stream, build, request.taskId);
  }

  /** @param targetId of a toolbox @returns the id of the new task */
  async #hold(stream: Stream, build: Build, targetId?: string): Promise<string> {
    const { store, clock, random } = this.#options;
    const id = newObjectId(random);
    this.#streams.add(stream);
    let notes: readonly string[] = [];
    try {
      await writing(() =>
        store.update((tx) => {
          const made = build(tx, id, clock.now());
          tx.create("task", made.task);
          notes = made.notes;
        }),
      );
    } finally {
      stream.onClose(() => {
        this.#streams.delete(stream);
        void this.#remove(id);
      });
    }
    stream.send({ taskId: id, nodeId: "", notes, stopReason: "" });
    const said = new Set<string>();
    const changed = () => {
      const task = store.view((read) => read.get("task", id));
      const targetEnd = targetId && store.view((read) => endOf(read.get("task", targetId)));
      const failure = task ? whyNotStarted(task, targetEnd) : "the task was removed";
      if (failure) stream.end(failedPrecondition(failure, task && commandRefusal(task)));
      else stream.send(progressOf(task!, said, targetEnd));
    };
    stream.onClose(store.watch([{ kind: "task", id }], changed));
    if (targetId) stream.onClose(store.watch([{ kind: "task", id: targetId }], changed));
    changed();
    return id;
  }

  /** The orchestrator empties a drained node only of the tasks of services. */
  #obeyDrain(id: string): void {
    const { store, log } = this.#options;
    const drained = (read: StoreReader) => {
      const task = read.get("task", id);
      return task && isWanted(task) && isDrained(read.get("node", task.nodeId)) ? task : undefined;
    };
    if (!store.view(drained)) return;
    store
      .update((tx) => {
        const task = drained(tx);
        if (task) evict(tx, task, "its node was drained");
      })
      .catch((error: Error) => log(`cannot stop the one-off task ${id}: ${error.message}`, "warning"));
  }

  async #remove(id: string): Promise<void> {
    const { store, clock, log } = this.#options;
    if (this.#isStopped) return;
    try {
      await store.update((tx) => release(tx, id));
    } catch (error) {
      if (isTermOver(error)) return;
      log(`cannot remove the one-off task ${id}, will retry: ${(error as Error).message}`, "warning");
      clock.after(REMOVAL_RETRY_MS, () => void this.#remove(id));
    }
  }
}

/** A task that may be writing stays until its node reports its end, since other tasks wait for that. The orchestrator then removes it. */
function release(tx: Transaction, id: string): void {
  const task = tx.get("task", id);
  if (task && projectRunOf(task) && isOnNode(task)) tx.update("task", { ...task, desiredState: TaskState.REMOVE });
  else if (task) tx.remove("task", id);
}

/** Says that the target of a toolbox has ended; undefined while it runs. */
function endOf(target: Task | undefined): string | undefined {
  if (!target) return "the task that the toolbox is attached to was removed";
  return hasEnded(target) ? `task ${taskLabel(target)} has ended` : undefined;
}

const STOPPED_EARLY =
  'the task was stopped before it could start; no reason was recorded, but another command, such as "tsctl down", may have stopped the task; if you still need the task, run your command again';

/** Says why a task will not start. One that fits no node now is not kept waiting, because a person waits for it. */
function whyNotStarted(task: Task, targetEnd: string | undefined): string | undefined {
  const { err, runtimeStatus } = task.status ?? {};
  if (!isWanted(task) || hasEnded(task))
    return runtimeStatus ? undefined : err || evictionReason(task) || STOPPED_EARLY;
  if (stateOf(task) < TaskState.ASSIGNED) return err;
  return stateOf(task) < TaskState.STARTING ? targetEnd : undefined;
}

function commandRefusal(task: Task): CallRefusal | undefined {
  const kind = taskFailure(task)?.reason;
  return kind === "missing-command" || kind === "unexecutable-command" ? { kind } : undefined;
}

/** @param said the notes that the caller has got, to which the new one is added */
function progressOf(task: Task, said: Set<string>, targetEnd: string | undefined): OneOffProgress {
  const err = task.status?.err ?? "";
  const { step } = readReport(task.status);
  // Without its amount, the progress gives one note for each image.
  const note = stateOf(task) < TaskState.RUNNING ? err || (step.kind === "progress" ? step.activity : "") : "";
  const notes = note === "" || said.has(note) ? [] : [note];
  said.add(note);
  return {
    taskId: task.id,
    nodeId: stateOf(task) >= TaskState.ASSIGNED ? task.nodeId : "",
    notes,
    stopReason: evictionReason(task) ?? targetEnd ?? (isOutOfMemory(task) ? err : ""),
  };
}
