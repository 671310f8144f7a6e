/** Runs the real AVA on small test files, so that a change of its output cannot let failures pass. */
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { execa } from "execa";
import { PROJECT } from "../sources.js";
import { temporaryDirectory } from "../temporary-directory.js";

const PASSING = 'test("adds", (t) => t.is(1 + 1, 2));';

async function run(t: ExecutionContext, code: string, env: NodeJS.ProcessEnv = {}) {
  const cwd = temporaryDirectory(t);
  mkdirSync(join(cwd, "build"));
  for (const path of ["node_modules", "scripts", "build/scripts"]) symlinkSync(join(PROJECT, path), join(cwd, path));
  writeFileSync(join(cwd, "package.json"), JSON.stringify({ ava: { workerThreads: false, cache: false } }));
  writeFileSync(join(cwd, "toy.test.mjs"), `import test from "ava";\n${PASSING}\n${code}`);
  const script = ". scripts/report/results.sh; run_ava toy --timeout=5m toy.test.mjs; finish";
  const options = { cwd, env: { PATH: process.env.PATH, ...env }, extendEnv: false, reject: false };
  const { exitCode, stdout } = await execa("bash", ["-euo", "pipefail", "-c", script], options);
  return { exitCode, stdout, log: readFileSync(join(cwd, "build/toy.log"), "utf8") };
}

test("a test that passes is only in the log, unless TEST_VERBOSE is set", async (t) => {
  const { exitCode, stdout, log } = await run(t, 'test.skip("mounts (this machine lacks Docker)", () => {});');
  t.is(exitCode, 0);
  t.regex(stdout, /build\/toy\.log.*\[skip\] mounts.*\n1 passed, 0 failed$/s);
  t.notRegex(stdout, /adds/);
  t.regex(log, /✔ adds/);
  t.regex((await run(t, "", { TEST_VERBOSE: "1" })).stdout, /✔ adds/);
});

for (const [title, code, named] of [
  ["a failed test", 'test("divides", (t) => t.is(1 / 0, 0));', "divides"],
  ["a skip without a reason", 'test.skip("later", () => {});', "later"],
  ["a crashed worker", 'test.after(() => process.kill(process.pid, "SIGKILL"));', "SIGKILL"],
] as const) {
  test(`${title} fails the run, and is named at its end`, async (t) => {
    const { exitCode, stdout } = await run(t, code);
    t.is(exitCode, 1);
    t.regex(stdout, new RegExp(`\nFailures:\n.*${named}.*\n.*build/toy\\.log.*\n\n[01] passed, 1 failed$`));
  });
}
