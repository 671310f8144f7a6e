// `npm run build`: compiles and bundles everything. It checks no types, which `npm run typecheck` does.
//   --installation   leaves out what an installation does not need: tests, the modules' source maps, and all but the libraries' declarations
import { spawnSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";

const root = resolve(import.meta.dirname, "..");
const isInstallation = process.argv.includes("--installation");
// tsc and esbuild are Go programs. They collect their garbage seldom until they come near this limit, which is then no error but costs time.
const env = { GOGC: "400", GOMEMLIMIT: "1100MiB", ...process.env };

function run(command, ...args) {
  const { status, signal, error } = spawnSync(command, args, {
    cwd: root,
    env,
    stdio: ["ignore", "inherit", "inherit"],
  });
  if (error) throw error;
  if (signal) console.error(`build: ${command} was ended by ${signal}`);
  if (status !== 0) process.exit(status ?? 1);
}

/** `npm pack` prints its result on standard output, so this goes to standard error. */
function step(what, command, ...args) {
  console.error(`build: ${what}`);
  run(command, ...args);
}

/** The compiler holds all files of a project in memory, so the sources are divided into several. */
function compile(what, project, ...flags) {
  step(
    what,
    join(root, "node_modules/.bin/tsc"),
    "-p",
    `scripts/setup/tsconfig.${project}.json`,
    "--checkers",
    "1",
    ...flags,
  );
}

mkdirSync(join(root, "build"), { recursive: true });
if (!isInstallation) run(process.execPath, "scripts/setup/build-state.mjs", "--building");
step("generating the API", process.execPath, "scripts/generate-api.mjs");
if (isInstallation) {
  compile("compiling the programs", "programs", "--noResolve", "--declaration", "false", "--sourceMap", "false");
  compile("writing the libraries' declarations", "declarations");
} else {
  compile("compiling the programs", "programs");
  compile("compiling the tests", "tests");
}
step("bundling the programs", "npm", "run", "--silent", "bundle");
if (!isInstallation) run(process.execPath, "scripts/setup/build-state.mjs", "--built");
