/** Small questions about tasks and nodes that all diagnoses ask. This module is pure. */

import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { timestampMs } from "../../api/time.js";
import { ENGINE_PROBLEM_LABEL, ENGINE_UNPROVEN } from "../../model/labels/node-labels.js";
import { withoutValues } from "../../model/secrets/hidden-values.js";
import { type Quoting, splitOutput } from "../../model/status/program-output.js";
import { readNodeNames, withoutTaskName } from "../../model/status/sentences.js";
import type { ClusterSnapshot } from "../cluster-snapshot.js";
import { createdMs } from "../objects.js";
import { hostOf, readable } from "./wording.js";

/** A service at one moment. */
export interface ServiceCase {
  readonly snapshot: ClusterSnapshot;
  readonly service: Service;
  readonly nowMs: number;
}

/** Why tasks of a service do not serve. */
export interface Cause extends Quoting {
  readonly command: string;
  /** The node or the network whose own fault this follows from, with what the service lacks: "waits for its volume data". */
  readonly blames?: { readonly kind: "node" | "network"; readonly id: string; readonly effect: string };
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
export function errorText(snapshot: ClusterSnapshot, { status, spec, serviceAnnotations }: Task): string {
  const name = serviceAnnotations?.name ?? "";
  const own = withoutTaskName(status?.err ?? "", name);
  return readable(snapshot, withoutValues(own, spec, name));
}

/** As {@link errorText}, with the output of a check or a hook apart. */
export function taskError(snapshot: ClusterSnapshot, task: Task): Quoting {
  return splitOutput(errorText(snapshot, task));
}

/** Returns the nodes that a sentence of the leader names: the ids of those that are down, and the names of the others. */
export function nodesNamedIn(snapshot: ClusterSnapshot, sentence: string): readonly string[] {
  const ids = [...snapshot.nodes.values()].filter(isDown).map(({ id }) => id);
  return readNodeNames(sentence).map((name) => ids.find((id) => hostOf(snapshot, id) === name) ?? name);
}

export function isDown(node: Node | undefined): boolean {
  return node?.status?.state === NodeState.DOWN;
}

/** Whether the node takes new tasks. */
export function isOpen(node: Node | undefined): boolean {
  return node?.status?.state === NodeState.READY && node.spec?.availability === Availability.ACTIVE;
}

export function nodeLabel(node: Node | undefined, label: string): string | undefined {
  return node?.description?.engine?.labels[label];
}

/** Returns why a node runs no containers; undefined when it does, is about to, or was told to run none. */
export function engineProblem(node: Node | undefined): string | undefined {
  const problem = nodeLabel(node, ENGINE_PROBLEM_LABEL);
  return problem === ENGINE_UNPROVEN ? undefined : problem;
}
