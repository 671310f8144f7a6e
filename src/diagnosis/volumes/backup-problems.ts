/** Finds backups that fail, are overdue or keep services stopped, and says what a backup can bring back. This module is pure. */

import { type BackupStatus, BackupRun_Phase as Phase } from "../../api/generated/tswarm/v1/backups.js";
import { Consistency } from "../../api/generated/tswarm/v1/restic.js";
import { compareTimes, humanDuration, timestampMs, utcText } from "../../api/time.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { backupState, isFinalPass } from "../../model/backups/health.js";
import { BACKUP_LABEL, NO_SCHEDULE } from "../../model/backups/labels.js";
import { NIGHTLY_SCHEDULE } from "../../model/backups/nightly.js";
import { say } from "../../model/findings/finding.js";
import { splitOutput } from "../../model/status/program-output.js";
import { restorableVolume } from "../../operations/backups/restores.js";
import {
  type BackupFault,
  backupCommand,
  backupFault,
  restoreCommand,
  runWarnings,
} from "../../operations/backups/wording.js";
import { nameList } from "../../operations/name-list.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { findingOf, type SourceFinding } from "../explain/explanation.js";
import { nodesNamedIn, type ServiceCase } from "../facts.js";
import { updateService } from "../next-step.js";
import type { NextStep, Problem } from "../problem.js";
import { CLUSTER, joinProblems, MAX_ALIKE, namedSubject, readable, serviceSubject, tsctl } from "../wording.js";

/** For how long a backup may keep its services stopped. */
const MAX_PAUSE_MS = 300_000;

const OF_CLUSTER: Readonly<Partial<Record<BackupFault["kind"], string>>> = {
  invalid: "the cluster's state is not backed up",
  failed: "the backup of the cluster's state has failed",
  overdue: "the backup of the cluster's state is overdue",
  damaged: "backups of the cluster's state are damaged",
  unpruned: "old backups of the cluster's state were not removed",
};

/** Returns the cluster's problems with backups. The same fault of many volumes on one target is one problem. */
export function backupProblems(snapshot: ClusterSnapshot, nowMs: number): readonly Problem[] {
  const alike = new Map<string, Problem[]>();
  for (const status of snapshot.backups?.statuses ?? []) {
    const problem = problemOf(snapshot, status, nowMs);
    if (!problem) continue;
    const fault = `${backupFault(status)?.kind ?? problem.kind}${status.keepsFailing ? "/error" : ""}`;
    const key = status.volume === "" ? problem.key : `backup/${status.target}/${fault}`;
    getOrAdd(alike, key, () => []).push(problem);
  }
  const ofStatuses = [...alike].flatMap(([key, problems]): Problem | readonly Problem[] => {
    if (problems.length <= MAX_ALIKE) return problems;
    const { subject, summary, cause } = problems[0]!;
    const joined = joinProblems(problems, key, "volumes have problems with their backups");
    return { ...joined, dependsOn: [], cause: `${subject.name}: ${summary}; ${cause}` };
  });
  return [...ofStatuses, ...missingBackups(snapshot)];
}

function missingBackups(snapshot: ClusterSnapshot): readonly Problem[] {
  const names = snapshot.backups?.volumesWithoutBackups ?? [];
  if (names.length === 0) return [];
  return [
    {
      kind: "backup-missing",
      key: "backup/missing",
      severity: "warning",
      subject: CLUSTER,
      summary: `${names.length === 1 ? "a pinned volume has" : `${names.length} pinned volumes have`} no backup: ${nameList(names)}`,
      cause: `no schedule is set; for data that needs no backup, set ${BACKUP_LABEL.schedule}=${NO_SCHEDULE}`,
      command: schedulingStep(snapshot, names[0]!),
    },
  ];
}

function schedulingStep({ pins }: ClusterSnapshot, name: string): NextStep {
  const service = pins?.uses.find(({ volume }) => volume === name)?.serviceName;
  const label = `${BACKUP_LABEL.schedule}=${NIGHTLY_SCHEDULE}`;
  return service ? updateService(service, "--label-add", label) : tsctl("backup create", name);
}

function problemOf(snapshot: ClusterSnapshot, status: BackupStatus, nowMs: number): Problem | undefined {
  const { volume, target, run } = status;
  const affected = status.serviceIds.flatMap((id) => snapshot.services.get(id) ?? []).map(serviceSubject);
  const about = {
    key: volume === "" ? `backup/${target}` : `volume/${volume}/backup/${target}`,
    subject: volume === "" ? CLUSTER : namedSubject("volume", volume),
    affected,
  };
  if (run && isFinalPass(run) && nowMs - timestampMs(run.since) >= MAX_PAUSE_MS) {
    return {
      ...about,
      kind: "backup-stuck",
      severity: "error",
      summary: `its backup keeps its services ${run.freezes ? "frozen" : "stopped"}`,
      cause:
        run.phase === Phase.STOPPING
          ? "the backup is waiting for a task that uses the volume to stop, and that task is still running"
          : "the last changes are still being read",
      command: `${backupCommand(status)} --cancel`,
      sinceMs: timestampMs(run.since),
    };
  }
  const { text, output } = splitOutput(run?.error ?? "");
  const fault = backupFault({ ...status, run: run && { ...run, error: text } });
  if (!fault) return undefined;
  const { kind, command, sinceMs } = fault;
  const ofCluster = status.keepsFailing ? "backups of the cluster's state keep failing" : OF_CLUSTER[kind];
  const summary = volume === "" ? `${ofCluster ?? fault.summary} (target ${target})` : fault.summary;
  const cause = readable(snapshot, fault.cause);
  const isOfRun = volume !== "" && (kind === "failed" || kind === "unpruned");
  // A run that 0.5.0 has recorded names the node only in the error.
  const blamed = run?.blamesNode === undefined ? nodesNamedIn(snapshot, cause) : run.blamesNode ? [run.nodeId] : [];
  return {
    ...about,
    kind: "backup-fault",
    severity: status.keepsFailing ? "error" : "warning",
    summary,
    cause,
    output: kind === "failed" ? output : undefined,
    command: status.isTooLarge ? schedulingStep(snapshot, volume) : command,
    sinceMs,
    dependsOn: isOfRun ? blamed : [],
  };
}

/** Says of each volume of a service when it was backed up. */
export function backupFindings(serviceCase: ServiceCase): readonly SourceFinding[] {
  const without = new Set(serviceCase.snapshot.backups?.volumesWithoutBackups);
  const missing = (serviceCase.snapshot.pins?.uses ?? [])
    .filter(({ serviceId, volume }) => serviceId === serviceCase.service.id && without.has(volume))
    .map(({ volume }) => findingOf("backups", "unscheduled", say`${volume} has no backup, and no schedule`, true));
  const known = statusesOf(serviceCase).map((status): SourceFinding => {
    const { volume, target, run, last, next, checks } = status;
    const ago = last && humanDuration(Math.max(0, serviceCase.nowMs - timestampMs(last.time)));
    const facts = [
      last ? `${volume} was backed up to ${target} ${ago} ago` : `${volume} has no backup yet`,
      checks?.verified ? `all data was verified at ${utcText(timestampMs(checks.verified))}` : "",
      ...runWarnings(status),
      run && isFinalPass(run)
        ? `its tasks are ${run.freezes ? "frozen" : "stopped"} while a backup reads the last changes`
        : "",
      run && !isFinalPass(run) && backupState(status) === "running" ? "a backup is running" : "",
      next ? `the next is due at ${utcText(timestampMs(next))}` : "",
    ];
    return findingOf("backups", backupState(status), facts.filter(Boolean).join("; "), !!backupFault(status));
  });
  return [...known, ...missing];
}

/** Returns the volume for whose backup a service is stopped now, if any. */
export function stoppedForBackup({ snapshot, service }: Omit<ServiceCase, "nowMs">): string | undefined {
  return snapshot.backups?.statuses.find(
    ({ run }) => run && isFinalPass(run) && !run.freezes && run.serviceIds.includes(service.id),
  )?.volume;
}

/** Says how a volume is brought back without its node; undefined when no backup of it is known. */
export function restoreAdvice(
  snapshot: ClusterSnapshot,
  volume: string | undefined,
): { readonly command: string; readonly backup: string } | undefined {
  const status = snapshot.backups?.statuses
    .filter((one) => one.volume === volume)
    .sort((a, b) => compareTimes(b.last?.time, a.last?.time))[0];
  const command = restoreCommand(status);
  if (!status?.last || !command) {
    const listed = restorableVolume(snapshot.backups, volume);
    return listed && { command: listed.command, backup: `its backup on target ${listed.target}` };
  }
  const kind = status.last.consistency === Consistency.CONSISTENCY_DUMP ? "dump" : "backup";
  return { command, backup: `its ${kind} of ${utcText(timestampMs(status.last.time))}` };
}

function statusesOf({ snapshot, service }: ServiceCase): readonly BackupStatus[] {
  return snapshot.backups?.statuses.filter(({ serviceIds }) => serviceIds.includes(service.id)) ?? [];
}
