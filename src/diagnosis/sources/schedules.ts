/** Adds to a snapshot the schedules of jobs and their last runs. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ScheduleStatus } from "../../api/generated/tswarm/v1/schedules.js";
import { hasSchedule, runsOnSchedule } from "../../model/schedules/labels.js";
import { viewerSchedule } from "../../model/secrets/viewer-forms.js";
import { findSchedules } from "../../operations/jobs/calls.js";
import { concernedServices, IN_USE_MS, type Source, UNUSED_MS } from "./source.js";

export const SCHEDULES: Source<readonly ScheduleStatus[]> = {
  ask: ({ connection, timeoutMs }) => findSchedules(connection, [], timeoutMs),
  forViewer: (statuses) => statuses.map(viewerSchedule),
  gap: (snapshot, target) =>
    concernedServices(snapshot, target).some((one) => asksForRuns(one) && !snapshot.schedules.has(one.id)) && {
      source: "schedules",
      reason: "the leader has not reported on schedules",
    },
  outdatedBy: () => ["service", "tswarm.schedule", "tswarm.schedule-settings"],
  // The problem of a schedule also depends on the managers and the time, which its record does not show.
  intervalMs: (last) => (last?.length ? IN_USE_MS : UNUSED_MS),
  keepsLast: true,
};

function asksForRuns({ spec, updateStatus }: Service): boolean {
  return hasSchedule(spec) || runsOnSchedule({ updateStatus });
}
