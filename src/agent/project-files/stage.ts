/**
 * Where the engine finds what a task mounts of its project: a tmpfs for each task, with the read-only trees and with
 * mounts of subpaths. It is outside of the node's run folder, because removing that would reach into the volumes.
 */
import { join } from "node:path";

/** The dot keeps it out of `rm -r /run/tswarm*`. */
export const STAGES = "/run/.tswarm-mounts";
/** The file that exists once the container can be created. */
export const PREPARED = "prepared";
/** The file that exists once it can be started, with a JSON list of the conflicts. */
export const DELIVERED = "delivered";

/** @param entry one of the files above, or the position of a mount in the label */
export function stagePath(taskId: string, entry: string | number = ""): string {
  return join(STAGES, taskId, String(entry));
}
