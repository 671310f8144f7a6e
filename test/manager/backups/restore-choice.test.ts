/** Tests which backup a restore uses. */
import test from "ava";
import { BackupRecord } from "../../../src/api/generated/tswarm/v1/backups.js";
import { Consistency, Snapshot } from "../../../src/api/generated/tswarm/v1/restic.js";
import {
  type BackupRequest,
  choiceText,
  chooseBackup,
} from "../../../src/manager/features/storage/backups/restore-choice.js";

const at = (seconds: number, nanos = 0) => ({ seconds, nanos });
const SNAPSHOTS = [
  { id: "aa000001", time: at(100, 5e8) },
  { id: "aa000002", time: at(200), consistency: Consistency.CONSISTENCY_DUMP },
  { id: "bb000003", time: at(300), consistency: Consistency.CONSISTENCY_LIVE },
].map((one) => Snapshot.fromPartial(one));
const LATEST: BackupRequest = { volume: "data", at: undefined, snapshotId: "", newName: "" };

const CASES: readonly (readonly [string, Partial<BackupRequest>, string | RegExp])[] = [
  ["the newest by default", {}, "bb000003"],
  ["the newest up to a time", { at: at(199) }, "aa000001"],
  ["the one whose time is given as it is listed", { at: at(100) }, "aa000001"],
  [
    "none before the first",
    { at: at(99) },
    /no backup from 1970-01-01T00:01:39Z or earlier; .* the oldest backup is from .*:01:40Z$/,
  ],
  ["one by the start of its id", { snapshotId: "b" }, "bb000003"],
  ["one by restic's long id", { snapshotId: "aa000001ffff" }, "aa000001"],
  ["none by an unknown id", { snapshotId: "c" }, /has no backup c: "tsctl backup ls data" lists them/],
  ["none by an ambiguous id", { snapshotId: "aa" }, /^several backups/],
  ["no dump in place of the files, nor an older backup instead", { at: at(250) }, /is a dump.*--as data-dump/],
  ["a dump for a new volume", { at: at(250), newName: "copy" }, "aa000002"],
];

for (const [title, request, expected] of CASES) {
  test(`a restore chooses ${title}`, (t) => {
    const choose = () => (chooseBackup({ ...LATEST, ...request }, "s3", SNAPSHOTS) as Snapshot).id;
    if (typeof expected === "string") t.is(choose(), expected);
    else t.throws(choose, { message: expected });
  });
}

test("an older backup is not taken for the last one, unless it is asked for", (t) => {
  const choose = (request: Partial<BackupRequest>, listed: readonly Snapshot[], last: Snapshot | undefined) =>
    (chooseBackup({ ...LATEST, ...request }, "s3", listed, BackupRecord.fromPartial({ last })) as Snapshot).id;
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

interface ChoiceCase {
  /** Backup "b0" is of second 0, and so on. A negative size is that of a dump. */
  readonly sizes: readonly number[];
  readonly record?: Parameters<typeof BackupRecord.fromPartial>[0];
  readonly request?: Partial<BackupRequest>;
  readonly nowMs?: number;
  /** The backup that is taken, or the candidates. */
  readonly expected: string | readonly string[];
}

const since = (seconds: number) => ({ lineageSince: at(seconds), keepsBefore: at(seconds) });
const damaged = (...snapshotIds: string[]) => ({ checks: { damage: { snapshotIds } } });

const CHOICES: Readonly<Record<string, ChoiceCase>> = {
  "a cluster's first backups": { sizes: [50, 40, 60], record: since(0), expected: "b2" },
  "backups that were always empty": { sizes: [0, 0], record: since(0), expected: "b1" },
  "a slow decline": { sizes: [900, 300, 100, 30], expected: "b3" },
  "a change from files to dumps": { sizes: [900, -20], expected: "b1" },
  "one bad dump among good ones": {
    sizes: [-900, -20, -800],
    record: { ...since(0), keepsBefore: at(1) },
    expected: "b2",
  },
  "a new volume of the same size": { sizes: [50, 50, 50, 60], record: since(2), expected: ["b3", "b1"] },
  "the same in an earlier release's record": {
    sizes: [50, 50],
    record: { keepsBefore: at(1) },
    expected: ["b1", "b0"],
  },
  "a restore without a backup since": { sizes: [50, 50], record: { lineageSince: at(1) }, expected: ["b1", "b0"] },
  "a loss that only the sizes show": { sizes: [-800, -900, -20, -20, -99], expected: ["b4", "b1"] },
  "an empty backup after dumps": { sizes: [-900, 0], expected: ["b1", "b0"] },
  "two losses": { sizes: [60, 50, 50], record: since(2), expected: ["b2", "b1", "b0"] },
  "a loss and a time": { sizes: [900, 20], request: { at: at(1) }, expected: "b1" },
  "a loss and an id": { sizes: [900, 20], request: { snapshotId: "b1" }, expected: "b1" },
  "a clock that was ahead": { sizes: [50, 50, 50], nowMs: -299_000, expected: ["b2", "b1"] },
  "damage to the newest": { sizes: [50, 50, 50], record: damaged("b1", "b2"), expected: ["b2", "b0"] },
  "damage to the only one": { sizes: [50], record: damaged("b0"), expected: ["b0"] },
  "damage to an earlier one": { sizes: [50, 50], record: damaged("b0"), expected: "b1" },
  "damage and a time": { sizes: [5, 5, 5], record: damaged("b1"), request: { at: at(1) }, expected: ["b1", "b0"] },
  "damage and an id": { sizes: [50, 50], record: damaged("b1"), request: { snapshotId: "b1" }, expected: "b1" },
  "damage before a loss": { sizes: [900, 900, 20], record: damaged("b1"), expected: ["b2", "b1", "b0"] },
};

function choose({ sizes, record = {}, request, nowMs }: Omit<ChoiceCase, "expected">) {
  const snapshots = sizes.map((size, second) => {
    const consistency = size < 0 ? Consistency.CONSISTENCY_DUMP : Consistency.CONSISTENCY_STOPPED;
    return Snapshot.fromPartial({ id: `b${second}`, time: at(second), bytes: Math.abs(size), consistency });
  });
  return chooseBackup(
    { ...LATEST, newName: "copy", ...request },
    "s3",
    snapshots,
    BackupRecord.fromPartial(record),
    nowMs,
  );
}

for (const [title, { expected, ...given }] of Object.entries(CHOICES)) {
  test(`a restore ${typeof expected === "string" ? "does not ask" : "asks"} after ${title}`, (t) => {
    const result = choose(given);
    t.deepEqual("id" in result ? result.id : result.candidates.map(({ snapshot }) => snapshot!.id), expected);
  });
}

test("a client that cannot ask gets the candidates in one line, and dumps need --as first", (t) => {
  const choice = choose({ sizes: [900, 20] });
  t.regex("id" in choice ? "" : choiceText(choice), /^the newest .* --backup ID among b1 of .*; b0 of .*shrank\)$/);
  t.throws(() => choose({ sizes: [-900, -20], request: { newName: "" } }), { message: /--as data-dump/ });
});
