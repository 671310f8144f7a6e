/** Finds the files of earlier tasks that a node still keeps, and that their replicas do not have. It is pure. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { timestampMs } from "../../api/time.js";
import { KEEPS_VOLUMES_LABEL } from "../../model/labels/task-label.js";
import { formatBytes } from "../../model/text/format.js";
import { hasChosenMount, KEPT_MS, largestAndLast, namesAnonymous } from "../../model/volumes/image-volumes.js";
import { keepsPath, ownVolumesOf } from "../../model/volumes/replica-volumes.js";
import { cleanPath } from "../../model/volumes/volume-directories.js";
import { PER_NODE, VOLUME_SCOPE_LABEL } from "../../model/volumes/volume-use.js";
import { mountsOf } from "../../model/workload.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { mountToBringBack } from "../../operations/volumes/bring-back.js";
import type { KeptCopy } from "../../operations/volumes/filled-copies.js";
import { type ServiceCase, wantedTasksOf } from "../facts.js";
import { type Problem, problemAbout } from "../problem.js";
import { MAX_EFFECTS, namedSubject, serviceSubject, shownTaskName, tsctl } from "../wording.js";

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
      "it also hides what the new task has written there, so copy such files out first",
    ].join("; "),
    command: { verb: "update", service: name, flags },
  };
}

/** Finds the volumes whose place another one has taken that was brought back. The two are never merged. */
export function displacedVolumeProblems(snapshot: ClusterSnapshot, nowMs: number): readonly Problem[] {
  const recent = snapshot.filledCopies?.kept?.filter(({ endedMs }) => nowMs - endedMs <= KEPT_MS) ?? [];
  if (recent.length === 0) return [];
  const services = new Map([...snapshot.services.values()].map((service) => [serviceName(service), service]));
  return recent.flatMap((copy): Problem | [] => {
    const service = services.get(copy.service);
    const source = mountsOf(service?.spec).find(({ target }) => cleanPath(target) === copy.target)?.source ?? "";
    if (!service || !namesAnonymous(source) || source.includes(copy.name)) return [];
    return {
      ...problemAbout("volume-left-behind", namedSubject("volume", copy.name), "left-behind"),
      severity: "warning",
      affected: [serviceSubject(service)],
      summary: `it has files on node ${copy.node} that no task uses`,
      cause: [
        `service ${copy.service} has got another volume back at ${copy.target}, which lacks what was written to ${copyText(copy)}`,
        "these files may be the newer ones, and are deleted after a week",
        `to copy them, find their folder on node ${copy.node} with the suggested command`,
      ].join("; "),
      command: tsctl("volume inspect", copy.name),
    };
  });
}

function copyText({ name, node, sizeBytes, endedMs }: KeptCopy): string {
  const size = sizeBytes === undefined ? "" : `${formatBytes(sizeBytes)}, `;
  const time = new Date(endedMs).toISOString().slice(0, 16).replace("T", " ");
  return `${name} on ${node} (${size}used until ${time} UTC)`;
}
