/** Implements `tsctl backup ls`, and `tsctl volume backups`, which is the same for a volume. */

import type { Timestamp } from "../../api/generated/google/protobuf/timestamp.js";
import { BackupStatus } from "../../api/generated/tswarm/v1/backups.js";
import { type BackupSubject, backupState } from "../../model/backups/health.js";
import { getBackups } from "../../operations/backups/calls.js";
import { listTargetVolumes } from "../../operations/backups/restores.js";
import { byName } from "../../operations/objects.js";
import { printSnapshots } from "../backup-target/snapshots.js";
import { backupProblemLines, statusJson } from "../backup-target/status-text.js";
import { targetNamed } from "../backup-target/targets.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { addListFlags, printList, printRemarks } from "../render/list.js";
import { timeAgo } from "../render/time-ago.js";
import { formatRoughSize } from "../values/amount.js";
import { addSubjectFlags, addTargetFlag, subjectOf } from "./subject.js";

const listStatuses: Action = async (invocation) => {
  const asked = new FlagReader(invocation.flags).value("--target", nonEmpty);
  const connection = await invocation.connect();
  const overview = await getBackups(connection);
  const targets = asked === undefined ? overview.targets : [targetNamed(overview, asked)];
  const lists = await Promise.all(
    targets.map(({ name }) => listTargetVolumes(connection, name, invocation.settings.longTimeoutMs)),
  );
  const inTargets = lists.flatMap(({ target, volumes }) => volumes.map((volume) => ({ volume, target })));
  const known = overview.statuses.filter(({ target }) => target === (asked ?? target));
  const others = inTargets.filter((one) => !known.some((status) => isSame(one, status)));
  const rows = [...known, ...others.map((one) => BackupStatus.fromPartial(one))];
  rows.sort((a, b) => byName(a.volume, b.volume));
  const stateOf = (status: BackupStatus) => {
    const state = backupState(status);
    return state === "none" && inTargets.some((one) => isSame(one, status)) ? "in target" : state;
  };
  const nowMs = invocation.terminal.now();
  const age = (time: Timestamp | undefined) => (time ? timeAgo(time, nowMs) : "");
  await printList(invocation, {
    // The ids are arguments for other commands, and the cluster's state has none.
    rows: invocation.flags.quiet === true ? rows.filter(({ volume }) => volume !== "") : rows,
    id: ({ volume }) => volume,
    columns: [
      { title: "VOLUME", value: ({ volume }) => volume || "(cluster)" },
      { title: "TARGET", priority: "medium", value: ({ target }) => target },
      { title: "STATE", value: stateOf },
      { title: "LAST", value: ({ last }) => age(last?.time) },
      {
        title: "SIZE",
        priority: "high",
        value: ({ last }) => (last ? formatRoughSize(last.bytes) : ""),
        align: "right",
      },
      {
        title: "VERIFIED",
        priority: "medium",
        value: ({ last, checks }) => age(checks?.verified) || (last ? "never" : ""),
      },
    ],
    json: (status) => ({
      volume: status.volume,
      ...statusJson(status),
      state: stateOf(status),
      sizeBytes: status.last?.bytes ?? 0,
    }),
  });
  const remarks = [
    ...(overview.targets.length === 0
      ? ['there is no backup target; to learn how to create one, run "tsctl backup-target create --help"']
      : []),
    ...backupProblemLines(rows),
    ...overview.volumesWithoutBackups.map((name) => `volume ${name} has no backup, and no schedule`),
  ];
  printRemarks(invocation, remarks, "tsctl backup ls");
  const problems = lists.flatMap(({ problem }) => problem || []);
  if (problems.length > 0) throw new CommandError(problems.join("; "));
};

function isSame(one: BackupSubject, other: BackupSubject): boolean {
  return one.volume === other.volume && one.target === other.target;
}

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
