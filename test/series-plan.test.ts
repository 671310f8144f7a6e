/** Tests how `npm run all` divides the series, what it runs next, and how it judges a unit. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { until } from "../scripts/fabric/poll.js";
import { chosenUnits, dueOf, nextOf, type Result, type State, standingOf } from "../scripts/series/plan.js";
import { runUnit } from "../scripts/series/run-unit.js";
import { pathOf, runsIn, testNames } from "../scripts/series/select.js";
import { statusOf } from "../scripts/series/status.js";
import { allUnits, measuredSeconds, type Unit } from "../scripts/series/units.js";
import { PROJECT } from "./sources.js";
import { temporaryDirectory } from "./temporary-directory.js";

const unit = (name: string): Unit => ({ name, script: ["soak", name], minutes: 5 });
const passed = (name: string, commit: string): Result => ({ unit: name, commit, skipped: [], seconds: 60, log: "log" });
const failed = (name: string, commit: string): Result => ({ ...passed(name, commit), failure: "it broke", seconds: 1 });

const STANDINGS: readonly (readonly [string, readonly Result[], string | undefined, State])[] = [
  ["no result", [passed("other", "new")], "new", "not run"],
  ["a pass on this commit", [failed("a", "old"), passed("a", "new")], "new", "passed"],
  ["a pass on another commit", [passed("a", "old")], "new", "earlier"],
  ["a failure after a pass", [passed("a", "new"), failed("a", "new")], "new", "failed"],
  ["a failure on another commit", [passed("a", "older"), failed("a", "old")], "new", "failed"],
  ["a later failure in another work tree", [passed("a", "new"), failed("a", "other")], "new", "passed"],
  ["a pass before the work tree was changed", [passed("a", "new")], undefined, "earlier"],
];

for (const [title, results, commit, state] of STANDINGS) {
  test(`a unit with ${title} counts as: ${state}`, (t) => {
    t.is(standingOf(unit("a"), results, commit).state, state);
  });
}

const RESULTS = [
  failed("soak/failed", "new"),
  failed("soak/flaky", "new"),
  { ...passed("soak/flaky", "new"), skipped: ["IPsec (this machine lacks ESP)"] },
  passed("soak/earlier", "old"),
];
const ALL = [
  ...["soak/failed", "soak/flaky", "soak/new", "soak/earlier"].map(unit),
  { ...unit("engines/slow"), leftOut: "it is slow" },
].map((one) => standingOf(one, RESULTS, "new"));

test("a part takes what has not passed and fits, and failed units last", (t) => {
  const due = (keepsEarlier: boolean) => dueOf(ALL, keepsEarlier).map((one) => one.unit.name);
  t.deepEqual(due(false), ["soak/new", "soak/earlier", "soak/failed"]);
  t.deepEqual(due(true), ["soak/new", "soak/failed"]);
  const next = (seconds: number, isFirst: boolean) => nextOf(dueOf(ALL, false), seconds, isFirst)?.unit.name;
  t.deepEqual(
    [next(300, false), next(299, false), next(59, false), next(59, true)],
    ["soak/new", "soak/earlier", undefined, "soak/new"],
  );
});

test("the status names commits, failures, skipped tests and what is left out", (t) => {
  t.deepEqual(statusOf(ALL, false), [
    "Passed on this commit: 1 of 5",
    "  soak/flaky",
    "      it has both failed and passed on this commit",
    "      skipped: IPsec (this machine lacks ESP)",
    "Passed only on another commit: 1 of 5",
    "  1 of soak (old)",
    "Failed: 1 of 5",
    "  soak/failed (new)",
    "      it broke",
    "      npm run soak -- soak/failed",
    "      log",
    "Not run: 1 of 5",
    "  1 of soak",
    "Left out: 1 of 5",
    "  engines/slow",
    "      it is slow",
    "      npm run soak -- engines/slow",
  ]);
});

test("a name chooses the units below it, in the order of the names", (t) => {
  const units = ["soak/a/b", "soak/a/bc", "soak/d"].map(unit);
  const chosen = (...names: string[]) => chosenUnits(units, names).map(({ name }) => name);
  t.deepEqual(chosen("soak/a/b"), ["soak/a/b"]);
  t.deepEqual(chosen("soak/d", "soak/"), ["soak/d", "soak/a/b", "soak/a/bc"]);
  t.throws(() => chosen("soa"), { message: 'no unit is named "soa"' });
});

test("every test file that CI does not run is in a unit, except those for Debian's kernel with an engine", (t) => {
  const units = allUnits(PROJECT);
  const named = new Set(units.flatMap(({ script }) => script));
  const runsInCi = (name: string) => runsIn("test", name) || runsIn("promises", name) || runsIn("timed", name);
  t.deepEqual(
    testNames().filter((name) => !runsInCi(name) && !named.has(pathOf(name))),
    testNames().filter((name) => name.startsWith("interop-kernel/")),
  );
});

test("each measured time is that of a unit, and replaces its estimate", (t) => {
  const expected = new Map(allUnits(PROJECT).map(({ name, minutes }) => [name, Math.round(minutes * 60)]));
  for (const [name, seconds] of Object.entries(measuredSeconds(PROJECT))) t.is(expected.get(name), seconds, name);
});

/** Runs a shell command as the only script of a project. */
async function judged(t: ExecutionContext, command: string, limitMs = 120_000) {
  const project = temporaryDirectory(t);
  writeFileSync(join(project, "package.json"), JSON.stringify({ scripts: { soak: command } }));
  const run = { project, log: join(project, "log"), limitMs, isAlone: false, signal: new AbortController().signal };
  return { project, ...(await runUnit({ name: project, script: ["soak"], minutes: 1 }, run)) };
}

const ENDINGS: readonly (readonly [command: string, failure: string | undefined, skipped: readonly string[]])[] = [
  ["exit 7", "it ended with status 7", []],
  ["echo '  - [skip] a (this machine lacks b)'", undefined, ["a (this machine lacks b)"]],
  ["echo '  - [skip] a (needs ipvs: no module)'", undefined, ["a (needs ipvs: no module)"]],
  ["echo '  - [skip] a'", "it skipped a test without naming what the machine lacks", ["a"]],
];

for (const [command, failure, skipped] of ENDINGS) {
  test(`a unit that runs "${command}" ${failure ? "fails" : "passes"}`, async (t) => {
    const outcome = await judged(t, command);
    t.deepEqual([outcome.failure, outcome.skipped], [failure, skipped]);
  });
}

test("a unit that hangs is stopped, and fails", async (t) => {
  t.is((await judged(t, "sleep 600", 600)).failure, "it was stopped after 0.01 minutes");
});

test("a unit that leaves a process fails, and the process is ended", async (t) => {
  const { project, failure } = await judged(t, "setsid sleep 600 & echo $! >pid");
  const pid = readFileSync(join(project, "pid"), "utf8").trim();
  t.is(failure, `it left something behind: process ${pid}: sleep 600`);
  await until("the process has ended", () => !existsSync(`/proc/${pid}/cwd`));
});
