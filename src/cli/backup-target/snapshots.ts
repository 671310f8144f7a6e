/** Implements `tsctl backup ls VOLUME` and `tsctl backup-target backups`, which read a repository. */
import { BackupsService } from "../../api/generated/tswarm/v1/backups.js";
import type { Snapshot } from "../../api/generated/tswarm/v1/restic.js";
import { timestampMs, utcText } from "../../api/time.js";
import { type BackupSubject, subjectText } from "../../model/backups/health.js";
import { isOwn, makerId, originOf, shortMakerId } from "../../model/backups/makers.js";
import { findBackups } from "../../operations/backups/calls.js";
import { consistencyText, shortSnapshotId } from "../../operations/backups/wording.js";
import type { CommandDefinition } from "../command-maker.js";
import { nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { addListFlags, printList, printRemarks } from "../render/list.js";
import { timeAgo, timestampText } from "../render/time-ago.js";
import { formatRoughSize } from "../values/amount.js";

/** Prints the backups, the newest first. */
export async function printSnapshots(invocation: Invocation, subject: BackupSubject): Promise<undefined> {
  const connection = await invocation.connect();
  const { target, snapshots, maker } = await connection.call(
    BackupsService.listSnapshots,
    subject,
    invocation.settings.longTimeoutMs,
  );
  const isOther = (one: Snapshot) => Boolean(maker && one.maker && !isOwn(maker, originOf(one)));
  const makerCell = (one: Snapshot) => (isOther(one) ? shortMakerId(makerId(one)) : one.maker ? "own" : "");
  const nowMs = invocation.terminal.now();
  await printList(invocation, {
    rows: snapshots.toReversed(),
    id: ({ id }) => id,
    columns: [
      { title: "ID", value: (row) => (invocation.flags.trunc === false ? row.id : shortSnapshotId(row)) },
      { title: "TIME", value: ({ time }) => utcText(timestampMs(time)) },
      { title: "AGE", priority: "medium", value: ({ time }) => timeAgo(time, nowMs).replace(/ ago$/, "") },
      { title: "SIZE", value: ({ bytes }) => formatRoughSize(bytes), align: "right" },
      ...(subject.volume === "" ? [] : [{ title: "CONSISTENCY", value: consistencyText }]),
      { title: "NODE", priority: "low", value: ({ nodeName }) => nodeName },
      ...(snapshots.some(isOther) ? [{ title: "MAKER", value: makerCell }] : []),
    ],
    json: (snapshot) => ({
      ...snapshotJson({ ...subject, target }, snapshot),
      ...(snapshot.maker && { maker: snapshot.maker.id, own: !isOther(snapshot) }),
    }),
  });
  // A name with a typing error has no repository, which is not an error: the volume need not exist.
  const none = snapshots.length === 0 ? [`${subjectText(subject)} has no backups on ${target}`] : [];
  const statuses = (await findBackups(connection))?.statuses ?? [];
  const status = statuses.find((one) => one.volume === subject.volume && one.target === target);
  const damaged = status?.checks?.damage?.snapshotIds.filter((id) => snapshots.some((one) => one.id === id)) ?? [];
  const unloadable = snapshots.filter(({ id }) => id === status?.checks?.failedLoad?.snapshot?.id).map(shortSnapshotId);
  const killed = snapshots.filter(({ wasKilled }) => wasKilled).map(shortSnapshotId);
  const remark = (what: string, ids: readonly string[]) => (ids.length > 0 ? [`${what}: ${ids.join(", ")}`] : []);
  const remarks = [
    ...remark("damaged", damaged),
    ...remark("could not be loaded", unloadable),
    ...remark("a task was killed, so the data is as after a crash", killed),
  ];
  printRemarks(invocation, [...remarks, ...none], "");
  return undefined;
}

/** The keys are documented and must not change. */
export function snapshotJson({ volume, target }: BackupSubject, snapshot: Snapshot): Record<string, unknown> {
  const { id, time, bytes, nodeName } = snapshot;
  const consistency = consistencyText(snapshot);
  return { id, volume, target, time: timestampText(time), consistency, sizeBytes: bytes, node: nodeName };
}

/** Defines `tsctl backup-target backups` and its flags. */
export const TARGET_BACKUPS_COMMAND: CommandDefinition = {
  configure: addListFlags,
  run(invocation) {
    const [name] = invocation.args;
    return printSnapshots(invocation, { volume: "", target: name === undefined ? "" : nonEmpty(name, "TARGET") });
  },
};
