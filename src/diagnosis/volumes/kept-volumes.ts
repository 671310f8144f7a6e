/** Finds replicas that have started without the files of their earlier tasks, which a node still keeps. It is pure. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { timestampMs } from "../../api/time.js";
import { KEEPS_VOLUMES_LABEL } from "../../model/labels/task-label.js";
import { formatBytes } from "../../model/text/format.js";
import { hasChosenMount, KEPT_MS, largestAndLast } from "../../model/volumes/image-volumes.js";
import { keepsPath, ownVolumesOf } from "../../model/volumes/replica-volumes.js";
import { PER_NODE, VOLUME_SCOPE_LABEL } from "../../model/volumes/volume-use.js";
import { serviceName } from "../../operations/objects.js";
import { mountToBringBack } from "../../operations/volumes/bring-back.js";
import type { KeptCopy } from "../../operations/volumes/filled-copies.js";
import { type ServiceCase, wantedTasksOf } from "../facts.js";
import { type Problem, problemAbout } from "../problem.js";
import { MAX_EFFECTS, serviceSubject, shownTaskName } from "../wording.js";

export function keptVolumeProblem({ snapshot, service, nowMs }: ServiceCase): Problem | undefined {
  const name = serviceName(service);
  const all = snapshot.filledCopies?.kept?.filter((one) => one.service === name) ?? [];
  if (all.length === 0 || service.spec?.annotations?.labels[VOLUME_SCOPE_LABEL] === PER_NODE) return undefined;
  const tasks = wantedTasksOf(snapshot, service.id);
  const taskOf = ({ replica }: KeptCopy): Task | undefined =>
    tasks.findLast(({ slot, nodeId }) => String(slot || nodeId) === replica);
  const isMissed = (copy: KeptCopy): boolean => {
    const task = taskOf(copy);
    if (!task || task.id === copy.taskId || nowMs - timestampMs(task.meta?.createdAt) > KEPT_MS) return false;
    const isInSlot = snapshot.tasksByService.get(service.id)?.some(({ id }) => id === copy.taskId);
    const isNext = task.nodeId === "" ? isInSlot : task.annotations?.labels[KEEPS_VOLUMES_LABEL] === copy.taskId;
    const passes = isNext && keepsPath(task, copy.target);
    return !passes && ownVolumesOf(task)[copy.target] !== copy.name && !hasChosenMount(service.spec, copy.target);
  };
  const groups = largestAndLast(all.filter(isMissed));
  if (groups.length === 0) return undefined;
  const largest = groups.map(([one]) => one!);
  const targets = [...new Set(largest.map(({ target }) => target))].sort();
  const texts = groups.slice(0, MAX_EFFECTS).map(([first, last]) => {
    const kept = last ? `the largest, ${copyText(first!)}, and the last, ${copyText(last)}` : copyText(first!);
    return `${first!.target} of ${shownTaskName(snapshot, taskOf(first!)!)} is kept in ${last ? "two volumes: " : ""}${kept}`;
  });
  const more = groups.length > MAX_EFFECTS ? [`${groups.length - MAX_EFFECTS} more are kept`] : [];
  const which = groups.some((group) => group.length > 1) ? "the largest" : "the files";
  const flags = targets.flatMap((target) => [
    "--mount-add",
    mountToBringBack(
      service,
      target,
      largest.filter((one) => one.target === target),
    ),
  ]);
  return {
    ...problemAbout("replica-started-empty", serviceSubject(service), "started-empty"),
    severity: "warning",
    summary: `a new task has started without the files that earlier tasks kept in ${targets.join(", ")}`,
    cause: [
      "the new task has not got the anonymous volumes of the earlier ones",
      ...texts,
      ...more,
      `kept volumes are deleted after a week, and the suggested command brings ${which} back for good`,
    ].join("; "),
    command: { verb: "update", service: name, flags },
  };
}

function copyText({ name, node, sizeBytes, endedMs }: KeptCopy): string {
  const size = sizeBytes === undefined ? "" : `${formatBytes(sizeBytes)}, `;
  const time = new Date(endedMs).toISOString().slice(0, 16).replace("T", " ");
  return `${name} on ${node} (${size}used until ${time} UTC)`;
}
