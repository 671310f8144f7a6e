/** The types that the rules of the diagnosis share, and their small questions about tasks and nodes. It is pure. */
import type { Node, Service, Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import { timestampMs } from "../api/time.js";
import { ENGINE_PROBLEM_LABEL } from "../model/labels/node-labels.js";
import { acceptsTasks, isDown } from "../model/nodes/node-state.js";
import { errorWithoutValues } from "../model/secrets/hidden-values.js";
import { type Quoting, withoutOutput } from "../model/status/program-output.js";
import { engineProblemKind, readNodeNames } from "../model/status/sentence-facts.js";
import { taskFailure } from "../model/status/task-facts.js";
import { type Failure, withoutTaskName } from "../model/status/task-failure.js";
import { readReport, withHiddenError } from "../model/status/task-report.js";
import { isWanted } from "../model/task-states.js";
import { createdMs } from "../operations/objects.js";
import type { ClusterSnapshot } from "../operations/snapshot/cluster-snapshot.js";
import type { NextStep, Problem } from "./problem.js";
import { hostOf, readable } from "./wording.js";

/** What a rule gets to judge one service at one moment. */
export interface ServiceCase {
  readonly snapshot: ClusterSnapshot;
  readonly service: Service;
  readonly nowMs: number;
}

/** Why tasks of a service do not serve. */
export interface Cause extends Quoting {
  readonly command: NextStep;
  /** The node or the network whose own fault this follows from, with what the service lacks: "waits for its volume data". */
  readonly blames?: { readonly kind: "node" | "network"; readonly id: string; readonly effect: string };
}

/** A problem of a service, with the object that it follows from, if any. */
export interface ServiceProblem {
  readonly problem: Problem;
  readonly blames?: Cause["blames"];
  /** Whether the service's update waits for it, or was paused by it. */
  readonly holdsUpdate?: boolean;
}

/** When the task entered its state. A manager's time is preferred, because the clocks of agents may be wrong. */
export function changedMs(task: Task): number {
  return timestampMs(task.status?.appliedAt ?? task.status?.timestamp) || createdMs(task);
}

/** When a running task's readiness may last have changed. */
export function notedMs(task: Task): number {
  return Math.max(timestampMs(task.meta?.updatedAt), changedMs(task));
}

/** Returns a task's error as it may be shown, without the words that say only whose it is. */
export function errorText(snapshot: ClusterSnapshot, task: Task): string {
  return readable(snapshot, withoutTaskName(errorWithoutValues(task), task.serviceAnnotations?.name));
}

/** A failure whose texts may be shown. `text` is the whole error without the output, and empty if there is none. */
export type TaskError = Failure & Quoting;

/** Reads a task's failure, and then hides the values in its texts. */
export function taskError(snapshot: ClusterSnapshot, task: Task): TaskError {
  const failure = taskFailure(task);
  if (!failure) return { kind: "other", text: "" };
  const err = errorWithoutValues(task);
  const { detail, output, missing } = readReport(withHiddenError(task.status!, err)).failure!;
  const shown = (text: string | undefined) => text && readable(snapshot, text);
  const text = readable(snapshot, withoutTaskName(withoutOutput(err), task.serviceAnnotations?.name));
  return { ...failure, text, detail: shown(detail), output: shown(output), missing: shown(missing) };
}

/** Returns the nodes that a sentence of the leader names: the ids of those that are down, and the names of the others. */
export function nodesNamedIn(snapshot: ClusterSnapshot, sentence: string): readonly string[] {
  const ids = [...snapshot.nodes.values()].filter(isDown).map(({ id }) => id);
  return readNodeNames(sentence).map((name) => ids.find((id) => hostOf(snapshot, id) === name) ?? name);
}

export function wantedTasksOf({ tasksByService }: ClusterSnapshot, serviceId: string): readonly Task[] {
  return tasksByService.get(serviceId)?.filter(isWanted) ?? [];
}

export { isDown };

/** Whether the node takes new tasks. */
export function isOpen(node: Node | undefined): boolean {
  return acceptsTasks(node);
}

export function nodeLabel(node: Node | undefined, label: string): string | undefined {
  return node?.description?.engine?.labels[label];
}

/** Returns why a node runs no containers; undefined when it does, is about to, or was told to run none. */
export function engineProblem(node: Node | undefined): string | undefined {
  return engineProblemKind(node) === "unproven" ? undefined : nodeLabel(node, ENGINE_PROBLEM_LABEL);
}
