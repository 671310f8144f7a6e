/**
 * `npm test FILE… [-- FLAGS OF AVA]`: runs test files by the paths of their sources. It compiles only what has changed,
 * and checks no types.
 */
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { buildSync } from "esbuild";
import { attempt } from "../src/async/attempt.js";
import { packagedNodePath } from "./fabric/packaged-node.js";
import { kindOf } from "./joined/test-kind.js";

/** The last file that `npm run bundle` writes. */
const BUNDLED = "build/.npmignore";
/** What the compiler remembers of the last `npm run build`. */
const BUILD_RECORDS = ["build/.tsbuildinfo-programs", "build/.tsbuildinfo-tests"];

const modifiedMs = (path: string): number => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;

function run(program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): void {
  const { status } = spawnSync(program, args, { stdio: "inherit", env: { ...process.env, ...env } });
  if (status !== 0) process.exit(status ?? 1);
}

function refuse(message: string): never {
  console.error(`test: ${message}`);
  process.exit(2);
}

function testName(typed: string): string {
  const path = relative(".", resolve(process.env.INIT_CWD ?? ".", typed));
  const name = /^test\/(.*)\.test\.ts$/.exec(path)?.[1];
  if (name && existsSync(path)) return name;
  return refuse(`${typed} is no test file; name one such as test/raft/core/log.test.ts`);
}

/** Compiles the sources that are newer than their results. @returns whether the bundles are out of date */
function compileChanges(): boolean {
  const { include, exclude } = JSON.parse(readFileSync("tsconfig.json", "utf8")) as Record<string, string[]>;
  const sources = include!
    .flatMap((folder) => readdirSync(folder, { recursive: true, encoding: "utf8" }).map((path) => join(folder, path)))
    .filter((path) => /(?<!\.d)\.(tsx?|css|json)$/.test(path))
    .map((path) => ({ path, ms: modifiedMs(path), result: join("build", path.replace(/\.ts$/, ".js")) }));
  const changed = sources
    .filter(({ path, ms, result }) => ms > modifiedMs(result) && !exclude!.some((folder) => path.startsWith(folder)))
    // Data is copied only where it is imported.
    .filter(({ path, result }) => path.endsWith(".ts") || existsSync(result));
  // If a change is undone later, the incremental build would leave its result in place.
  if (changed.length > 0) for (const path of BUILD_RECORDS) rmSync(path, { force: true });
  for (const { path, result } of changed) if (!path.endsWith(".ts")) cpSync(path, result);
  const entryPoints = changed.map(({ path }) => path).filter((path) => path.endsWith(".ts"));
  try {
    buildSync({ entryPoints, outbase: ".", outdir: "build", target: "node26", sourcemap: true, logLevel: "error" });
  } catch {
    // esbuild has printed the errors.
    process.exit(1);
  }
  const bundledMs = modifiedMs(BUNDLED);
  return sources.some(
    ({ path, ms, result }) => !/^(test|bench|scripts)\//.test(path) && Math.max(ms, modifiedMs(result)) > bundledMs,
  );
}

const words = process.argv.slice(2);
const firstFlag = words.findIndex((word) => word.startsWith("-"));
const flags = firstFlag < 0 ? [] : words.splice(firstFlag);
const names = words.map(testName);
run(process.execPath, ["scripts/generate-api.mjs"]);
if (compileChanges() && names.some((name) => kindOf(name) !== "unit")) {
  console.error("test: bundling the programs");
  run("npm", ["run", "--silent", "bundle"]);
}
// The list may be among the changes.
const { pathOf, runsIn, select } = await import("./series/select.js");
const seriesOf = (name: string): "promises" | "timed" | "any" =>
  (["promises", "timed"] as const).find((one) => runsIn(one, name)) ?? "any";
const bySeries = Map.groupBy(names, seriesOf);
for (const [series, members] of bySeries) {
  for (const { names: lacking, reason } of select(series === "any" ? "soak" : series).leftOut) {
    const name = members.find((one) => lacking.includes(one));
    if (name) refuse(`test/${name}.test.ts cannot run, because ${reason}; see docs/testing.md#what-a-clone-lacks`);
  }
  if (series !== "any" && !attempt(packagedNodePath))
    refuse(`test/${members[0]}.test.ts needs the set-up of the promises; run "npm run setup promises" as root`);
}
for (const [series, members] of bySeries)
  run("node_modules/.bin/ava", flags, { TEST_SERIES: series, TEST_FILES: members.map(pathOf).join(" ") });
