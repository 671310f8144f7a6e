/** Finds volumes that have started empty although their names have backups. This module is pure. */
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { type Problem, problemAbout } from "../problem.js";
import { namedSubject, serviceSubject } from "../wording.js";

/** Each volume has a command of its own, so they are not joined into one problem. */
export function emptyVolumeProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  return (snapshot.backups?.restorable?.volumes ?? []).flatMap(({ volume, target, command, hasStartedEmpty }) => {
    const uses = hasStartedEmpty ? (snapshot.pins?.uses ?? []).filter((use) => use.volume === volume) : [];
    const services = [...new Set(uses.flatMap((use) => snapshot.services.get(use.serviceId) ?? []))];
    if (services.length === 0) return [];
    return {
      ...problemAbout("volume-started-empty", namedSubject("volume", volume), "started-empty"),
      severity: "warning",
      affected: services.map(serviceSubject),
      summary: "it has started empty",
      cause: `the backup target ${target} has earlier backups of volume ${volume}, and none of them was restored; if you need the earlier data, restore a backup`,
      command,
    } as const;
  });
}
