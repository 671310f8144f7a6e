// npm's "preinstall" and "prepare". In the sources, this builds everything. For an installation from a repository, npm makes a temporary clone, has
// a second npm install its dependencies, and calls "prepare" once more, which builds only what is installed.
import { spawnSync } from "node:child_process";
import { lstatSync, mkdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";

/** The development dependencies that the build needs. */
const BUILD_TOOLS = ["@bufbuild/buf", "@types/node", "esbuild", "preact", "ts-proto", "typescript"];

const root = resolve(import.meta.dirname, "../..");
const isTemporaryClone = /\/_cacache\/tmp\/git-clone[^/]*$/.test(root);
const isSecondNpm = "_PACOTE_NO_PREPARE_" in process.env;
/** The npm that this script starts works in the sources, also during a global installation. */
const { npm_config_global, npm_config_location, npm_config_global_prefix: prefix, ...env } = process.env;

/**
 * With -g, the second npm of versions 10 and 11 treats the clone as the package to install: it replaces the target folder of the first npm by a link
 * to the clone. The clone is deleted at the end, and the installed programs would be lost with it. This undoes the replacement.
 *
 * Files that the first npm unpacked meanwhile would be lost too. So package.json bundles one small dependency, which makes npm finish with tswarm
 * before it unpacks the others.
 */
function undoSecondInstallation() {
  const place = join(prefix, "lib/node_modules/tswarm");
  if (!lstatSync(place, { throwIfNoEntry: false })?.isSymbolicLink() || realpathSync(place) !== root) return;
  rmSync(place);
  mkdirSync(place);
}

function keepOnlyBuildTools() {
  const path = join(root, "package.json");
  const manifest = JSON.parse(readFileSync(path, "utf8"));
  manifest.devDependencies = Object.fromEntries(BUILD_TOOLS.map((name) => [name, manifest.devDependencies[name]]));
  writeFileSync(path, `${JSON.stringify(manifest, null, 2)}\n`);
}

function succeeds(command, ...args) {
  const { status, error } = spawnSync(command, args, { cwd: root, env, stdio: ["ignore", "inherit", "inherit"] });
  if (error) throw error;
  return status === 0;
}

function run(command, ...args) {
  if (!succeeds(command, ...args)) process.exit(1);
}

function installDependencies(...flags) {
  if (succeeds(process.execPath, "scripts/setup/dependencies.mjs", ...flags)) return;
  run("npm", "ci", "--include=dev", "--ignore-scripts", "--no-audit", "--no-progress", "--loglevel=error");
}

function buildForInstallation() {
  undoSecondInstallation();
  keepOnlyBuildTools();
  installDependencies("--some");
  run(process.execPath, "scripts/build.mjs", "--installation");
}

function buildEverything() {
  // "npm pack" of npm 10 runs "prepare" in spite of --ignore-scripts.
  if (env.npm_config_ignore_scripts === "true") return;
  installDependencies();
  run("npm", "run", "--silent", "build");
}

if (env.npm_lifecycle_event === "preinstall") {
  // npm 12 runs this before it reads the dependencies.
  if (isTemporaryClone) keepOnlyBuildTools();
} else if (!isSecondNpm) {
  if (isTemporaryClone) buildForInstallation();
  else buildEverything();
}
