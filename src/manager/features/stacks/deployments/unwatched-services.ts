/** Finds the services whose new tasks nobody has watched to the end, because their release was interrupted. */
import { UpdateStatus_UpdateState as UpdateState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { Release_State as State } from "../../../../api/generated/tswarm/v1/releases.js";
import { timestampMs } from "../../../../api/time.js";
import { progressDeadlineMs } from "../../../../model/updates/progress-deadline.js";
import type { StoreReader } from "../../../../store/tables.js";
import { matchesRelease } from "../../monitoring/history/release-comparison.js";
import { releasesOf, servicesOf } from "../../monitoring/history/release-records.js";

/** A version that has run for longer than its progress deadline is in use, and no later deployment undoes it. */
export function unwatchedServiceIds(read: StoreReader, stack: string, nowMs: number): readonly string[] {
  const newest = releasesOf(read, stack).at(-1);
  if (newest?.state !== State.INTERRUPTED || newest.origin?.restores) return [];
  return servicesOf(read, stack).flatMap((service) => {
    const { state, startedAt, completedAt } = service.updateStatus ?? {};
    const isOfRelease = timestampMs(startedAt) >= timestampMs(newest.time) && matchesRelease(read, service, newest);
    const hasEnded = state === UpdateState.COMPLETED || state === UpdateState.PAUSED;
    const isRecent = hasEnded && nowMs - timestampMs(completedAt ?? startedAt) < progressDeadlineMs(service);
    return isOfRelease && isRecent ? service.id : [];
  });
}
