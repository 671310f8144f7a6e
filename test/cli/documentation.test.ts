/** The manual and the help agree with the programs. */
import test from "ava";
import { fillBlocks } from "../../scripts/manual/markdown.js";
import { REFERENCE_PAGES } from "../../scripts/manual/reference.js";
import { commandsFrom, isRunnable, ownFlags, pathOf, sameAs, TSCTL } from "../../scripts/manual/tsctl-commands.js";
import { sourceText } from "../sources.js";
import { documentedKeys, documentText } from "./documentation.js";

const paths = commandsFrom(TSCTL).filter(isRunnable).map(pathOf);

for (const [page, blocks] of Object.entries(REFERENCE_PAGES)) {
  test(`the flag tables of ${page} are up to date`, (t) => {
    t.is(sourceText(page), fillBlocks(sourceText(page), blocks()), `${page} is stale: run "npm run docs"`);
  });
}

test("a page must have each generated block once, and no other", (t) => {
  const block = "<!-- generated: a -->\nold\n<!-- end -->";
  const blocks = new Map([["a", "new $&"]]);
  t.is(fillBlocks(`x\n${block}\ny`, blocks), "x\n<!-- generated: a -->\nnew $&\n\n<!-- end -->\ny");
  t.throws(() => fillBlocks("x", blocks), { message: /add the lines "<!-- generated: a -->"/ });
  t.throws(() => fillBlocks(block, new Map()), { message: /"a" is unknown/ });
});

test("every flag is described in its command's section, or in one that the section names", (t) => {
  const page = documentText().replaceAll("\\", "");
  const common = page.split("\n## Common flags\n")[1]!.split("\n## ")[0]!;
  const describes = (path: string, long: string, row: string): boolean => {
    const section = page.split(`<!-- generated: ${path} -->`)[1]!.split("<!-- end -->")[0]!;
    if (section.includes(row)) return true;
    const isNamed = section.includes(`\`${long}\``);
    const base = /It has the flags of `([^`]+)`/.exec(section)?.[1];
    if (!base) return isNamed && common.includes(row);
    if (isNamed && long.endsWith("-add")) return describes(base, "", `${long.replace(/-add$/, "")} <`);
    return !isNamed && describes(base, long, row);
  };
  for (const command of commandsFrom(TSCTL).filter(isRunnable)) {
    const path = sameAs(command)?.replace(/ --.*/, "") ?? pathOf(command);
    for (const { flags, long, description } of ownFlags(command).filter(({ hidden }) => !hidden)) {
      t.true(describes(path, long!, `| \`${flags}\` | ${description} |`), `${pathOf(command)} ${long}`);
    }
  }
});

test("every command knows the global flags", (t) => {
  for (const command of commandsFrom(TSCTL)) {
    const flags = command.options.map((option) => option.flags);
    for (const { flags: flag } of TSCTL.options) {
      // In the log commands, -n has Docker's meaning instead of the global one.
      // So has -s in kill.
      const short = { logs: /^-n, /, kill: /^-s, / }[command.name()];
      const wanted = short ? flag.replace(short, "") : flag;
      t.true(flags.includes(wanted), `${pathOf(command)} has no ${flag}`);
    }
  }
});

test("keys of every list are documented", (t) => {
  t.deepEqual(
    [...documentedKeys().keys()].map((list) => `tsctl ${list}`).sort(),
    paths.filter((path) => / (ls|ps)$/.test(path)).sort(),
  );
});

test("README names only commands that exist", (t) => {
  for (const [line] of sourceText("README.md").matchAll(/^tsctl [a-z]+( [a-z]+)?/gm)) {
    t.true(
      paths.some((path) => line === path || line.startsWith(`${path} `)),
      line,
    );
  }
});
