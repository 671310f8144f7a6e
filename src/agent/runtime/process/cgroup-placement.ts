/**
 * Determines where a task's processes are: in cgroups beside the agent's, or in a systemd unit. A file records this, so that every agent
 * process finds them.
 */
import { basename, join } from "node:path";
import type { TaskFiles } from "./task-files.js";
import { TASK_CGROUP, taskUnitName, unitCgroup } from "./task-unit.js";

export interface CgroupPlacement {
  /** The path of the task's own cgroups, relative to each hierarchy's mount point. */
  readonly cgroup: string;
  /** The folder at which the removal of empty cgroups stops, relative to the same mount point. */
  readonly keptAbove: string;
  /** The cgroup of the task's unit, relative to the same mount point. */
  readonly unitCgroup?: string;
  readonly unit?: string;
}

export type ChoosePlacement = (taskId: string, files: TaskFiles) => CgroupPlacement;

/**
 * Returns a function that determines a task's cgroup placement. A task stays where it was started, and a new one goes where this agent starts tasks.
 * @param nodeFolder a relative path, "tswarm/NODE"
 * @param initCgroups the text of /proc/1/cgroup, if tasks are started as units
 */
export function placementChooser(nodeFolder: string, initCgroups: string | undefined): ChoosePlacement {
  return (taskId, files) => {
    const [unit, cgroup] = files.unit() ?? newUnit(basename(nodeFolder), taskId, files, initCgroups) ?? [];
    if (unit === undefined || cgroup === undefined) return { cgroup: join(nodeFolder, taskId), keptAbove: "." };
    return { unit, unitCgroup: cgroup, cgroup: join(cgroup, TASK_CGROUP), keptAbove: join(cgroup, "..") };
  };
}

function newUnit(node: string, taskId: string, files: TaskFiles, initCgroups: string | undefined) {
  if (initCgroups === undefined || files.wasLaunched()) return undefined;
  const unit = taskUnitName(node, taskId);
  return [unit, unitCgroup(unit, initCgroups)] as const;
}
