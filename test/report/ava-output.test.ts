/** Every run of the tests is judged by this reading of AVA's output. */
import test from "ava";
import { AvaOutput } from "../../scripts/report/ava-output.js";

const PASS = "  ✔ 01 › raft › log › appends";
const FAIL = "  ✘ [fail]: 01 › raft › log › compacts";
const LACKING = "  - [skip] 02 › images › mounts (this machine lacks Docker 28)";
const SKIP = "  - [skip] 02 › images › pulls";
const UNCAUGHT = "  Uncaught exception in build/test/joined/01.test.js";
const CRASH = "  ✘ build/test/joined/01.test.js exited due to SIGABRT";
const END = "  ─";

function read(lines: readonly string[]) {
  const output = new AvaOutput();
  const shown = lines.filter((line) => output.read(line).isShown);
  return { output, shown };
}

type Run = readonly [title: string, lines: readonly string[], status: number | string, passed: number, failed: number];

const RUNS: readonly Run[] = [
  ["tests that pass", [PASS, PASS, END, "  2 tests passed"], 0, 2, 0],
  ["failed tests", [PASS, FAIL, FAIL, END, "  2 tests failed"], 1, 1, 2],
  ["a skip with a reason", [PASS, LACKING, END, "  1 test skipped"], 0, 1, 0],
  ["a skip without a reason", [PASS, LACKING, SKIP, END, "  2 tests skipped"], 0, 1, 1],
  ["a test without a body", [PASS, END, "  1 test todo"], 0, 1, 1],
  ["a test that is expected to fail", [END, "  1 known failure"], 0, 0, 1],
  ["errors outside of tests", [PASS, END, "  2 unhandled rejections", "  1 uncaught exception"], 1, 1, 3],
  ["a failed hook", [PASS, END, "  1 hook failed"], 1, 1, 1],
  ["a crashed worker", [PASS, CRASH, END, "  1 test passed"], 1, 1, 1],
  ["a timeout", [PASS, END, "  9 tests remained pending after a timeout"], 1, 1, 1],
  ["AVA's death after a skip", [PASS, LACKING], "SIGKILL", 1, 1],
  ["results in a test's log", [PASS, "    ℹ 1 test failed", "      ✔ inner", END, "  1 test passed"], 0, 1, 0],
];

for (const [title, lines, status, passed, failed] of RUNS) {
  test(`the counts after ${title}`, (t) => {
    t.like(read(lines).output.outcome(status), { passed, failed });
  });
}

test("failures are shown with their logs and details, and nothing else is", (t) => {
  const hidden = [PASS, "    ℹ seed 1", LACKING, "uml: 3 results"];
  const failure = [FAIL, "    ℹ host1: started", "      host2: started"];
  const uncaught = [UNCAUGHT, "", "  Error: boom"];
  const end = [END, "", "  ✔ is what was expected", "  1 test failed"];
  const { output, shown } = read([...hidden, ...failure, "uml: 4", ...hidden, ...uncaught, ...hidden, SKIP, ...end]);
  t.deepEqual(shown, [...failure, ...uncaught, SKIP, ...end]);
  t.like(output.outcome(1), { failures: [FAIL, UNCAUGHT, SKIP], skipped: [LACKING, LACKING, LACKING] });
});

test("a timeout shows the first pending tests of each file", (t) => {
  const pending = (file: string, count: number) => [
    `  300 tests were pending in ${file}`,
    ...Array.from({ length: count }, (_, index) => `  ◌ ${file} › ${index}`),
  ];
  const timeout = "  ✘ Timed out while running tests";
  const { shown } = read([timeout, ...pending("01", 300), ...pending("02", 300)]);
  t.deepEqual(shown, [timeout, ...pending("01", 5), ...pending("02", 5)]);
});

test("a crash is explained by the last words of the process", (t) => {
  const { output } = read(["FATAL ERROR: out of memory", PASS, CRASH, END]);
  t.like(output.outcome(1), { failures: [CRASH] });
  t.regex(output.outcome(1).explanation.join("\n"), /status 1, but no test failed.*\n +FATAL ERROR: out of memory$/);
});

for (const [line, expected] of [
  [`${PASS} (3m 39.1s)`, PASS],
  [`${PASS} (286ms)`, PASS],
  [`${PASS} (1h 2m 3s)`, PASS],
  [`${PASS} (5s) (6.1s)`, `${PASS} (5s)`],
  [`${PASS} (twice)`, `${PASS} (twice)`],
  ["  ✔ up › alone (6.1s)", "  ✔ up › alone (6.1s)"],
] as const) {
  test(`only a joined test loses its duration: "${line.trim()}"`, (t) => {
    t.is(new AvaOutput().read(line).line, expected);
  });
}
