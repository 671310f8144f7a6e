/** Compares the generated and the checked lists of today's interface with those of the latest release. */
import { spawnSync } from "node:child_process";
import test, { type ExecutionContext } from "ava";
import { commandsFrom, ownFlags, pathOf, TSCTL } from "../../scripts/manual/tsctl-commands.js";
import { skipWithout } from "../skip-without.js";
import { PROJECT, sourceText } from "../sources.js";

const LATEST = /^Commit (\w+)\./m.exec(sourceText("CHANGELOG.md"))![1]!;

const git = (...args: readonly string[]) => spawnSync("git", ["-C", PROJECT, ...args], { encoding: "utf8" });

/** Lists each command of a manual page, and each of its flags. */
function flagsOf(page: string): readonly string[] {
  return [...page.matchAll(/^<!-- generated: (.+) -->$([\s\S]*?)^<!-- end -->$/gm)].flatMap(([, command, text]) => {
    const cells = text!.match(/^\| `-[^`]*`|^\[Common flags\].*/gm) ?? [];
    const flags = cells.flatMap((cell) => cell.match(/(?<=[` ])--?\w[\w-]*/g) ?? []);
    return [command!, ...flags.map((flag) => `${command} ${flag}`)];
  });
}

/** Pairs the first word of each line with each of its others, and lists it alone too. */
function pairsOf(list: string): readonly string[] {
  return (list.match(/^[\w/].*/gm) ?? []).flatMap((line) => {
    const [head = "", ...words] = line.split(/[ :,|]+/);
    return [head, ...words.map((word) => `${head} ${word}`)];
  });
}

/** The manual has no flag table for what the help leaves out, so today's commands are read from tsctl itself too. */
const DECLARED = commandsFrom(TSCTL).flatMap((command) => {
  const flags = ownFlags(command).flatMap(({ short, long }) => [short ?? [], long ?? []].flat());
  return [pathOf(command), ...flags.map((flag) => `${pathOf(command)} ${flag}`)];
});

const LISTS = [
  ["commands and flags of tsctl", "docs/tsctl.md", flagsOf],
  ["commands and flags of tswarmd", "docs/tswarmd.md", flagsOf],
  ["RPCs and their callers", "test/api/authorization/roles.txt", pairsOf],
] as const;

for (const [what, path, read] of LISTS) {
  const declare = git("cat-file", "-e", LATEST).status === 0 ? test : skipWithout(`the commit ${LATEST}`);
  declare(`the ${what} of ${LATEST} are all there`, (t: ExecutionContext) => {
    const released = read(git("show", `${LATEST}:${path}`).stdout);
    const today = new Set([...read(sourceText(path)), ...DECLARED]);
    t.true(released.length > 20);
    t.deepEqual(
      released.filter((name) => !today.has(name)),
      [],
    );
  });
}
