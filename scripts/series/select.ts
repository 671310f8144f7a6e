/** Applies list.ts to the compiled test files. ava.config.mjs, the joined files and the kernel suites all choose their files here. */
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { DEEPER, NAMED, NEED_COMMIT, NEED_SHARED, PREVIOUS_COMMIT, type Series } from "./list.js";

const PROJECT = resolve(import.meta.dirname, "../../..");

/** Test files that cannot run in this clone. */
export interface LeftOut {
  readonly names: readonly string[];
  readonly reason: string;
}

export interface Selection {
  readonly names: readonly string[];
  readonly leftOut: readonly LeftOut[];
}

export function isSeries(word: string): word is Series {
  return word === "test" || Object.hasOwn(NAMED, word);
}

/** Whether one of the list's patterns stands for a name. */
export function matches(patterns: readonly string[], name: string): boolean {
  return patterns.some((pattern) =>
    pattern.includes("*") ? new RegExp(`^${pattern.replaceAll("*", "[^/]*")}$`).test(name) : pattern === name,
  );
}

export function runsIn(series: Series, name: string): boolean {
  if (series === "test") return !Object.values(NAMED).some((patterns) => matches(patterns, name));
  return matches(NAMED[series], name) || (series === "soak" && matches(DEEPER, name));
}

/** Returns the path of a compiled test file, from the project's root. */
export function pathOf(name: string): string {
  return `build/test/${name}.test.js`;
}

/** Returns the name of a compiled test file. @param path it may be absolute */
export function nameOf(path: string): string {
  return path.replace(/^(.*\/)?build\/test\//, "").replace(/\.test\.js$/, "");
}

/** Returns the names of all compiled test files, sorted, without the generated ones of scripts/joined. */
export function testNames(): readonly string[] {
  return readdirSync(join(PROJECT, "build/test"), { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".test.js") && !path.startsWith("joined/"))
    .sort()
    .map(nameOf);
}

/** Divides the files of a series into those that can run in a clone, and those that need something that it lacks. */
export function select(series: Series, project: string = PROJECT): Selection {
  const all = testNames().filter((name) => runsIn(series, name));
  const hasFolder = (folder: string) => existsSync(join(project, "../shared", folder));
  const hasCommit = (commit: string) =>
    spawnSync("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: project }).status === 0;
  const lacking = (needs: typeof NEED_SHARED, has: (what: string) => boolean, reason: (what: string) => string) =>
    Object.entries(needs).flatMap(([what, patterns]): readonly LeftOut[] => {
      const names = all.filter((name) => matches(patterns, name));
      return names.length === 0 || has(what) ? [] : [{ names, reason: reason(what) }];
    });
  const leftOut = [
    ...lacking(NEED_SHARED, hasFolder, (folder) => `../shared/${folder} is absent`),
    ...lacking({ [PREVIOUS_COMMIT]: NEED_COMMIT }, hasCommit, (commit) => `this clone lacks the commit ${commit}`),
  ];
  return { names: all.filter((name) => !leftOut.some(({ names }) => names.includes(name))), leftOut };
}
