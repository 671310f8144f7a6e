/** What the scheduler asks about tasks that volumes may tie to a node. Volumes count as unknown, with `awaitsSurveys`, until the nodes were asked. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Hold, Refusal } from "../../model/status/refusal.js";
import type { StoreReader } from "../../store/tables.js";
import type { RecordWriter } from "../resource-records.js";
import type { ClusterState } from "./cluster-state.js";
import type { Decision } from "./placement.js";
import type { NodeNeeds } from "./plugins.js";
import type { Strategy } from "./strategy.js";

/** The state that a plan is based on. It is left as it was. */
export interface PlacementView {
  readonly state: ClusterState;
  /** The cluster's default strategy. */
  readonly strategy: Strategy;
  readonly features: NodeNeeds;
}

export type VolumeDecision =
  | { readonly kind: "placed"; readonly decision: Decision }
  /** The task is placed like one without volumes. */
  | { readonly kind: "anywhere" }
  /** The task waits for a change of the objects with these ids. It has no refusal if none is worth writing. */
  | { readonly kind: "waits"; readonly refusal: Refusal | undefined; readonly keys: readonly string[] };

export interface VolumeBinding {
  /** The kinds of the records whose changes may end a wait. */
  readonly kinds: readonly string[];
  /** Whether the other questions concern a task. It is asked of every task, so it must be cheap. */
  concerns(task: Task): boolean;
  /** Returns why a task cannot start anywhere, which may be empty; undefined when it can. */
  whyWaiting(read: StoreReader, task: Task): Hold | "" | undefined;
  /** Returns the name of a volume that ties a task to its node. */
  volumeOf(read: StoreReader, task: Task): string | undefined;
  /** Returns what places tasks for as long as the store and the view do not change otherwise. */
  placer(read: StoreReader, view: PlacementView, awaitsSurveys: boolean): (task: Task) => VolumeDecision;
  /** Ties a task's new volumes to its node. @returns the labels that the task gets; undefined when the node is no longer allowed */
  claim(
    tx: RecordWriter,
    task: Task,
    nodeId: string,
    awaitsSurveys: boolean,
  ): Readonly<Record<string, string>> | undefined;
}
