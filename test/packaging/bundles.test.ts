/** Tests the bundles of the programs, in a copy that has only the files that they need. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { MANAGER_NODE_OPTIONS } from "../../src/daemon/manager/manager-process.js";
import { DAEMON_NODE_OPTIONS, packageVersion } from "../../src/host/installation.js";
import { PROJECT } from "../sources.js";
import { checkStackTraces } from "./stack-traces.js";

const home = mkdtempSync(join(tmpdir(), "tswarm-bundles-"));
const bundles = join(home, "build/bundles");
const STARTERS = ["cli/tsctl.cjs", "daemon/main.js", "manager/main.js"].map((path) => `build/src/${path}`);
for (const path of ["package.json", "build/bundles", ...STARTERS]) {
  cpSync(join(PROJECT, path), join(home, path), { recursive: true });
}
symlinkSync(join(PROJECT, "node_modules"), join(home, "node_modules"));
test.after.always(() => rmSync(home, { recursive: true }));

/** Returns undefined when the program has not offered a cache to V8. */
function isCacheRejected(name: string, options: readonly string[]): boolean | undefined {
  const code = `console.log(require("${bundles}/start.cjs").runBundle("${name}").cachedDataRejected); process.exit()`;
  // Nothing of the program may run: it is enough to compile it.
  const compileOnly = "require('node:vm').Script.prototype.runInThisContext = () => () => {};";
  const { stdout } = spawnSync(process.execPath, [...options, "--eval", compileOnly + code], { encoding: "utf8" });
  return stdout === "undefined\n" ? undefined : (JSON.parse(stdout) as boolean);
}

test.serial("V8 accepts the code cache of each program with that program's options", (t) => {
  t.false(isCacheRejected("tsctl", []));
  t.false(isCacheRejected("tswarmd", DAEMON_NODE_OPTIONS));
  t.false(isCacheRejected("manager", MANAGER_NODE_OPTIONS));
});

test.serial("stack traces name TypeScript files and lines", (t) => checkStackTraces(t, process.execPath, home));

test.serial("a code cache is ignored when it is damaged or was made for another source", (t) => {
  for (const path of [join(bundles, "tsctl.cjs"), join(bundles, "tsctl.cjs.code")]) {
    const whole = readFileSync(path);
    writeFileSync(path, Buffer.concat([whole.subarray(0, -1), Buffer.from([whole.at(-1)! ^ 1])]));
    t.is(isCacheRejected("tsctl", []), undefined, path);
    writeFileSync(path, whole);
  }
});

test.serial("the daemon starts through a link and without a code cache", (t) => {
  symlinkSync(join(home, "build/src/daemon/main.js"), join(home, "tswarmd"));
  rmSync(join(bundles, "tswarmd.cjs.code"));
  t.is(spawnSync(join(home, "tswarmd"), ["--version"], { encoding: "utf8" }).stdout, `${packageVersion()}\n`);
});

test.serial("bundles and their maps contain no path of the build machine", (t) => {
  const files = readdirSync(bundles).filter((name) => !name.endsWith(".code"));
  t.true(files.includes("manager.cjs.map"));
  t.deepEqual(
    files.filter((name) => readFileSync(join(bundles, name), "utf8").includes(PROJECT)),
    [],
  );
});
