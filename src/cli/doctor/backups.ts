/** Checks whether the cluster's backups are made, and whether this host can make them. The node works without them, so nothing here is a failure. */
import type { BackupOverview } from "../../api/generated/tswarm/v1/backups.js";
import { knownBackups } from "../../client/backups/calls.js";
import { backupTrouble, subjectText } from "../../client/backups/wording.js";
import { ClientError } from "../../client/failure.js";
import type { Invocation } from "../invocation.js";
import type { Finding } from "./report.js";
import { AGENT_PATH, findProgram } from "./volumes.js";

/** How many problems are listed; `tsctl why` has the others. */
const MAX_LISTED = 10;
const NAME = "backups";

/** @param hasManager whether the cluster can be asked from here */
export async function checkBackups(invocation: Invocation, hasManager: boolean): Promise<readonly Finding[]> {
  try {
    const overview = hasManager ? await knownBackups(await invocation.connect()) : undefined;
    return assessBackups(overview, findProgram(AGENT_PATH, "restic"));
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return [{ name: NAME, state: "unknown", reason: error.message, remedy: "" }];
  }
}

/**
 * Judges the backups. This function is pure.
 * @param overview undefined where the cluster cannot be asked, as on a worker
 * @param restic its path on this host, if it is installed
 */
export function assessBackups(overview: BackupOverview | undefined, restic: string | undefined): readonly Finding[] {
  if (overview && overview.targets.length + overview.statuses.length === 0) return [];
  const missing = { reason: "not installed, so nothing on this host can be backed up", remedy: "apt install restic" };
  const program: Finding = restic
    ? { name: "restic", state: "pass", reason: restic, remedy: "" }
    : { name: "restic", state: overview ? "warn" : "note", ...missing };
  if (!overview) return [program];
  const problems = overview.statuses.flatMap((status): readonly Finding[] => {
    const trouble = backupTrouble(status);
    if (!trouble) return [];
    const reason = `${subjectText(status)}: ${trouble.summary}: ${trouble.cause}`;
    const remedy = trouble.kind === "invalid" ? "" : `remove the cause, and run "${trouble.command}"`;
    return [{ name: NAME, state: "warn", reason, remedy }];
  });
  const findings = [program, ...problems.slice(0, MAX_LISTED)];
  const more = problems.length - MAX_LISTED;
  if (more > 0) findings.push({ name: NAME, state: "warn", reason: `${more} more have problems`, remedy: "tsctl why" });
  if (problems.length === 0)
    findings.push({ name: NAME, state: "pass", reason: "none failed or is overdue", remedy: "" });
  if (!overview.targets.some(({ clusterSchedule }) => clusterSchedule !== "")) {
    const remedy = "tsctl backup-target update --cluster-schedule '0 4 * * *' TARGET";
    findings.push({ name: NAME, state: "note", reason: "the cluster's state is not backed up on a schedule", remedy });
  }
  return findings;
}
