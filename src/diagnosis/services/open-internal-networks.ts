/** Finds the services that their published ports let out of internal networks, because they are older than the default. This module is pure. */

import { ALLOW_TO_LABEL } from "../../model/network/allow-lists.js";
import { answersOnly, publishesFromInternal } from "../../model/network/internal-tasks.js";
import { isRunningWanted } from "../../model/task-states.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { type Problem, problemAbout } from "../problem.js";
import { serviceSubject, tsctl } from "../wording.js";

export function openInternalProblems({ services, networks, tasksByService }: ClusterSnapshot): readonly Problem[] {
  return [...services.values()].flatMap((service): Problem | [] => {
    if (!publishesFromInternal(service.spec, (id) => networks.get(id)?.spec)) return [];
    if (service.spec?.annotations?.labels[ALLOW_TO_LABEL] !== undefined) return [];
    const running = (tasksByService.get(service.id) ?? []).filter(isRunningWanted);
    if (running.every(answersOnly)) return [];
    return {
      ...problemAbout("internal-open", serviceSubject(service), "internal-open"),
      severity: "warning",
      summary: "the service can connect to outside addresses, although all its networks are internal",
      cause: `its published port gives it a way out until its networks or ports change; to close that way now, give the service the label ${ALLOW_TO_LABEL}=none; if the service needs the way, add a network that is not internal`,
      command: tsctl("service inspect --pretty", serviceName(service)),
    };
  });
}
