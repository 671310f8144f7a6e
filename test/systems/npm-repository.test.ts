/** Tests README's first command with the real versions of npm, on a repository with the files of the work tree. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { currentBuild } from "../../scripts/package/recipe.js";
import { compareVersions } from "../../src/packages/version.js";
import { firstCommand } from "../docs/markdown.js";
import { AS_MACOS } from "../packaging/as-macos.js";
import { PROJECT, sourceText } from "../sources.js";
import { temporaryDirectory } from "../temporary-directory.js";

const NOBODY = 65_534;
const TIMEOUT_MS = 900_000;
/** Leaves room for a slow or busy machine, but not for patterns in "files" of package.json. */
const MAX_CPU_SECONDS = 120;
const COMMAND = firstCommand();

const work = mkdtempSync(join(tmpdir(), "tswarm-npm-repository-"));
const REPOSITORY = join(work, "tswarm.git");
const CLONE = join(work, "my clone");
test.after.always(() => rmSync(work, { recursive: true, force: true }));

function output(program: string, args: readonly string[], cwd = work, env = process.env): string {
  return execFileSync(program, args, { cwd, env, encoding: "utf8", timeout: TIMEOUT_MS }).trim();
}

test.before(() => {
  output("git", ["init", "--quiet", "--bare", REPOSITORY]);
  const git = [`--git-dir=${REPOSITORY}`, "--work-tree=.", "-c", "user.name=test", "-c", "user.email=test@example.com"];
  output("git", [...git, "add", "--all"], PROJECT);
  output("git", [...git, "commit", "--quiet", "--message=The work tree"], PROJECT);
  output("git", ["clone", "--quiet", REPOSITORY, CLONE]);
});

/** Downloads a package from npm's registry. @returns its folder */
function unpack(spec: string): string {
  const folder = mkdtempSync(join(work, "package-"));
  output("tar", ["--extract", "--file", output("npm", ["pack", "--loglevel=error", spec], folder)], folder);
  return join(folder, "package");
}

/** Returns the environment of a user who has the latest npm of a major version. npm 12 needs a recent Node, and gets that of the packages. */
function userOf(major: number, prefix: string): NodeJS.ProcessEnv {
  const programs = join(prefix, "bin");
  mkdirSync(programs);
  symlinkSync(join(unpack(`npm@${major}`), "bin/npm-cli.js"), join(programs, "npm"));
  if (major >= 12) {
    const { version } = JSON.parse(sourceText("packaging/node-runtime.json")) as { version: string };
    symlinkSync(join(unpack(`node-linux-${process.arch}@${version}`), "bin/node"), join(programs, "node"));
  }
  // "npm run" passes on its own settings, and the project's tools in PATH.
  const own = Object.entries(process.env).filter(([name]) => !name.startsWith("npm_") || name.endsWith("_registry"));
  const path = process.env.PATH!.split(":").filter((folder) => !folder.includes("/node_modules/"));
  return { ...Object.fromEntries(own), PATH: [programs, ...path].join(":"), npm_config_prefix: prefix };
}

function filesIn(folder: string, pattern = /./): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((path) => pattern.test(path))
    .sort();
}

/** Checks that an installation has the code and the declarations of `npm run build`, so that it also makes the packages of `npm run release`. */
function isWholeBuild(t: ExecutionContext, home: string): void {
  const program = `const { readBuild, readRecipe } = await import("${home}/build/src/packages/recipe.js");
    console.log(readBuild(readRecipe()).version);`;
  const version = output(process.execPath, ["--input-type=module", "--eval", program]);
  t.is(compareVersions(version, currentBuild().version), 0, version);
  for (const library of ["native-bindings", "netns", "ipsec", "ipvs", "overlay", "wireguard"]) {
    const declarations = (project: string) => {
      const folder = join(project, "build", library);
      return filesIn(folder, /\.d\.ts$/).map((path) => [path, readFileSync(join(folder, path), "utf8")]);
    };
    t.deepEqual(declarations(home), declarations(PROJECT));
  }
}

for (const major of [10, 11, 12]) {
  test.serial(`the command installs both programs with npm ${major}, also where they are already`, (t) => {
    t.timeout(2 * TIMEOUT_MS);
    const prefix = temporaryDirectory(t);
    const env = userOf(major, prefix);
    const home = join(prefix, "lib/node_modules/tswarm");
    t.regex(output("npm", ["--version"], prefix, env), new RegExp(`^${major}\\.`));
    for (const what of ["first", "again"]) {
      // As docs/upgrade.md says.
      if (what === "again" && major === 10) output("npm", ["uninstall", "--global", "tswarm"], prefix, env);
      const command = `TIMEFORMAT='%U %S'; { time ${COMMAND}; } 2>&1`;
      const said = output("bash", ["-c", `${command} || echo failed`], CLONE, env);
      t.log(said);
      t.regex(said, /^(added|changed) \d+ packages/m, what);
      // The guide explains the warning about scripts. The other one is about this machine's settings.
      t.notRegex(said, /^npm (error|warn (?!install-scripts|Unknown user config))/m, what);
      const [user, system] = said.split("\n").at(-1)!.split(" ").map(Number);
      t.true(user! + system! < MAX_CPU_SECONDS, what);

      for (const program of ["tsctl", "tswarmd"]) {
        t.regex(output(join(prefix, "bin", program), ["--help"], prefix, env), /^Usage: /m, what);
      }
      isWholeBuild(t, home);
      for (const module of ["node_modules/@grpc/grpc-js", "node_modules/koffi", "node_modules/yaml"]) {
        t.deepEqual(filesIn(join(home, module)), filesIn(join(PROJECT, module)), what);
      }
    }
  });
}

test.serial("a program that depends on the repository imports the libraries and the released modules", (t) => {
  t.timeout(TIMEOUT_MS);
  const folder = temporaryDirectory(t);
  const env = userOf(11, folder);
  const dependencies = { tswarm: `git+file://${REPOSITORY}` };
  writeFileSync(join(folder, "package.json"), JSON.stringify({ dependencies }));
  output("npm", ["install", "--loglevel=error"], folder, env);
  isWholeBuild(t, join(folder, "node_modules/tswarm"));
  const program = `for (const name of ["netlink", "netns", "ipvs", "overlay", "build/src/api/generated/docker/swarmkit/v1/control.js"])
    console.log(Object.keys(await import("tswarm/" + name)).length > 0);`;
  t.is(output(process.execPath, ["--input-type=module", "--eval", program], folder), "true\n".repeat(5).trim());
});

test.serial("a user without root installs tsctl from the repository, where npm sees macOS", (t) => {
  t.timeout(TIMEOUT_MS);
  const home = temporaryDirectory(t);
  output("git", ["clone", "--quiet", "--bare", `file://${REPOSITORY}`, join(home, "tswarm.git")]);
  writeFileSync(join(home, "macos.cjs"), AS_MACOS);
  output("chown", ["-R", `${NOBODY}:${NOBODY}`, home]);
  const env = { ...process.env, HOME: home, npm_config_cache: join(home, "cache"), npm_config_prefix: home };
  // The programs that npm starts for the build see Linux, since the compilers for macOS cannot run here.
  const onMacos = (program: string, ...args: readonly string[]) =>
    execFileSync(process.execPath, ["--require", join(home, "macos.cjs"), program, ...args], {
      cwd: home,
      uid: NOBODY,
      gid: NOBODY,
      encoding: "utf8",
      env: { ...env, npm_config_registry: output("npm", ["config", "get", "registry"]) },
    });
  const [, ...args] = COMMAND.replace("$PWD", `${home}/tswarm.git`).replaceAll('"', "").split(" ");
  onMacos(output("sh", ["-c", "command -v npm"]), ...args, "--loglevel=error");
  t.is(onMacos(join(home, "bin/tsctl"), "context", "create", "shop", "-s", "ssh://root@a"), "shop\n");
});
