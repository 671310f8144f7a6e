/** Checks scripts/series/list.ts against the test files, and against the table of promises in docs/testing.md. */
import { join } from "node:path";
import test from "ava";
import { DEEPER, FIRST, NAMED, NEED_COMMIT, NEED_SHARED, PREVIOUS_COMMIT } from "../scripts/series/list.js";
import { matches, runsIn, select } from "../scripts/series/select.js";
import { chapters, rows } from "./docs/markdown.js";
import { importsOf, projectFiles, sourceText } from "./sources.js";
import { temporaryDirectory } from "./temporary-directory.js";

const SOURCES = projectFiles("test").filter((path) => /\.tsx?$/.test(path));
const NAMES = SOURCES.flatMap((path) => /^test\/(.*)\.test\.ts$/.exec(path)?.[1] ?? []);
const IMPORTS = new Map(SOURCES.map((path) => [path, importsOf(path).map(({ target }) => target)]));

const isPromise = (name: string) => runsIn("promises", name) || runsIn("timed", name);
const namedIn = (needs: typeof NEED_SHARED) => NAMES.filter((name) => matches(Object.values(needs).flat(), name));

/** Returns the test files whose own text, or that of a module below `test` that they import, directly or not, matches a pattern. */
function testsWith(pattern: RegExp): readonly string[] {
  const found = new Set(SOURCES.filter((path) => path !== "test/series.test.ts" && pattern.test(sourceText(path))));
  for (const module of found) {
    for (const [path, targets] of IMPORTS) if (targets.includes(module)) found.add(path);
  }
  return NAMES.filter((name) => found.has(`test/${name}.test.ts`));
}

test("every name in the list stands for a test file", (t) => {
  const patterns = [NAMED, NEED_SHARED, { NEED_COMMIT, DEEPER, FIRST }].flatMap((list) => Object.values(list).flat());
  t.deepEqual(
    patterns.filter((pattern) => !NAMES.some((name) => matches([pattern], name))),
    [],
  );
});

test("the list knows every test that reads ../shared or builds the previous release", (t) => {
  t.deepEqual(testsWith(/\.\.\/shared\b/), namedIn(NEED_SHARED));
  t.deepEqual(testsWith(/\bbuildCommit\(/), namedIn({ NEED_COMMIT }));
});

test("npm test needs nothing but a clone, and npm run test:promises has every test that reads ../shared", (t) => {
  t.deepEqual(
    [...namedIn(NEED_SHARED), ...namedIn({ NEED_COMMIT })].filter((name) => runsIn("test", name)),
    [],
  );
  t.deepEqual(namedIn(NEED_SHARED).filter(isPromise), namedIn(NEED_SHARED));
});

test("a test that takes its size from test/soak.ts runs in npm run soak", (t) => {
  t.deepEqual(
    testsWith(/\/soak\.js"/).filter((name) => !runsIn("soak", name)),
    [],
  );
});

test("without ../shared and the history, the tests that need them are left out, with the reason", (t) => {
  const project = join(temporaryDirectory(t), "clone");
  const { names, leftOut } = select("promises", project);
  t.deepEqual(
    leftOut.map(({ reason }) => reason),
    [
      ...Object.keys(NEED_SHARED).map((folder) => `../shared/${folder} is absent`),
      `this clone lacks the commit ${PREVIOUS_COMMIT}`,
    ],
  );
  t.deepEqual(select("timed", project).leftOut, [
    { names: ["cluster/upgrade-under-load"], reason: `this clone lacks the commit ${PREVIOUS_COMMIT}` },
  ]);
  t.deepEqual(
    [...names, ...leftOut.flatMap((one) => one.names)].sort(),
    NAMES.filter((name) => runsIn("promises", name)).sort(),
  );
  t.deepEqual(select("test", project).leftOut, []);
});

test("docs/testing.md gives each promise of docs/limits.md a test, and agrees with the list", (t) => {
  const items = chapters("docs/limits.md").get("What to expect")!.split(/^- /m).slice(1);
  const titleOf = (text: string) => /^\*\*(.+?)[.,]?\*\*/.exec(text)?.[1];
  const table = rows(chapters("docs/testing.md").get("Promises")!).map((row) => {
    const [what = "", ...cells] = row.split("|");
    const [ofTest = [], ofPromises = []] = cells.map((cell) =>
      [...cell.matchAll(/`test\/([\w/-]+)\.test\.ts`/g)].map(([, name]) => name!),
    );
    return { what, ofTest, ofPromises };
  });
  const tested = table.filter(
    ({ what, ofTest, ofPromises }) => /^\*\*/.test(what) && ofTest.length + ofPromises.length,
  );
  t.deepEqual(
    tested.map(({ what }) => titleOf(what)),
    items.map(titleOf),
    'one row in bold for each item of "What to expect"',
  );
  t.deepEqual(
    table.flatMap(({ ofTest }) => ofTest).filter((name) => !NAMES.includes(name) || !runsIn("test", name)),
    [],
  );
  t.deepEqual([...new Set(table.flatMap(({ ofPromises }) => ofPromises))].sort(), NAMES.filter(isPromise).sort());
});
