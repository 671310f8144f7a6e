/** The labels that say how a volume is backed up. They are on a service, for all of its volumes, or on a volume in its mount. The module is pure. */
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Retention } from "../../api/generated/tswarm/v1/restic.js";
import { PRE_START_OF_LABEL } from "../pre-start.js";
import { readWorkload } from "../workload.js";
import { BackupSettingError } from "./setting-error.js";

const PREFIX = "tswarm.backup";

export const BACKUP_LABELS = {
  /** A cron expression, or {@link NO_SCHEDULE}. */
  schedule: `${PREFIX}.schedule`,
  timeZone: `${PREFIX}.time-zone`,
  /** The name of a target. It may be left out while there is only one. */
  target: `${PREFIX}.target`,
  /** See {@link parseKeep}. */
  keep: `${PREFIX}.keep`,
  /** A shell line, or a JSON list of words. It runs in a task, and its output is backed up instead of the files. */
  dump: `${PREFIX}.dump`,
  /** With "true", the files are read while they are in use. */
  live: `${PREFIX}.live`,
} as const;

/** Exempts a volume from the schedule of its service. */
export const NO_SCHEDULE = "off";
export const DEFAULT_KEEP = "last=10,daily=7,weekly=4,monthly=12";
export const TARGET_NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,62}$/;
/** Each run records its command. A longer one belongs in a script. */
const MAX_DUMP_LENGTH = 4096;

export type Labels = Readonly<Record<string, string>>;

export interface BackupPolicy {
  /** Empty for none. This module does not check it, so that clients need no cron parser. */
  readonly schedule: string;
  readonly timeZone: string;
  /** Empty for the only one. */
  readonly target: string;
  /** Undefined to keep all backups. */
  readonly retention: Retention | undefined;
  readonly dump: readonly string[] | undefined;
  readonly isLive: boolean;
}

/** Whether a label is one of these, or is meant to be. */
export function isBackupLabel(key: string): boolean {
  return key.startsWith(PREFIX);
}

export function hasBackupLabels(labels: Labels | undefined): boolean {
  for (const key in labels) if (isBackupLabel(key)) return true;
  return false;
}

export function backupLabelsOf(labels: Labels | undefined): Labels {
  return Object.fromEntries(Object.entries(labels ?? {}).filter(([key]) => isBackupLabel(key)));
}

/** Returns the labels of backups in a task's mounts, by the targets of those that have any. */
export function mountBackupLabels(task: TaskSpec | undefined): Readonly<Record<string, Labels>> {
  const labelled = readWorkload(task).settings.mounts.filter(({ volumeOptions }) =>
    hasBackupLabels(volumeOptions?.labels),
  );
  return Object.fromEntries(
    labelled.map(({ target, volumeOptions }) => [target, backupLabelsOf(volumeOptions?.labels)]),
  );
}

/** Whether a service or one of its mounts has labels of backups. The job of a service's steps only repeats that service's mounts. */
export function usesBackupLabels(spec: ServiceSpec | undefined): boolean {
  const labels = spec?.annotations?.labels ?? {};
  if (PRE_START_OF_LABEL in labels) return false;
  const { mounts } = readWorkload(spec?.task).settings;
  return hasBackupLabels(labels) || mounts.some(({ volumeOptions }) => hasBackupLabels(volumeOptions?.labels));
}

/** Returns the labels that hold for a volume. A dump and a live copy are two answers to one question, so either replaces both. */
export function overridden(ofService: Labels, ofMount: Labels): Labels {
  const { [BACKUP_LABELS.dump]: _dump, [BACKUP_LABELS.live]: _live, ...others } = ofService;
  const hasOwnMethod = BACKUP_LABELS.dump in ofMount || BACKUP_LABELS.live in ofMount;
  return { ...(hasOwnMethod ? others : ofService), ...ofMount };
}

/** @param labels only those of backups @throws BackupSettingError */
export function parseBackupLabels(labels: Labels): BackupPolicy {
  const known: readonly string[] = Object.values(BACKUP_LABELS);
  const unknown = Object.keys(labels).find((key) => !known.includes(key));
  if (unknown !== undefined) {
    const names = known.map((key) => key.slice(PREFIX.length)).join(", ");
    throw new BackupSettingError(`label ${unknown} is unknown: use ${PREFIX} with one of ${names}`);
  }
  const read = <T>(key: string, parse: (text: string) => T): T | undefined => {
    const text = labels[key]?.trim();
    try {
      if (text === "") throw new BackupSettingError("the value is empty");
      return text === undefined ? undefined : parse(text);
    } catch (error) {
      throw error instanceof BackupSettingError ? new BackupSettingError(`label ${key}: ${error.message}`) : error;
    }
  };
  const policy = {
    schedule: read(BACKUP_LABELS.schedule, (text) => (text === NO_SCHEDULE ? "" : text)) ?? "",
    timeZone: read(BACKUP_LABELS.timeZone, String) ?? "",
    target: read(BACKUP_LABELS.target, parseTarget) ?? "",
    retention: BACKUP_LABELS.keep in labels ? read(BACKUP_LABELS.keep, parseKeep) : parseKeep(DEFAULT_KEEP),
    dump: read(BACKUP_LABELS.dump, parseDump),
    isLive: read(BACKUP_LABELS.live, parseSwitch) ?? false,
  };
  if (policy.dump && policy.isLive) {
    throw new BackupSettingError(
      `the labels ${BACKUP_LABELS.dump} and ${BACKUP_LABELS.live} exclude each other: remove one`,
    );
  }
  return policy;
}

/**
 * Reads rules such as "daily=7,weekly=4", which mean what the options of `restic forget` do.
 * @returns undefined for "all"
 * @throws BackupSettingError
 */
export function parseKeep(text: string): Retention | undefined {
  if (text.trim() === "all") return undefined;
  const retention = { last: 0, hourly: 0, daily: 0, weekly: 0, monthly: 0, yearly: 0 };
  for (const rule of text.split(",").map((one) => one.trim())) {
    const [, unit, count] = /^(last|hourly|daily|weekly|monthly|yearly)=([1-9]\d{0,4})$/.exec(rule) ?? [];
    if (unit === undefined) {
      throw new BackupSettingError(
        `${JSON.stringify(rule)} is not last, hourly, daily, weekly, monthly or yearly with a count from 1: write "daily=7,weekly=4", or "all"`,
      );
    }
    if (retention[unit as keyof Retention] > 0) throw new BackupSettingError(`${unit} is given twice`);
    retention[unit as keyof Retention] = Number(count);
  }
  return retention;
}

function parseTarget(text: string): string {
  if (TARGET_NAME.test(text)) return text;
  throw new BackupSettingError('the value is not the name of a target: "tsctl backup-target ls" lists them');
}

function parseSwitch(text: string): boolean {
  if (text === "true" || text === "false") return text === "true";
  throw new BackupSettingError(`${JSON.stringify(text)} is not true or false`);
}

function parseDump(text: string): readonly string[] {
  if (text === "true" || text === "false") {
    throw new BackupSettingError("the value must be a command that writes a dump to its standard output");
  }
  if (text.length > MAX_DUMP_LENGTH) {
    throw new BackupSettingError(`the command has more than ${MAX_DUMP_LENGTH} characters: put it in a script`);
  }
  // A shell line may begin with the command "[".
  if (!/^\[\s*["'\]]/.test(text) || /^\[ .* \]\s*(?:&&|\|\|)/.test(text)) return ["sh", "-c", text];
  const words = jsonOf(text);
  if (Array.isArray(words) && words[0] && words.every((word) => typeof word === "string")) return words;
  throw new BackupSettingError('the value is not a JSON list of words, such as ["pg_dumpall", "-U", "postgres"]');
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
