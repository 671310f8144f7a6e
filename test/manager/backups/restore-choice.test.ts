/** Tests which backup a restore uses. */
import test from "ava";
import { Consistency, Snapshot } from "../../../src/api/generated/tswarm/v1/restic.js";
import { type BackupWish, chooseBackup } from "../../../src/manager/backups/restore-choice.js";

const at = (seconds: number, nanos = 0) => ({ seconds, nanos });
const SNAPSHOTS = [
  { id: "aa000001", time: at(100, 5e8) },
  { id: "aa000002", time: at(200), consistency: Consistency.CONSISTENCY_DUMP },
  { id: "bb000003", time: at(300), consistency: Consistency.CONSISTENCY_LIVE },
].map((one) => Snapshot.fromPartial(one));
const LATEST: BackupWish = { volume: "data", at: undefined, snapshotId: "", newName: "" };

const CASES: readonly (readonly [string, Partial<BackupWish>, string | RegExp])[] = [
  ["the newest by default", {}, "bb000003"],
  ["the newest up to a time", { at: at(199) }, "aa000001"],
  ["the one whose time is given as it is listed", { at: at(100) }, "aa000001"],
  ["none before the first", { at: at(99) }, /no backup up to 1970-01-01T00:01:39Z: the oldest is of .*:01:40Z$/],
  ["one by the start of its id", { snapshotId: "b" }, "bb000003"],
  ["one by restic's long id", { snapshotId: "aa000001ffff" }, "aa000001"],
  ["none by an unknown id", { snapshotId: "c" }, /has no backup c: "tsctl volume backups data" lists them/],
  ["none by an ambiguous id", { snapshotId: "aa" }, /^several backups/],
  ["no dump in place of the files, nor an older backup instead", { at: at(250) }, /is a dump.*--as data-dump/],
  ["a dump for a new volume", { at: at(250), newName: "copy" }, "aa000002"],
];

for (const [title, wish, expected] of CASES) {
  test(`a restore chooses ${title}`, (t) => {
    const choose = () => chooseBackup({ ...LATEST, ...wish }, "s3", SNAPSHOTS).id;
    if (typeof expected === "string") t.is(choose(), expected);
    else t.throws(choose, { message: expected });
  });
}

test("an older backup is not taken for the last one, unless it is asked for", (t) => {
  const choose = (wish: Partial<BackupWish>, listed: readonly Snapshot[], last: Snapshot | undefined) =>
    chooseBackup({ ...LATEST, ...wish }, "s3", listed, last).id;
  const [oldest, , newest] = SNAPSHOTS;
  t.throws(() => choose({}, [oldest!], newest), { message: /bb000003 of .* is missing .*"--backup aa000001"$/ });
  t.is(choose({ snapshotId: "aa" }, [oldest!], newest), "aa000001");
  t.is(choose({ at: at(150) }, [oldest!], newest), "aa000001");
  t.is(choose({}, SNAPSHOTS, newest), "bb000003");
  t.is(choose({}, [newest!], oldest), "bb000003", "a restored cluster knows nothing of later backups");
});

test("an empty repository is named", (t) => {
  t.throws(() => chooseBackup(LATEST, "s3", []), { message: "target s3 has no backup of volume data" });
});
