/** Implements `tsctl backup-target ls`, `inspect` and `rm`. */
import {
  type BackupOverview,
  type BackupStatus,
  BackupsService,
  type BackupTarget,
} from "../../api/generated/tswarm/v1/backups.js";
import { utcText } from "../../api/time.js";
import { shortMakerId } from "../../model/backups/makers.js";
import { getBackups } from "../../operations/backups/calls.js";
import { NotFoundError } from "../../operations/failure.js";
import { byName } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { inspectEach } from "../inspect.js";
import type { Action } from "../invocation.js";
import { withTemplates } from "../leaf-command.js";
import { removeAction } from "../remove.js";
import { addListFlags, printList, printRemarks } from "../render/list.js";
import { renderSections } from "../render/sections.js";
import { labelLines } from "../render/words.js";
import { backupCell, backupProblemLines, statusJson, statusSections } from "./status-text.js";

/** A target with what is backed up to it. */
interface Row extends BackupTarget {
  readonly cluster: BackupStatus | undefined;
  readonly volumes: readonly BackupStatus[];
}

/** @throws NotFoundError */
export function targetNamed({ targets }: BackupOverview, name: string): BackupTarget {
  const target = targets.find((one) => one.name === name);
  if (!target) throw new NotFoundError(`no such backup target: ${name || "the argument is empty"}`);
  return target;
}

function rowOf({ statuses }: BackupOverview, target: BackupTarget): Row {
  const own = statuses.filter((status) => status.target === target.name).sort((a, b) => byName(a.volume, b.volume));
  return {
    ...target,
    cluster: own.find(({ volume }) => volume === ""),
    volumes: own.filter(({ volume }) => volume !== ""),
  };
}

function isNightly(target: BackupTarget): boolean {
  return Boolean(target.isNightly && !target.isReadOnly);
}

/** The keys are documented and must not change. */
function rowJson(row: Row): Record<string, unknown> {
  return {
    name: row.name,
    repository: row.repository,
    passwordSecret: row.passwordSecret,
    environmentSecret: row.environmentSecret,
    fileSecrets: row.fileSecrets,
    options: row.options,
    clusterSchedule: row.clusterSchedule,
    timeZone: row.timeZone,
    clusterKeep: row.clusterKeep,
    clusterBackup: statusJson(row.cluster),
    volumes: row.volumes.map(({ volume }) => volume),
    readOnly: row.isReadOnly ?? false,
    nightly: isNightly(row),
  };
}

const listTargets: Action = async (invocation) => {
  const overview = await getBackups(await invocation.connect());
  const rows = overview.targets.map((target) => rowOf(overview, target)).sort((a, b) => byName(a.name, b.name));
  const nowMs = invocation.terminal.now();
  await printList(invocation, {
    rows,
    id: ({ name }) => name,
    columns: [
      { title: "NAME", value: ({ name }) => name },
      {
        title: "REPOSITORY",
        priority: "high",
        value: ({ repository }) => repository,
      },
      { title: "VOLUMES", priority: "medium", value: ({ volumes }) => String(volumes.length), align: "right" },
      {
        title: "CLUSTER SCHEDULE",
        priority: "low",
        value: (row) => (row.isReadOnly ? "(read-only)" : row.clusterSchedule),
      },
      { title: "CLUSTER BACKUP", value: ({ cluster }) => backupCell(cluster, nowMs) },
    ],
    json: rowJson,
  });
  printRemarks(invocation, backupProblemLines(rows.flatMap(({ cluster }) => cluster ?? [])), "tsctl backup-target ls");
};

/** Defines `tsctl backup-target ls` and its flags. */
export const TARGET_LS_COMMAND: CommandDefinition = { configure: addListFlags, run: listTargets };

const inspectTargets: Action = async (invocation) => {
  const overview = await getBackups(await invocation.connect());
  return inspectEach<Row>(invocation, {
    find: async (name) => rowOf(overview, targetNamed(overview, name)),
    toJson: rowJson,
    shape: (row) => ({
      Name: row.name,
      Repository: row.repository,
      PasswordSecret: row.passwordSecret,
      EnvironmentSecret: row.environmentSecret,
      FileSecrets: new Map(Object.entries(row.fileSecrets)),
      Options: new Map(Object.entries(row.options)),
      ClusterSchedule: row.clusterSchedule,
      TimeZone: row.timeZone,
      ClusterKeep: row.clusterKeep,
      ReadOnly: row.isReadOnly ?? false,
      Nightly: isNightly(row),
    }),
    describe: async (row) => describe(row, overview.makerId ?? "", invocation.terminal.now()),
  });
};

function describe(row: Row, makerId: string, nowMs: number): string {
  const { cluster, clusterKeep } = row;
  return renderSections([
    ["Name", row.name],
    ["Repository", row.repository],
    ["Access", row.isReadOnly ? "read-only" : ""],
    ["Nightly", isNightly(row) ? "backs up the pinned volumes that have no schedule" : ""],
    ["Own maker ID", shortMakerId(makerId)],
    ["Taken over", row.takeOverMs ? utcText(row.takeOverMs) : ""],
    ["Password secret", row.passwordSecret],
    ["Environment secret", row.environmentSecret],
    ["File secrets", labelLines(row.fileSecrets)],
    ["Options", labelLines(row.options)],
    ["Cluster's state", cluster ? [["Keep", clusterKeep], ...statusSections(cluster, nowMs)] : "not backed up"],
    ["Volumes", row.volumes.map((status) => [status.volume, backupCell(status, nowMs)] as const)],
  ]);
}

/** Defines `tsctl backup-target inspect` and its flags. */
export const TARGET_INSPECT_COMMAND: CommandDefinition = { configure: withTemplates, run: inspectTargets };

/** Defines `tsctl backup-target rm` and its flags. */
export const TARGET_RM_COMMAND: CommandDefinition = {
  configure(command) {
    command.option("-f, --force", "Also remove a target to which volumes are backed up");
  },
  run: removeAction(async (connection, name, { force }) => {
    await connection.call(BackupsService.removeTarget, { name, force: force === true });
    return { id: name, name };
  }),
};
