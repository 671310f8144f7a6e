/** The labels that say how a volume is backed up. They are on a service, for all of its volumes, or on a volume in its mount. The module is pure. */
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Retention } from "../../api/generated/tswarm/v1/restic.js";
import { PRE_START_OF_LABEL } from "../hooks/pre-start.js";
import { type Label, serviceLabel } from "../labels/label.js";
import { labelFaults, labelsAt } from "../labels/label-faults.js";
import { jsonOf } from "../text/decode.js";
import { readWorkload } from "../workload.js";
import { BackupSettingError } from "./setting-error.js";

const PREFIX = "tswarm.backup";

export const BACKUP_LABEL = {
  schedule: `${PREFIX}.schedule`,
  timeZone: `${PREFIX}.time-zone`,
  target: `${PREFIX}.target`,
  keep: `${PREFIX}.keep`,
  dump: `${PREFIX}.dump`,
  load: `${PREFIX}.load`,
  loadOffline: `${PREFIX}.load-offline`,
  live: `${PREFIX}.live`,
  stop: `${PREFIX}.stop`,
} as const;

/** Exempts a volume from the schedule of its service. */
export const NO_SCHEDULE = "off";
/** Says that the dumps of a volume are loaded by hand. */
export const NO_LOAD = "off";
export const DEFAULT_KEEP = "last=10,daily=7,weekly=4,monthly=12";
export const TARGET_NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,62}$/;
/** Each run records its command. A longer one belongs in a script. */
const MAX_DUMP_LENGTH = 4096;

export const BACKUP_LABELS: readonly Label[] = [
  serviceLabel(BACKUP_LABEL.schedule, "when volumes are backed up", `a cron expression, or ${NO_SCHEDULE}`),
  serviceLabel(BACKUP_LABEL.timeZone, "the time zone of that schedule; by default UTC", "a name such as Europe/Berlin"),
  serviceLabel(BACKUP_LABEL.target, "where backups go, if there are several targets", "the name of a target"),
  serviceLabel(BACKUP_LABEL.keep, `which backups stay; by default ${DEFAULT_KEEP}`, "such rules, or all"),
  serviceLabel(
    BACKUP_LABEL.dump,
    "a dump command, whose output is backed up instead of the volume's files",
    "a shell line, or a JSON list of words",
  ),
  serviceLabel(
    BACKUP_LABEL.load,
    "the command that reads the dump during a restore",
    `a shell line, a JSON list of words, or ${NO_LOAD}`,
  ),
  serviceLabel(BACKUP_LABEL.loadOffline, "whether the load command runs while the server is stopped", "true or false"),
  serviceLabel(BACKUP_LABEL.live, "whether the files are backed up while the service runs", "true or false"),
  serviceLabel(BACKUP_LABEL.stop, "whether a backup stops the tasks instead of freezing them", "true or false"),
].map((label) => ({ ...label, places: ["service", "mount"], reserves: /^tswarm\.backup/ }));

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
  /** The command that reads a dump. */
  readonly load?: readonly string[];
  /** Whether that command runs without the service's program. */
  readonly loadsOffline?: boolean;
  readonly isLive: boolean;
  /** Whether the final pass stops the tasks that it would otherwise freeze. */
  readonly stops?: boolean;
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

export function usesBackupLabel(spec: ServiceSpec | undefined, key: string): boolean {
  if (!usesBackupLabels(spec)) return false;
  const all = [spec?.annotations?.labels ?? {}, ...Object.values(mountBackupLabels(spec?.task))];
  return all.some((labels) => key in labels);
}

/** Returns the labels that apply to a volume. A mount's dump or live label replaces both of the service's. */
export function effectiveLabels(ofService: Labels, ofMount: Labels): Labels {
  const { [BACKUP_LABEL.dump]: _dump, [BACKUP_LABEL.live]: _live, ...others } = ofService;
  const hasOwnMethod = BACKUP_LABEL.dump in ofMount || BACKUP_LABEL.live in ofMount;
  return { ...(hasOwnMethod ? others : ofService), ...ofMount };
}

/** @param labels only those of backups @throws BackupSettingError */
export function parseBackupLabels(labels: Labels): BackupPolicy {
  const [unknown] = labelFaults(labelsAt("service", labels), [], BACKUP_LABELS);
  if (unknown) throw new BackupSettingError(unknown.text);
  const read = <T>(key: string, parse: (text: string) => T): T | undefined => {
    const text = labels[key]?.trim();
    try {
      if (text === "") throw new BackupSettingError("the value is empty");
      return text === undefined ? undefined : parse(text);
    } catch (error) {
      throw error instanceof BackupSettingError ? new BackupSettingError(`label ${key}: ${error.message}`) : error;
    }
  };
  const load = read(BACKUP_LABEL.load, (text) =>
    text === NO_LOAD ? undefined : parseCommand(text, "reads a dump from its standard input"),
  );
  const policy = {
    schedule: read(BACKUP_LABEL.schedule, (text) => (text === NO_SCHEDULE ? "" : text)) ?? "",
    timeZone: read(BACKUP_LABEL.timeZone, String) ?? "",
    target: read(BACKUP_LABEL.target, parseTarget) ?? "",
    retention: BACKUP_LABEL.keep in labels ? read(BACKUP_LABEL.keep, parseKeep) : parseKeep(DEFAULT_KEEP),
    dump: read(BACKUP_LABEL.dump, (text) => parseCommand(text, "writes a dump to its standard output")),
    ...(load && { load }),
    ...(read(BACKUP_LABEL.loadOffline, parseSwitch) && { loadsOffline: true }),
    ...(read(BACKUP_LABEL.stop, parseSwitch) && { stops: true }),
    isLive: read(BACKUP_LABEL.live, parseSwitch) ?? false,
  };
  if (policy.dump && policy.isLive) {
    throw new BackupSettingError(
      `the labels ${BACKUP_LABEL.dump} and ${BACKUP_LABEL.live} exclude each other; remove one of them`,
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
        `${JSON.stringify(rule)} is not last, hourly, daily, weekly, monthly or yearly with a count from 1; write "daily=7,weekly=4", or "all"`,
      );
    }
    if (retention[unit as keyof Retention] > 0) throw new BackupSettingError(`${unit} is given twice`);
    retention[unit as keyof Retention] = Number(count);
  }
  return retention;
}

function parseTarget(text: string): string {
  if (TARGET_NAME.test(text)) return text;
  throw new BackupSettingError(
    'the value is not the name of a backup target; to list the targets, run "tsctl backup-target ls"',
  );
}

function parseSwitch(text: string): boolean {
  if (text === "true" || text === "false") return text === "true";
  throw new BackupSettingError(`${JSON.stringify(text)} is not true or false`);
}

function parseCommand(text: string, purpose: string): readonly string[] {
  if (text === "true" || text === "false") {
    throw new BackupSettingError(`the value must be a command that ${purpose}`);
  }
  if (text.length > MAX_DUMP_LENGTH) {
    throw new BackupSettingError(`the command has more than ${MAX_DUMP_LENGTH} characters; put it in a script`);
  }
  // A shell line may begin with the command "[".
  if (!/^\[\s*["'\]]/.test(text) || /^\[ .* \]\s*(?:&&|\|\|)/.test(text)) return ["sh", "-c", text];
  const words = jsonOf(text);
  if (Array.isArray(words) && words[0] && words.every((word) => typeof word === "string")) return words;
  throw new BackupSettingError('the value is not a JSON list of words, such as ["pg_dumpall", "-U", "postgres"]');
}
