/**
 * Groups the files of `npm test`. AVA starts a process for each file, and loading and warming up the modules there
 * takes seconds, far more than most tests. So it runs generated files in build/test/joined, which import many each.
 *
 * usage: join-tests.js [unit | in-process]   prints the files for TEST_FILES of ava.config.mjs
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { FIRST } from "../series/list.js";
import { pathOf, select } from "../series/select.js";
import { entryText, JOINED, redirectAva } from "./entry-file.js";
import { kindOf, startsHosts, type TestKind } from "./test-kind.js";

/** How many files share a process. */
const GROUP_SIZES: Readonly<Record<TestKind, number>> = { hosts: 8, io: 50, unit: 100, alone: 1 };

rmSync(JOINED, { recursive: true, force: true });
mkdirSync(JOINED);
redirectAva();
const { names } = select("test");
const files = names.filter((name) => !FIRST.includes(name)).map((name) => ({ name, kind: kindOf(name) }));

function groupsOf(kind: TestKind): string[][] {
  const left = files.filter((file) => file.kind === kind).map(({ name }) => name);
  const size = GROUP_SIZES[kind];
  return Array.from({ length: Math.ceil(left.length / size) }, () => left.splice(0, size));
}

/** Groups with hosts alternate with others, so that few run at a time. Short groups keep the cores busy at the end. */
function allGroups(): string[][] {
  const first = FIRST.filter((name) => names.includes(name)).map((name) => [name]);
  const hosts = groupsOf("hosts");
  const mixed = groupsOf("io").flatMap((group) => [...hosts.splice(0, 1), group]);
  return [...first, ...mixed, ...hosts, ...groupsOf("unit"), ...groupsOf("alone")];
}

/** The files that start no hosts. Those of FIRST take minutes. */
function inProcessGroups(): string[][] {
  return [...groupsOf("io"), ...groupsOf("unit"), ...groupsOf("alone").filter((group) => !group.some(startsHosts))];
}

const choices: Readonly<Record<string, () => string[][]>> = {
  unit: () => groupsOf("unit"),
  "in-process": inProcessGroups,
};
const groups = (choices[process.argv[2] ?? ""] ?? allGroups)();
for (const [index, group] of groups.entries()) {
  const number = String(index + 1).padStart(2, "0");
  writeFileSync(join(JOINED, `${number}.test.js`), entryText(group));
  console.log(pathOf(`joined/${number}`));
}
