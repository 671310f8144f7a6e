import type { Network, Node, Service, Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { ListPinsResponse } from "../api/generated/tswarm/v1/volume_pins.js";

/** The cluster's objects at one moment, by their ids. An object that has not changed is the same object in a later snapshot. */
export interface ClusterSnapshot {
  readonly nodes: ReadonlyMap<string, Node>;
  readonly services: ReadonlyMap<string, Service>;
  readonly tasks: ReadonlyMap<string, Task>;
  readonly networks: ReadonlyMap<string, Network>;
  /** The tasks of each service and of each node that has any, including the task history. */
  readonly tasksByService: ReadonlyMap<string, readonly Task[]>;
  readonly tasksByNode: ReadonlyMap<string, readonly Task[]>;
  /** Undefined where the leader has not answered. */
  readonly pins: ListPinsResponse | undefined;
}
