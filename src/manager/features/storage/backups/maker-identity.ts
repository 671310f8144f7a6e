/** Keeps this cluster's maker id, which tags its backups, and the ids of the clusters from which it was restored. */
import type { BackupTarget } from "../../../../api/generated/tswarm/v1/backups.js";
import { Maker, type Snapshot } from "../../../../api/generated/tswarm/v1/restic.js";
import { ALWAYS_MS, isOwn, makerText, originOf } from "../../../../model/backups/makers.js";
import { rehearsedClusterId } from "../../../../model/rehearsal.js";
import type { StoreReader } from "../../../../store/tables.js";
import { addExtension, Records, type RecordWriter } from "../../../resource-records.js";
import { isRehearsal, lastRestore, type StateRestore } from "../../../state-restore.js";
import { TARGETS } from "./records.js";

const KEY = "own";
/** Has the id and the predecessors of a cluster that was restored. */
const DESCENT = new Records("tswarm.backup-maker", "tswarm.v1.Maker", Maker, () => KEY);
/** The limit on remembered predecessors, because each is a tag of every backup. */
const MAX_PREDECESSORS = 32;

export function ownMakerId(read: StoreReader): string {
  return lastRestore(read)?.id ?? read.all("cluster")[0]?.id ?? "";
}

/** Makes the cluster whose state was restored a predecessor. It has to run before the restore is recorded. */
export function inheritBackups(tx: RecordWriter, { id, timeMs }: StateRestore): void {
  const earlier = DESCENT.get(tx, KEY)?.predecessors ?? [];
  // A rehearsal makes no backups, so its copy descends from the original.
  const last = isRehearsal(tx) ? earlier.at(-1)?.id : lastRestore(tx)?.id;
  // A rehearsal has its own cluster id already.
  const parent = last ?? rehearsedClusterId(tx.all("cluster")[0]?.spec) ?? ownMakerId(tx);
  const predecessors = [...earlier.filter((one) => one.id !== parent), { id: parent, untilMs: timeMs }];
  addExtension(tx, DESCENT.kind);
  DESCENT.put(tx, Maker.fromPartial({ id, predecessors: predecessors.slice(-MAX_PREDECESSORS) }));
}

/** Returns this cluster as a maker at a target. A rehearsal owns the original's backups, but can remove none. */
export function makerAt(read: StoreReader, { takeOverMs = 0, knowsMakers }: BackupTarget): Maker {
  const stored = DESCENT.get(read, KEY)?.predecessors ?? [];
  const predecessors = stored.map((one) =>
    one === stored.at(-1) && isRehearsal(read) ? { ...one, untilMs: ALWAYS_MS } : one,
  );
  const unnamedUntilMs = knowsMakers ? 0 : (predecessors[0]?.untilMs ?? ALWAYS_MS);
  return { id: ownMakerId(read), predecessors, takeOverMs, unnamedUntilMs };
}

/** Names the maker of a backup that is about to be read, unless the backup is this cluster's. */
export function makerWarnings(read: StoreReader, name: string, snapshot: Snapshot): string[] {
  const target = TARGETS.get(read, name);
  if (!target || !snapshot.maker || isOwn(makerAt(read, target), originOf(snapshot))) return [];
  return [
    `backup ${snapshot.id} was not made by this cluster; it was made by ${makerText(snapshot)}, on ${snapshot.nodeName}`,
  ];
}
