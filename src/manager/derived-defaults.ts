/**
 * Says when the cluster may begin a default that protects data. Such a default is derived, and never written into a
 * specification, from which the next deployment would drop it. One that has begun is kept in a record, and stays.
 */
import { isDockerNode } from "../model/labels/node-labels.js";
import { DATA_DEFAULTS_LEVEL } from "../model/nodes/levels.js";
import type { StoreReader } from "../store/tables.js";
import { levelOf } from "./cluster-level.js";

/** Whether a default may begin now: neither the previous release nor one of Docker's nodes could keep to it. */
export function mayBeginDefault(read: StoreReader): boolean {
  return levelOf(read) >= DATA_DEFAULTS_LEVEL && !read.all("node").some((node) => isDockerNode(node.description));
}
