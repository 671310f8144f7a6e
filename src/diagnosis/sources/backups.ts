/** Adds to a snapshot the state of backups. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { BackupOverview, BackupRun, BackupStatus } from "../../api/generated/tswarm/v1/backups.js";
import { HIDDEN } from "../../model/secrets/hidden-values.js";
import { splitOutput } from "../../model/status/program-output.js";
import { readWorkload } from "../../model/workload.js";
import { findBackups } from "../../operations/backups/calls.js";
import { concernedServices, IN_USE_MS, type Source, UNUSED_MS } from "./source.js";

/** Matches a location in restic's syntax, a path or a URL. That of a REST server has the user's name from a secret. */
const LOCATION =
  /(?<=^|[\s"(])(?:\/|(?:local|sftp|rest|s3|swift|b2|azure|gs|rclone|https?):)[^\s"]+?(?=:?(?:[\s"]|$))/g;
const RECORDS = ["tswarm.backup", "tswarm.backup-catalog", "tswarm.backup-target", "tswarm.backup-run"];

export const BACKUPS: Source<BackupOverview> = {
  ask: ({ connection, timeoutMs }) => findBackups(connection, timeoutMs),
  // No view shows the settings of targets.
  forViewer: (overview) => ({ ...overview, targets: [], statuses: overview.statuses.map(viewerStatus) }),
  gap: (snapshot, target) =>
    !snapshot.backups &&
    (!target || concernedServices(snapshot, target).some(hasVolume)) && {
      source: "backups",
      reason: "the leader has not reported on backups, or your client certificate may not list them",
    },
  outdatedBy: () => ["service", "tswarm.volume-pin", ...RECORDS],
  // Backups become overdue without a write.
  intervalMs: (last) => (last?.targets.length ? IN_USE_MS : UNUSED_MS),
};

/** Hides where the backups are, and the last words of a dump command, which may repeat its arguments. */
export function viewerBackupError(error: string): string {
  const { text, output } = splitOutput(error);
  return text.replace(LOCATION, HIDDEN) + (output === undefined ? "" : `: ${HIDDEN}`);
}

export function viewerBackupRun(run: BackupRun | undefined): BackupRun | undefined {
  if (!run) return undefined;
  const { command, error, warnings } = run;
  return {
    ...run,
    command: command.map(() => HIDDEN),
    error: viewerBackupError(error),
    warnings: warnings.map(viewerBackupError),
  };
}

function viewerStatus({ run, checks, ...status }: BackupStatus): BackupStatus {
  const damage = checks?.damage;
  return {
    ...status,
    run: viewerBackupRun(run),
    checks: checks && {
      ...checks,
      damage: damage && { ...damage, cause: viewerBackupError(damage.cause), remedy: viewerBackupError(damage.remedy) },
    },
  };
}

function hasVolume({ spec }: Service): boolean {
  return readWorkload(spec?.task).settings.mounts.some(({ type }) => type === MountType.VOLUME);
}
