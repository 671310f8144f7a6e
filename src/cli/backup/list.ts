/** Implements `tsctl backup ls`, and `tsctl volume backups`, which is the same for a volume. */

import type { Timestamp } from "../../api/generated/google/protobuf/timestamp.js";
import type { BackupStatus } from "../../api/generated/tswarm/v1/backups.js";
import { getBackups } from "../../client/backups/calls.js";
import { backupState } from "../../model/backups/health.js";
import { printSnapshots } from "../backup-target/snapshots.js";
import { statusJson, troubleLines } from "../backup-target/status-text.js";
import { targetNamed } from "../backup-target/targets.js";
import type { CommandDefinition } from "../command-maker.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { addListFlags, printList, printRemarks } from "../render/list.js";
import { timeAgo } from "../render/time-ago.js";
import { formatRoughSize } from "../values/amount.js";
import { addSubjectFlags, addTargetFlag, subjectOf } from "./subject.js";

const listStatuses: Action = async (invocation) => {
  const asked = new FlagReader(invocation.flags).value("--target", nonEmpty);
  const overview = await getBackups(await invocation.connect());
  if (asked !== undefined) targetNamed(overview, asked);
  const rows: readonly BackupStatus[] = overview.statuses.filter(({ target }) => target === (asked ?? target));
  const nowMs = invocation.terminal.now();
  const age = (time: Timestamp | undefined) => (time ? timeAgo(time, nowMs) : "");
  await printList(invocation, {
    // The ids are arguments for other commands, and the cluster's state has none.
    rows: invocation.flags.quiet === true ? rows.filter(({ volume }) => volume !== "") : rows,
    id: ({ volume }) => volume,
    columns: [
      { title: "VOLUME", value: ({ volume }) => volume || "(cluster)" },
      { title: "TARGET", value: ({ target }) => target },
      { title: "STATE", value: backupState },
      { title: "LAST", value: ({ last }) => age(last?.time) },
      { title: "SIZE", value: ({ last }) => (last ? formatRoughSize(last.bytes) : ""), align: "right" },
      { title: "VERIFIED", value: ({ last, checks }) => age(checks?.verified) || (last ? "never" : "") },
    ],
    json: (status) => ({ volume: status.volume, ...statusJson(status), sizeBytes: status.last?.bytes ?? 0 }),
  });
  const remarks = [
    ...(overview.targets.length === 0
      ? ['there is no backup target: create one with "tsctl backup-target create"']
      : []),
    ...troubleLines(rows),
    ...overview.volumesWithoutBackups.map((name) => `volume ${name} has no backup, and no schedule`),
  ];
  printRemarks(invocation, remarks, "tsctl backup ls");
};

const listSnapshots: Action = async (invocation) => printSnapshots(invocation, subjectOf(invocation));

export const BACKUP_LS_COMMAND: CommandDefinition = {
  configure: (command) => void addSubjectFlags(addListFlags(command)),
  helpText: `
Examples:
  tsctl backup ls
  tsctl backup ls shop_data
  tsctl backup ls --cluster`,
  run: (invocation) =>
    (invocation.args.length > 0 || invocation.flags.cluster ? listSnapshots : listStatuses)(invocation),
};

export const VOLUME_BACKUPS_COMMAND: CommandDefinition = {
  configure: (command) => void addTargetFlag(addListFlags(command)),
  run: listSnapshots,
};
