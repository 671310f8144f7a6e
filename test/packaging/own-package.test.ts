/** Tests that tsctl makes the packages of its own build: on a Mac that has only Node and npm, and on a host that has only the package. */
import { execFileSync, spawnSync } from "node:child_process";
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import test from "ava";
import type { FoundPackage } from "../../src/packages/find.js";
import type { Recipe } from "../../src/packages/recipe.js";
import { architectureOf, compareVersions, type PackageKind, releaseOf } from "../../src/packages/version.js";
import { PROJECT } from "../sources.js";

const work = mkdtempSync(join(tmpdir(), "tswarm-own-package-"));
test.after.always(() => rmSync(work, { recursive: true, force: true }));

const OWN: PackageKind = { architecture: architectureOf(process.arch)!, format: "deb" };
const OTHER: PackageKind = { architecture: OWN.architecture === "amd64" ? "arm64" : "amd64", format: "deb" };
const LAPTOP = join(work, "lib/node_modules/tswarm");
const HOST = join(work, "host/usr/lib/tswarm");
const RECIPE = join(LAPTOP, "build/package/recipe.json");
const CACHE = join(work, "cache/tswarm/packages");

/** npm's own cache is in the user's home, so that stays. */
const NPM_ONLY = { ...process.env, PATH: join(work, "programs"), XDG_CACHE_HOME: join(work, "cache") };
const NO_PROGRAMS = { ...NPM_ONLY, PATH: join(work, "none") };

type Outcome = FoundPackage & { readonly progress: readonly string[]; readonly error?: string };

/** Calls the finder of an installation, which believes that it is on macOS and cannot load native modules. */
function find(home: string, kind: PackageKind, env: NodeJS.ProcessEnv): Outcome {
  const program = `Object.defineProperty(process, "platform", { value: "darwin" });
    const { packageFinder } = await import("${home}/build/src/packages/find.js");
    const progress = [];
    const findPackage = packageFinder({ env: process.env, onProgress: (text) => progress.push(text) });
    const kind = ${JSON.stringify(kind)};
    const [found] = await Promise.all([findPackage(kind), findPackage(kind)]).catch((error) => [{ error: error.message }]);
    console.log(JSON.stringify({ ...found, progress }));`;
  const node = home === HOST ? join(HOST, "bin/node") : process.execPath;
  const args = ["--no-addons", "--input-type=module", "--eval", program];
  return JSON.parse(execFileSync(node, args, { env, encoding: "utf8" })) as Outcome;
}

const output = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { cwd: PROJECT, encoding: "utf8" }).trim();

let first: Outcome;

test.serial.before(() => {
  // The manual may have changed since the build. npm's scripts are skipped, because they would rebuild the files that the tests run from.
  // This step of the build runs on the laptop too, so it must load no native module.
  output(process.execPath, "--no-addons", "build/scripts/package/write-recipe.js");
  const quiet = ["--loglevel=error", "--ignore-scripts", "--prefer-offline"];
  const packed = output("npm", "pack", `--pack-destination=${work}`, ...quiet);
  output("npm", "install", "--global", `--prefix=${work}`, join(work, packed), ...quiet);
  mkdirSync(NPM_ONLY.PATH);
  symlinkSync(process.execPath, join(NPM_ONLY.PATH, "node"));
  symlinkSync(output("sh", "-c", "command -v npm"), join(NPM_ONLY.PATH, "npm"));
});

test.serial("the npm package makes the package of its build once, and then has it in the cache", (t) => {
  first = find(LAPTOP, OWN, NPM_ONLY);
  t.regex(first.error ?? first.progress.join("\n"), /^downloading Node\.js .*\nmaking the deb package for \w+$/);
  const { stdout } = spawnSync(join(work, "bin/tsctl"), ["version", "--format", "json", "-s", join(work, "none")]);
  t.is(JSON.parse(String(stdout)).client.build, first.version);
  t.is(output("dpkg-deb", "--field", first.path, "Version"), `${first.version}-1`);
  t.deepEqual(find(LAPTOP, OWN, NO_PROGRAMS), { ...first, progress: [] });
  t.is(readdirSync(CACHE).length, 1, "no download is left");
});

test.serial("a release has all packages with their checksums, and the laptop has made the same bytes", (t) => {
  const folder = join(work, "release");
  mkdirSync(folder);
  const earlier = ["tswarm_0.0.1-1_amd64.deb", "tswarm-0.0.1.tgz"];
  for (const name of earlier) writeFileSync(join(folder, name), "");
  writeFileSync(join(folder, "SHA256SUMS"), earlier.map((name) => `${"0".repeat(64)}  ${name}\n`).join(""));
  output(process.execPath, "build/scripts/package/main.js", "--all", "--compression=fast", `--output=${folder}`);
  const checked = execFileSync("sha256sum", ["--check", "SHA256SUMS"], { cwd: folder, encoding: "utf8" });
  t.is(checked.match(/: OK$/gm)?.length, 7);
  t.is(readdirSync(folder).length, 8, "the earlier release is gone");
  t.true(readFileSync(join(folder, "SHA256SUMS"), "utf8").includes(first.sha256));

  const root = join(work, "arm64");
  output("dpkg-deb", "--extract", join(folder, readdirSync(folder).find((name) => name.endsWith("_arm64.deb"))!), root);
  const programs = output("find", root, "-type", "f", "(", "-name", "node", "-o", "-name", "*.node", ")").split("\n");
  const EM_AARCH64 = 183;
  t.deepEqual(
    programs.map((path) => readFileSync(path).readUInt16LE(18)),
    [EM_AARCH64, EM_AARCH64],
  );
  rmSync(root, { recursive: true });
});

test.serial("the npm package of the release installs without git or a compiler, and is the same build", (t) => {
  const folder = join(work, "release");
  const prefix = join(work, "from-release");
  const file = join(folder, `tswarm-${releaseOf(first.version)}.tgz`);
  t.notRegex(output("tar", "--list", "--file", file), /\.(code|js\.map)$|\/src\/.*\.d\.ts$/m);
  const flags = ["--global", `--prefix=${prefix}`, "--script-shell=/bin/sh", "--loglevel=error", "--prefer-offline"];
  execFileSync("npm", ["install", ...flags, file], { cwd: work, env: NPM_ONLY });
  for (const program of ["tsctl", "tswarmd"]) {
    t.regex(execFileSync(join(prefix, "bin", program), ["--help"], { env: NPM_ONLY, encoding: "utf8" }), /^Usage: /m);
  }
  t.deepEqual(find(join(prefix, "lib/node_modules/tswarm"), OWN, NO_PROGRAMS), { ...first, progress: [] });
  for (const path of [prefix, folder]) rmSync(path, { recursive: true });
});

test.serial("a tsctl from a package makes that package again without npm, also when the cache is damaged", (t) => {
  output("dpkg-deb", "--extract", first.path, join(work, "host"));
  appendFileSync(first.path, "damage");
  t.deepEqual(find(HOST, OWN, NO_PROGRAMS), { ...first, progress: first.progress.slice(1) });
  t.is(
    find(HOST, OTHER, NO_PROGRAMS).error,
    `cannot download Node.js and the modules for ${OTHER.architecture}: npm is not installed; fix that, or build the packages with "npm run release" and name their folder with --package`,
  );
});

test.serial("changed code is another build, and old builds leave the cache", (t) => {
  appendFileSync(join(HOST, "build/bundles/manager.cjs"), "\n");
  utimesSync(dirname(first.path), 0, 0);
  const changed = find(HOST, OWN, NO_PROGRAMS);
  t.not(compareVersions(changed.version, first.version), 0);
  t.is(output("dpkg-deb", "--field", changed.path, "Version"), `${changed.version}-1`);
  t.false(existsSync(first.path));
});

test.serial("a download with a wrong checksum, a cache that cannot be written and a missing file get one line", (t) => {
  t.regex(
    find(LAPTOP, OWN, { ...NPM_ONLY, XDG_CACHE_HOME: RECIPE }).error ?? "",
    /^cannot keep a package in .*\(not a directory.*\); set XDG_CACHE_HOME to another folder$/,
  );
  const recipe = JSON.parse(readFileSync(RECIPE, "utf8")) as Recipe;
  const binding = Object.entries(recipe.modules.arm64).find(([path]) => path.includes("koffi-linux"))![1];
  writeFileSync(RECIPE, JSON.stringify(recipe).replace(binding.integrity, `sha512-${"A".repeat(86)}==`));
  t.regex(
    find(LAPTOP, { ...OWN, architecture: "arm64" }, NPM_ONLY).error ?? "",
    /^cannot download .* a wrong checksum;/,
  );
  rmSync(RECIPE);
  t.regex(find(LAPTOP, OWN, NPM_ONLY).error ?? "", /^this installation of tsctl is incomplete .*; install tsctl again/);
});
