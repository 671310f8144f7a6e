/** Checks whether the cluster's backups are made, and whether this host can make them. The node works without them, so nothing here is a failure. */
import { spawnSync } from "node:child_process";
import type { BackupOverview } from "../../api/generated/tswarm/v1/backups.js";
import { subjectText } from "../../model/backups/health.js";
import {
  backendOf,
  RESTIC_PATH,
  RESTIC_REMEDY,
  resticVersionProblem,
} from "../../model/backups/repository-settings.js";
import { about, type Finding, say } from "../../model/findings/finding.js";
import { knownBackups } from "../../operations/backups/calls.js";
import { backupFault } from "../../operations/backups/wording.js";
import { ClientError } from "../../operations/failure.js";
import type { Invocation } from "../invocation.js";
import { findProgram } from "./volumes.js";

/** How many problems are listed; `tsctl why` has the others. */
const MAX_LISTED = 10;
const BACKUPS = about("backups");

/** @param hasManager whether the cluster can be asked from here */
export async function checkBackups(invocation: Invocation, hasManager: boolean): Promise<readonly Finding[]> {
  try {
    const overview = hasManager ? await knownBackups(await invocation.connect()) : undefined;
    const restic = findProgram(RESTIC_PATH, "restic");
    return assessBackups(overview, restic, restic === undefined ? undefined : buildOf(restic));
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return [BACKUPS.unknown("no-answer", error.message)];
  }
}

/** What "restic version" and "restic options" print. */
export interface ResticBuild {
  readonly version: string;
  readonly options: string;
}

function buildOf(restic: string): ResticBuild {
  const output = (command: string) => spawnSync(restic, [command], { encoding: "utf8", timeout: 10_000 }).stdout ?? "";
  return { version: output("version"), options: output("options") };
}

/** Says which repositories this restic cannot open; undefined for none. */
function buildProblem({ version, options }: ResticBuild, overview: BackupOverview | undefined): string | undefined {
  const problem = resticVersionProblem(version);
  if (problem) return problem;
  // Each back end has options.
  const target = overview?.targets.find(({ repository }) => !options.includes(` ${backendOf(repository)}.`));
  return target && `has no ${backendOf(target.repository)} back end, which the backup target ${target.name} needs`;
}

/**
 * Judges the backups. This function is pure.
 * @param overview undefined where the cluster cannot be asked, as on a worker
 * @param restic its path on this host, if it is installed
 */
export function assessBackups(
  overview: BackupOverview | undefined,
  restic: string | undefined,
  build?: ResticBuild,
): readonly Finding[] {
  if (overview && overview.targets.length + overview.statuses.length === 0) return [];
  const program = checkRestic(overview, restic, build);
  if (!overview) return [program];
  const problems = overview.statuses.flatMap((status) => {
    const fault = backupFault(status);
    if (!fault) return [];
    const advice = fault.kind === "invalid" ? "" : say`remove the cause, and run "${fault.command}"`;
    return BACKUPS.warning(fault.kind, say`${subjectText(status)}: ${fault.summary}; ${fault.cause}`, advice);
  });
  const findings = [program, ...problems.slice(0, MAX_LISTED)];
  const more = problems.length - MAX_LISTED;
  if (more > 0) findings.push(BACKUPS.warning("more", say`${more} more have problems`, { command: "tsctl why" }));
  if (problems.length === 0) findings.push(BACKUPS.ok("current", "none failed or is overdue"));
  if (!overview.targets.some(({ clusterSchedule }) => clusterSchedule !== "")) {
    const advice = "tsctl backup-target update --cluster-schedule '0 4 * * *' TARGET";
    findings.push(BACKUPS.note("unscheduled", "the cluster's state is not backed up on a schedule", advice));
  }
  return findings;
}

function checkRestic(overview: BackupOverview | undefined, path: string | undefined, build?: ResticBuild): Finding {
  const restic = about("restic");
  const fault = overview ? restic.warning : restic.note;
  const command = "apt install restic";
  if (!path) return fault("missing", "not installed, so nothing on this host can be backed up", { command });
  const problem = build && buildProblem(build, overview);
  return problem ? fault("unfit", say`${path} ${problem}`, RESTIC_REMEDY) : restic.ok("installed", path);
}
