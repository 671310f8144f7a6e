/** Tests which single files `tsctl up` pins, and that a pin changes nothing else of a service. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { SQLITE_MAGIC } from "../../src/model/volumes/side-files.js";
import { directoryVolumeName } from "../../src/model/volumes/volume-directories.js";
import { withComparisons } from "../../src/stacks/project/conflicts.js";
import type { PathState } from "../../src/stacks/project/facts.js";
import type { FolderPlan } from "../../src/stacks/project/plan.js";
import { checkoutWith, type Given, type Mounts, onNodes, outcome, plan, running } from "./folder-plans.js";

const FILES = ["/srv/db", "/srv/db-wal"];
const HAS_FILES = Object.fromEntries(FILES.map((path): [string, PathState] => [path, "file"]));
const PINNABLE: Given = { pinnableFiles: new Map([["n1", new Set(FILES)]]) };
const DB: Mounts = { a: ["./db:/db"] };

function takenOver(directory: string, mounts: Mounts, given: Given): FolderPlan {
  const origins = new Map(
    FILES.map((source) => [source.replace("/srv", directory), { nodeId: "n1", source, isUsed: true }]),
  );
  return plan(directory, mounts, { origins, ...onNodes(HAS_FILES), ...given });
}

const CASES: readonly (readonly [title: string, Mounts, Given, expected: readonly string[]])[] = [
  ["a writable file is pinned", DB, PINNABLE, ["a:/db /srv/db pinned"]],
  ["a file that its node cannot pin keeps its constraint", DB, {}, ["a:/db /srv/db", "node.id==n1"]],
  [
    "a reader shares the pin",
    { ...DB, b: ["./db:/in:ro"] },
    PINNABLE,
    ["a:/db /srv/db pinned", "b:/in /srv/db ro pinned"],
  ],
  [
    "a side file is a part of its database",
    { a: ["./db:/db", "./db-wal:/db-wal"] },
    PINNABLE,
    ["a:/db /srv/db pinned", "a:/db-wal /srv/db-wal"],
  ],
  [
    "an absolute file that one node has is pinned",
    { a: ["/srv/db:/db", "/srv/db-wal:/db-wal"] },
    { ...PINNABLE, ...onNodes(HAS_FILES, { "/srv/db": "missing", "/srv/db-wal": "missing" }) },
    ["a:/db /srv/db pinned", "a:/db-wal /srv/db-wal"],
  ],
  [
    "an absolute file that several nodes have is not pinned",
    { a: ["/srv/db:/db"] },
    { ...PINNABLE, ...onNodes(HAS_FILES, HAS_FILES) },
    ["a:/db /srv/db"],
  ],
  ["an absolute file that is only read is not pinned", { a: ["/srv/db:/db:ro"] }, PINNABLE, ["a:/db /srv/db ro"]],
];

for (const [title, mounts, given, expected] of CASES) {
  test(title, (t) => {
    t.deepEqual(outcome(takenOver(checkoutWith(t), mounts, given)), expected);
  });
}

test("the pin of a deployed file changes only the placement of its tasks, and not its record", (t) => {
  const directory = checkoutWith(t);
  const first = takenOver(directory, DB, {});
  const next = plan(directory, DB, { ...running(first), ...PINNABLE });
  const taskOf = ({ stack }: FolderPlan) => ({ ...stack.services[0]!.spec.task, placement: undefined });
  t.deepEqual(outcome(next), ["a:/db /srv/db pinned"]);
  t.deepEqual(next.pins, [{ name: directoryVolumeName("/srv/db"), nodeId: "n1" }]);
  t.deepEqual([taskOf(next), next.recorded.paths], [taskOf(first), first.recorded.paths]);
});

test("a file that was restored on another node stays as it is there, also when its former node is removed", (t) => {
  const directory = checkoutWith(t, "+db");
  const pins = new Map([[directoryVolumeName("/srv/db"), { nodeId: "n2", hasData: true }]]);
  const after = (before: FolderPlan) => {
    const next = plan(directory, DB, { ...running(before), pins, nodeNames: new Map([["n2", "host2"]]) });
    return withComparisons(next, [{ followed: next.followed[0]!, edited: [], conflicts: [""], removed: [] }]);
  };
  const restored = after(takenOver(directory, DB, PINNABLE));
  t.deepEqual(outcome(restored), ["a:/db /srv/db pinned"]);
  t.regex(
    restored.stack.warnings.join(),
    /\.\/db was restored from a backup on node host2, and differs from your file/,
  );
  t.regex(outcome(after(restored)).join(), /your \.\/db differs from the version on node host2/);
});

function keptOf(t: ExecutionContext, file: string, content: string): readonly string[] | undefined {
  const directory = checkoutWith(t, file);
  writeFileSync(join(directory, "db"), content);
  return takenOver(directory, { a: ["./db:/db", "./db-wal:/db-wal"] }, PINNABLE).recorded.kept?.names;
}

test("an SQLite database belongs to the application, unless git tracks it", (t) => {
  t.deepEqual(keptOf(t, "db", SQLITE_MAGIC), ["./db", "./db-wal"]);
  t.deepEqual([keptOf(t, "+db", SQLITE_MAGIC), keptOf(t, "db", "settings")], [[], []]);
});
