/**
 * Jobs that run on a schedule. The orchestrator would run a job at every update, so it leaves a service alone while that
 * has a schedule's record. The record is written in the transaction that gives the service its schedule. A time, its run
 * and the run's first tasks are one transaction too, so a new leader finds all of them or none.
 */

import { SchedulesService } from "../../../../api/generated/tswarm/v1/schedules.js";
import { harmful } from "../../../../model/docker/docker-limits.js";
import { hasSchedule, runsOnSchedule, SCHEDULE_LABEL, TIMEOUT_LABEL } from "../../../../model/schedules/labels.js";
import { SCHEDULE_LABELS } from "../../../../model/schedules/schedule.js";
import type { Feature } from "../../../feature.js";
import { addJobs } from "./job-series.js";
import { hasRuns } from "./records.js";
import { pauseAfterRestore } from "./restore-pause.js";
import { checkScheduleLabels } from "./schedule-checks.js";
import { scheduleEvents } from "./schedule-events.js";
import { scheduleLoop } from "./schedule-runner.js";
import { scheduleStatuses } from "./schedule-status.js";
import { schedulesService } from "./schedules-service.js";
import { versionAcrossRuns, withoutStartingRun } from "./takeover.js";

const OWN_LABEL = harmful(
  "manager",
  `the label ${SCHEDULE_LABEL}`,
  "Docker's managers ignore the schedule, and run the job whenever it is updated",
);
export const CRONJOB_LABELS = harmful(
  "manager",
  "the switch for swarm-cronjob's labels",
  "Docker's managers start no runs",
);

const TIME_LIMIT = harmful("manager", `the label ${TIMEOUT_LABEL}`, "Docker's managers stop no run");

export const SCHEDULED_JOBS: Feature = {
  labels: SCHEDULE_LABELS,
  checkSpec: checkScheduleLabels,
  use: {
    byService: ({ spec, updateStatus }) => [
      hasSchedule(spec) ? OWN_LABEL : runsOnSchedule({ updateStatus }) && CRONJOB_LABELS,
      spec?.annotations?.labels[TIMEOUT_LABEL] !== undefined && TIME_LIMIT,
    ],
  },
  admission: [
    {
      paths: ["create", "update", "rollback", "rollback-to"],
      apply: (service, { stored, context: { clock, nodeId = "" } }, tx) =>
        withoutStartingRun(tx, service, stored, { nowMs: clock.now(), selfId: nodeId }),
    },
  ],
  tasks: { ownsTasks: hasRuns, baseVersion: versionAcrossRuns },
  afterRestore: pauseAfterRestore,
  leader: scheduleLoop,
  rpcs: [
    {
      definition: SchedulesService,
      callers: "users",
      reads: ["listSchedules", "listRuns"],
      purpose: "managing schedules",
      onLeader: (_, context) => schedulesService(context),
    },
  ],
  events: scheduleEvents,
  metrics: (page, store) =>
    addJobs(
      page,
      store.view((read) => scheduleStatuses(read, Date.now())),
    ),
};
