/** Finds services that keep files in anonymous volumes, which the next update or restart discards. This module is pure. */

import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { isJob } from "../../model/service-spec.js";
import { keepsPath } from "../../model/volumes/replica-volumes.js";
import { anonymousData, anonymousText } from "../../model/volumes/unpinned-data.js";
import { PER_NODE, VOLUME_SCOPE_LABEL } from "../../model/volumes/volume-use.js";
import type { ServiceCase } from "../facts.js";
import { type Problem, problemAbout } from "../problem.js";
import { readable, serviceSubject, shownTaskName, tsctl } from "../wording.js";

/** The files of a job's task are meant to end with it. */
export function anonymousProblem({ snapshot, service }: ServiceCase): Problem | undefined {
  if (isJob(service.spec)) return undefined;
  for (const task of snapshot.tasksByService.get(service.id) ?? []) {
    const isKept = (path: string): boolean =>
      keepsPath(task, path) && ![...snapshot.nodes.values()].some(({ description }) => isDockerNode(description));
    const targets = anonymousData(task, snapshot.nodes.get(task.nodeId), service).filter((path) => !isKept(path));
    if (targets.length === 0 || task.status?.state !== TaskState.RUNNING) continue;
    const fact = readable(snapshot, `task ${shownTaskName(snapshot, task)} has files in ${anonymousText(targets)}`);
    const remedy = `copy the files out, then mount a named volume there; if they are only a cache, give the mount the label ${VOLUME_SCOPE_LABEL}=${PER_NODE}`;
    return {
      ...problemAbout("anonymous-data", serviceSubject(service), "anonymous"),
      severity: "warning",
      summary: "it keeps files that are lost when a task is replaced",
      cause: `${fact}; no backup covers these files, and an update, a crash or a move discards them; ${remedy}`,
      command: tsctl("exec", task.id, "ls", "-l", targets[0]!),
    };
  }
  return undefined;
}
