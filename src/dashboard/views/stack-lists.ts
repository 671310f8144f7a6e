/** The lists on the page of a stack: its addresses, scheduled jobs and backups. These functions are pure. */
import { type JobRun, JobRun_State as RunState } from "../../api/generated/tswarm/v1/schedules.js";
import { timestampMs } from "../../api/time.js";
import { routesOf } from "../../diagnosis/ingress/routes.js";
import { servicesOfStack } from "../../diagnosis/stacks/stacks.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { capital } from "../../model/text/format.js";
import { restoringVolumes } from "../../model/volumes/volume-needs.js";
import { restorableVolume } from "../../operations/backups/restores.js";
import { volumeStatuses } from "../../operations/backups/wording.js";
import { runState } from "../../operations/jobs/wording.js";
import { byName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { NO_PINS } from "../../operations/volumes/pins.js";
import { type BackupRow, backupRow } from "./backups.js";
import { failedAnswer, routeStatus } from "./ingress.js";
import { cut, type Reference, serviceReference } from "./objects.js";
import type { Assessment } from "./problems.js";
import { type RouteLink, routeLink } from "./route-links.js";
import { serviceRows } from "./service-rows.js";
import type { Status, Tone } from "./tone.js";

/** A route, or a published port, which has no URL. */
export interface AddressRow extends RouteLink {
  readonly status: Status;
  readonly service: Reference;
  /** The answer of a task that fails its check; empty when none does. */
  readonly answer: string;
}

export interface JobRow extends Reference {
  /** The expression with its time zone. */
  readonly schedule: string;
  /** Of the run that is under way, or else of the last one. */
  readonly status: Status;
  /** When that run began or ended; 0 for none. */
  readonly lastMs: number;
  readonly nextMs: number;
  readonly isPaused: boolean;
  /** Why the run has failed or waits, or why the schedule is not followed. */
  readonly note: string;
}

export interface VolumeBackupRow extends BackupRow {
  readonly volume: string;
  /** The target that has backups of it; undefined if none is known. */
  readonly restorableFrom: string | undefined;
}

const RUN_TONES: Readonly<Partial<Record<RunState, Tone>>> = {
  [RunState.RUNNING]: "busy",
  [RunState.SUCCEEDED]: "ok",
  [RunState.FAILED]: "error",
  [RunState.MISSED]: "warning",
};
const NO_BACKUP: BackupRow = {
  target: "",
  status: { tone: "idle", text: "No backup" },
  lastMs: undefined,
  nextMs: undefined,
  problem: "",
};

export function addressRows(assessment: Assessment, stack: string, nowMs: number): readonly AddressRow[] {
  const { snapshot } = assessment;
  const routes = routesOf(snapshot).all.flatMap((route): AddressRow | [] => {
    const share = route.shares.find(({ service }) => stackOf(service) === stack);
    if (!share) return [];
    const state = { status: routeStatus(snapshot, route, nowMs), answer: failedAnswer(snapshot, route) };
    return { ...routeLink(route), ...state, service: serviceReference(share.service) };
  });
  const ports = [...serviceRows(assessment).values()]
    .filter((row) => row.stack === stack)
    .sort((a, b) => byName(a.name, b.name))
    .flatMap(({ id, name, ports, status }) =>
      ports.map((port): AddressRow => ({ name: `Port ${port}`, url: "", status, service: { id, name }, answer: "" })),
    );
  return [...routes, ...ports];
}

export function jobRows(snapshot: ClusterSnapshot, stack: string): readonly JobRow[] {
  const rows = servicesOfStack(snapshot, stack).flatMap((service): JobRow | [] => {
    const schedule = snapshot.schedules.get(service.id);
    if (!schedule) return [];
    const { expression, timeZone, active, last, next, isPaused, problem } = schedule;
    const run = active[0] ?? last;
    return {
      ...serviceReference(service),
      schedule: expression && `${expression} (${timeZone})`,
      status: runStatus(run),
      lastMs: timestampMs(run?.ended ?? run?.started ?? run?.scheduled),
      nextMs: timestampMs(next),
      isPaused,
      note: cut(problem || (run?.reason ?? "")),
    };
  });
  return rows.sort((a, b) => byName(a.name, b.name));
}

function runStatus(run: JobRun | undefined): Status {
  if (!run) return { tone: "idle", text: "No run yet" };
  return { tone: RUN_TONES[run.state] ?? "idle", text: capital(runState(run)) };
}

/** Lists the volumes of a stack's services that are pinned, since only those can be backed up, or that have backups. */
export function volumeBackupRows(snapshot: ClusterSnapshot, stack: string): readonly VolumeBackupRow[] {
  const { pins = NO_PINS, backups } = snapshot;
  const ids = new Set(servicesOfStack(snapshot, stack).map(({ id }) => id));
  const statuses = volumeStatuses(backups);
  const isRestoring = restoringVolumes(pins.pins);
  const uses = pins.uses.filter((use) => ids.has(use.serviceId) && (use.isPinned || statuses.has(use.volume)));
  return [...new Set(uses.map(({ volume }) => volume))].sort(byName).map((volume) => {
    const status = statuses.get(volume);
    const row = status ? backupRow(status) : NO_BACKUP;
    return {
      ...row,
      ...(!backups && { status: { tone: "idle", text: "Unknown" } }),
      ...(isRestoring(volume) && { status: { tone: "busy", text: "Restoring" } }),
      volume,
      restorableFrom: status?.last ? status.target : restorableVolume(backups, volume)?.target,
    };
  });
}
