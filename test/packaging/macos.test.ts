/** Tests the programs with the platform faked as macOS and native code blocked. test/packaging/laptop.test.ts uses a cluster in this way. */

import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { BUILD, DAEMON } from "../../scripts/fabric/programs.js";
import type { Outcome } from "../../scripts/fabric/tsctl.js";
import { buildCommandTree, loadCommands } from "../../src/cli/command-tree.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { withOneLine } from "../one-line.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { AS_MACOS } from "./as-macos.js";

type Tree = ReturnType<typeof buildCommandTree>;

const RUN_ALL = `import { runTsctl } from "${join(BUILD, "scripts/fabric/tsctl.js")}";
const outcomes = [];
for (const args of JSON.parse(process.argv[1])) outcomes.push(await runTsctl({ args, env: process.env }));
console.log(JSON.stringify(outcomes));`;
const OF_A_NODE = [
  "init",
  "join --token-file token 192.0.2.1",
  "leave",
  "doctor",
  "backup file",
  "debug wal",
  "migrate check",
  "migrate host",
  "migrate status",
  "migrate back",
].map((line) => line.split(" "));

/** Runs Node without a network and without other programs. */
function onMacos(t: ExecutionContext, args: readonly string[], env: Readonly<Record<string, string>> = {}) {
  const home = temporaryDirectory(t);
  writeFileSync(join(home, "macos.cjs"), AS_MACOS);
  writeFileSync(join(home, "token"), `SWMTKN-1-${"1".repeat(50)}-${"1".repeat(25)}`);
  const variables = Object.entries({ HOME: home, PATH: home, ...env }).map((pair) => pair.join("="));
  const command = ["--net", "env", "-i", ...variables, process.execPath, "--require", "./macos.cjs", ...args];
  return spawnSync("unshare", command, { cwd: home, encoding: "utf8" });
}

function runAll(t: ExecutionContext, lines: readonly (readonly string[])[], env = {}): readonly Outcome[] {
  const { stdout, stderr } = onMacos(t, ["--input-type=module", "--eval", RUN_ALL, JSON.stringify(lines)], env);
  t.is(stderr, "");
  return JSON.parse(stdout) as Outcome[];
}

function commandLines(command: Tree, words: readonly string[] = []): string[][] {
  const own = [...words, ...command.registeredArguments.filter(({ required }) => required).map(() => "x")];
  const below = command.commands.flatMap((child) => commandLines(child, [...words, child.name()]));
  return command.commands.length === 0 ? [own] : [[...words, "--help"], ...below];
}

test("on macOS every command works, or says in a line what it needs", async (t) => {
  const lines = commandLines(buildCommandTree(async () => {}, await loadCommands()));
  t.true(lines.length > 100);
  for (const [index, { status, stderr }] of runAll(t, lines).entries()) {
    const what = lines[index]!.join(" ");
    if (status !== 0) t.regex(oneLine(stderr), /(^|\n)tsctl: .*\n$/, what);
    t.notRegex(stderr, /native|tswarmd running|as root|^ +at /m, what);
  }
});

test("the commands of a node say that they need Linux, or on which host to run them", (t) => {
  for (const { status, stderr } of runAll(t, OF_A_NODE)) {
    t.deepEqual(withOneLine([status, stderr]), [
      1,
      "tsctl: this command works only on the Linux host of a node; log in to that host, and run the command there\n",
    ]);
  }
  for (const { stderr } of runAll(t, OF_A_NODE, { TSWARM_HOST: "ssh://anna@a:23" })) {
    t.regex(stderr, /^tsctl: this command must be run on the host itself: log in with "ssh -p 23 anna@a"/);
  }
  for (const { stderr } of runAll(t, [["node", "ls"], ["info"], ["version"]])) t.regex(stderr, /no cluster is chosen/);
  t.regex(runAll(t, [["-s", "ssh://a", "info"]])[0]!.stderr, /ssh was not found .*\n +Install the OpenSSH client/);
});

test("tswarmd says that it needs Linux", (t) => {
  const { status, stderr } = onMacos(t, [DAEMON]);
  t.regex(stderr, /^tswarmd: a node needs Linux; .*\n$/);
  t.is(status, 1);
});
