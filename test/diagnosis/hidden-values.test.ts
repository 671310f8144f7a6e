/** Values are hidden only in free text, so a variable that holds one of our own words changes no problem. */
import assert from "node:assert/strict";
import test from "ava";
import * as fc from "fast-check";
import { pullFailure } from "../../src/agent/images/pull-failure.js";
import { describeExit } from "../../src/agent/runtime/exit-status.js";
import type { Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { viewerSnapshot } from "../../src/dashboard/server/hidden-values.js";
import { findProblems } from "../../src/diagnosis/find-problems.js";
import { taskError } from "../../src/manager/events/task-events.js";
import { withoutValues } from "../../src/model/secrets/hidden-values.js";
import { OUTSIDE_ENDS, unknownExitText } from "../../src/model/status/failure-reasons.js";
import { splitOutput, withLoadOutput, withoutLoadOutput } from "../../src/model/status/program-output.js";
import { type ClusterSnapshot, snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";
import type { StoreReader } from "../../src/store/tables.js";
import { forAll } from "../for-all.js";
import { exitError, notYetText, unhealthyText } from "../task-errors.js";
import { overview, status } from "./sample-backups.js";
import { manager, NOW_MS, pending, restarting, service, task } from "./sample-cluster.js";

const PRINTED = "printed-by-the-program";
const CHECK = { status: 1, output: PRINTED };
const KILLED = exitError(describeExit(137, 1, 2 ** 26));
/** The services have no secrets, so the store is not read. */
const NO_STORE = {} as StoreReader;

type Slot = (of: Service, err: string) => readonly Task[];

const rejected: Slot = (of, err) => restarting(of, err, TaskState.REJECTED);
const starting: Slot = (of, err) => [task(of, { state: TaskState.STARTING, err, created: 200 })];
const waiting: Slot = (of, err) => [pending(of, err)];
const noted =
  (readiness: string): Slot =>
  (of, err) => [task(of, { message: `started; ${readiness}`, err })];
const replaced =
  (state: TaskState): Slot =>
  (of, err) => [task(of, { state, err, created: 900, changed: 600 }), task(of, { created: 600 })];

const FAULTS: readonly (readonly [slot: Slot, err: string])[] = [
  [restarting, "task: non-zero exit (1)"],
  [restarting, KILLED],
  [restarting, exitError(describeExit(9, 1, 0))],
  [replaced(TaskState.FAILED), KILLED],
  [replaced(TaskState.FAILED), "task: non-zero exit (137): killed, probably out of memory at 64 MiB"],
  [restarting, "task: non-zero exit (143): dockerexec: unhealthy container"],
  ...Object.values(OUTSIDE_ENDS).map((end) => [restarting, `task: non-zero exit (143): ${end}`] as const),
  [restarting, `db.1: ${unknownExitText("/run/docker.sock")}`],
  [restarting, unhealthyText(3, CHECK, 1000)],
  [restarting, unhealthyText(1, { status: undefined, output: PRINTED }, 1000)],
  [restarting, unhealthyText(3, { status: 1, output: "/bin/sh: curl: not found" }, 1000)],
  [restarting, unhealthyText(3, { status: 1, output: "bash: line 1: curl: command not found" }, 1000)],
  [restarting, unhealthyText(3, { status: 126, output: 'exec: "curl": executable file not found in $PATH' }, 1000)],
  [restarting, unhealthyText(3, { status: 127, output: "" }, 1000)],
  [restarting, `task: post_start hook 1 exited with status 2: ${PRINTED}`],
  [replaced(TaskState.SHUTDOWN), `task: pre_stop hook 1 took longer than 10s: ${PRINTED}`],
  [starting, notYetText(CHECK, 1000)],
  [noted("unhealthy"), unhealthyText(3, CHECK, 1000)],
  [noted("standby"), `task: the primary check exited with status 127: ${PRINTED}`],
  [noted("standby"), "task: the primary check passes, but another task has taken its place"],
  [rejected, `db.1: ${pullFailure("db:1", "pull access denied for db")}`],
  [rejected, `db.1: ${pullFailure("db:1", "no basic auth credentials")}`],
  [rejected, "db.1: image db:1 is not on this node, and the pull policy is never"],
  [rejected, "No such image: db:1"],
  [rejected, "db.1: volume data is missing on this node: restore it"],
  [rejected, "db.1: container old already runs this service, and a second server would corrupt the data"],
  [waiting, "no suitable node (insufficient resources on 1 node)"],
  [waiting, "volume data is on node h2, which was removed: release it"],
];

/** Returns each run of a text's words up to this length, with and without the punctuation at its ends. */
function runsOf(text: string, length: number): readonly string[] {
  const words = text.split(" ");
  const runs = words.flatMap((_, at) => Array.from({ length }, (_, more) => words.slice(at, at + more + 1).join(" ")));
  return runs.flatMap((run) => [run, run.replace(/^\W+|\W+$/g, "")]);
}

function withValues(values: readonly string[]): Service {
  const env = values.map((value, at) => `V${at}=${value}`);
  return service("db", { runtime: { $case: "container", value: { image: "db:1", env } } });
}

function clusterOf(slot: Slot, err: string, values: readonly string[]): ClusterSnapshot {
  const db = withValues(values);
  const tasks = slot(db, err).map((one, at) => ({ ...one, id: `task${at}` }));
  return snapshotOf({ nodes: [manager("h1")], services: [db], tasks, backups: overview(status()) });
}

/** Notifications have the summary and the cause of a problem, and not its output. */
function outline(snapshot: ClusterSnapshot): readonly unknown[] {
  return findProblems(snapshot, NOW_MS).map(({ kind, severity, summary, cause, command, output }) => {
    assert.ok(!cause.includes(PRINTED), cause);
    return [kind, severity, summary, command, output !== undefined];
  });
}

test("no word of a message, as the value of a variable, changes a problem's kind, command or privacy", async (t) => {
  const cases = fc.constantFrom(...FAULTS).chain(([slot, err]) => {
    const { text, output = "" } = splitOutput(err);
    const values = fc.array(fc.constantFrom(...runsOf(text, 4), ...runsOf(output, 1)), { minLength: 1, maxLength: 6 });
    return fc.record({ slot: fc.constant(slot), err: fc.constant(err), values });
  });
  await forAll(t, [cases], { numRuns: 500 }, ({ slot, err, values }) => {
    const expected = outline(clusterOf(slot, err, []));
    const snapshot = clusterOf(slot, err, values);
    assert.deepEqual(outline(snapshot), expected);
    assert.deepEqual(outline(viewerSnapshot(snapshot)), expected);
  });
});

test("a value that a program prints is hidden, although it is one of our own words", async (t) => {
  const words = FAULTS.flatMap(([, err]) => runsOf(err, 2)).filter((run) => run.length > 4);
  await forAll(t, [fc.constantFrom(...words)], { numRuns: 300 }, (value) => {
    const snapshot = clusterOf(restarting, unhealthyText(3, { status: 1, output: `<${value}>` }, 1000), [value]);
    for (const seen of [snapshot, viewerSnapshot(snapshot)]) {
      assert.equal(findProblems(seen, NOW_MS).find(({ output }) => output)?.output, "<(hidden)>");
    }
  });
});

test("a service with the value memory is reported as killed for memory", (t) => {
  const snapshot = clusterOf(replaced(TaskState.FAILED), KILLED, ["memory"]);
  t.true(findProblems(snapshot, NOW_MS).some(({ cause }) => cause.includes("runs out of memory and is killed")));
  t.is(taskError(snapshot.tasks.get("task0")!, NO_STORE), "task: non-zero exit (137): out of memory: killed at 64 MiB");
});

test("the name of a missing program shows no part of a value", (t) => {
  const err = unhealthyText(1, { status: 127, output: "env: 'admin:hunter2': No such file or directory" }, 1000);
  const problems = JSON.stringify(findProblems(clusterOf(restarting, err, ["admin:hunter2"]), NOW_MS));
  t.regex(problems, /cannot run: the program/);
  t.notRegex(problems, /hunter2/);
});

// biome-ignore format: a table
const HIDDEN: readonly (readonly [title: string, value: string, sentence: string, shown: string])[] = [
  ["an error that another sentence quotes", "status", "update paused (task: unhealthy: the check exited with status 1: no status)", "update paused (task: unhealthy: the check exited with status 1: no (hidden))"],
  ["the error of a dump", "node", "node h1: the dump command exited with status 1: no node", "node h1: the dump command exited with status 1: no (hidden)"],
  ["the words of an engine", "memory", "task: non-zero exit (128): no memory cgroup", "task: non-zero exit (128): no (hidden) cgroup"],
  ["a value around our words", "abc exited with status 1: def", "cannot use abc exited with status 1: def", "cannot use (hidden) exited with status 1: (hidden)"],
];

for (const [title, value, sentence, shown] of HIDDEN) {
  test(`only free text is hidden in ${title}`, (t) => {
    t.is(withoutValues(sentence, withValues([value]).spec?.task), shown);
  });
}

test("the output of a load stays apart from its error", (t) => {
  const hidden = withoutValues(withLoadOutput("the server has ended", PRINTED), withValues(["output"]).spec?.task);
  t.is(withoutLoadOutput(hidden), "the server has ended");
});
