/** Implements `tsctl backup files`, which lists a folder or a file of a backup. */
import type { BackupEntry } from "../../api/generated/tswarm/v1/backup_files.js";
import { timestampMs, utcText } from "../../api/time.js";
import type { CommandDefinition } from "../command-maker.js";
import type { Action, Invocation } from "../invocation.js";
import { withTemplates } from "../leaf-command.js";
import { printList } from "../render/list.js";
import { visible } from "../render/table.js";
import { formatRoughSize } from "../values/amount.js";
import { addChoiceFlags, openBackup, readRequest } from "./read-backup.js";

/** The letters of `ls -l` for restic's types. */
const LETTERS: Record<string, string> = { dir: "d", symlink: "l", fifo: "p", dev: "b", chardev: "c", socket: "s" };

const listFiles: Action = async (invocation) => {
  const { next } = await openBackup(invocation, readRequest(invocation, true));
  const entries: BackupEntry[] = [];
  try {
    for (let part = await next(); part?.$case === "entries"; part = await next()) entries.push(...part.value.entries);
  } catch (error) {
    // Of a huge folder, the node sends the first entries and then an error.
    if (entries.length > 0) await printEntries(invocation, entries);
    throw error;
  }
  await printEntries(invocation, entries);
};

function printEntries(invocation: Invocation, rows: readonly BackupEntry[]): Promise<void> {
  const timeOf = ({ modified }: BackupEntry) => utcText(timestampMs(modified));
  return printList(invocation, {
    rows,
    id: ({ path }) => visible(path),
    columns: [
      { title: "MODE", priority: "medium", value: modeText },
      { title: "OWNER", priority: "low", value: ({ uid, gid }) => `${uid}:${gid}` },
      {
        title: "SIZE",
        priority: "high",
        value: ({ type, sizeBytes }) => (type === "file" ? formatRoughSize(sizeBytes) : ""),
        align: "right",
      },
      { title: "MODIFIED", priority: "high", value: timeOf },
      { title: "PATH", value: ({ path }) => path },
    ],
    json: (entry) => {
      const { path, type, sizeBytes, uid, gid } = entry;
      return { path, type, sizeBytes, mode: modeText(entry), uid, gid, modified: timeOf(entry) };
    },
  });
}

function modeText({ type, mode }: BackupEntry): string {
  const permissions = [..."rwxrwxrwx"].map((letter, index) => (mode & (0o400 >> index) ? letter : "-"));
  return `${LETTERS[type] ?? "-"}${permissions.join("")}`;
}

export const BACKUP_FILES_COMMAND: CommandDefinition = {
  configure: (command) => void addChoiceFlags(withTemplates(command)).option("-q, --quiet", "Only display paths"),
  helpText: `
PATH is relative to the root of the volume. By default, the newest backup is read.

Examples:
  tsctl backup files shop_data
  tsctl backup files --at 24h shop_data uploads/2026`,
  run: listFiles,
};
