/**
 * Runs the commands of the pipelines in examples/pipelines, as their runners do: in a fresh clone, with a limited
 * certificate, and with a tsctl that they have installed. Needs root.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import test, { type ExecutionContext } from "ava";
import { parse } from "yaml";
import { DeveloperCluster } from "../../scripts/fabric/developer-cluster.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { STEADY_LEADER } from "../cluster/with-cluster.js";
import { slowTest } from "../slow-test.js";
import { PROJECT, projectFiles, sourceText } from "../sources.js";

type Variables = Readonly<Record<string, string>>;

const GITHUB = "examples/pipelines/github.yaml";
const GITLAB = "examples/pipelines/gitlab.yaml";
const DOCKERFILE = 'FROM base:1\nCOPY version /\nSTOPSIGNAL SIGKILL\nCMD ["sleep", "100000"]\n';
/** `worker` runs the build of `web` by the name that Compose gives it. */
const COMPOSE = `name: shop
services:
  web:
    build: .
    environment: ["PASSWORD=\${PASSWORD:?}"]
    volumes: ["./settings.txt:/settings.txt:ro", "./uploads:/uploads"]
  worker: { image: shop-web }`;

let bed: DeveloperCluster;
/** The settings that the examples ask for. */
let settings: Variables;

test.before(async (t) => {
  t.timeout(600_000);
  const tag = `wf${process.pid % 10_000}`;
  bed = await DeveloperCluster.start({ tag, hosts: ["host1"], daemonArguments: STEADY_LEADER, timeoutMs: 120_000 });
  const files = { "compose.yaml": COMPOSE, Dockerfile: DOCKERFILE, "settings.txt": "a", ".gitignore": ".env\nuploads" };
  bed.write({ ...files, ".env": "PASSWORD=secret" });
  await bed.succeed("git init --quiet");
  await commit("v1", "Open the shop");
  await bed.succeed("tsctl up --verify 0s");
  const certificate = join(bed.temporary, "certificate");
  await bed.succeed(`tsctl cluster client-certificate --stack shop --output ${certificate} ci`);
  // npm's scripts are skipped, because they would rebuild the files that the tests run from.
  const pack = ["pack", "--silent", "--ignore-scripts", `--pack-destination=${bed.temporary}`];
  settings = {
    TSWARM_CERTIFICATE: certificate,
    TSWARM_HOST: bed.cluster.remoteAddress("host1"),
    TSWARM_PACKAGE: join(bed.temporary, execFileSync("npm", pack, { cwd: PROJECT, encoding: "utf8" }).trim()),
  };
});
test.after.always(() => bed?.cluster.remove());

async function commit(version: string, subject: string): Promise<void> {
  bed.write({ version });
  await bed.succeed("git add --all");
  const author = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
  execFileSync("git", [...author, "commit", "--quiet", "--message", subject], { cwd: bed.project });
}

/** Returns a function that runs a script in a new clone. Only those that install something reach npm's registry. */
function runner(t: ExecutionContext, name: string) {
  const [home, checkout] = [join(bed.temporary, name), join(bed.temporary, name, "checkout")];
  mkdirSync(home);
  execFileSync("git", ["clone", "--quiet", bed.project, checkout]);
  const own = { RUNNER_TEMP: home, npm_config_prefix: home, PATH: `${home}/bin:${process.env.PATH}` };
  return async (script: string, variables: Variables): Promise<void> => {
    const assignments = Object.entries({ ...own, ...variables }).map((one) => one.join("="));
    const command = ["env", `--chdir=${checkout}`, ...assignments, "bash", "-e", "-c", script];
    if (script.includes(" install ")) return void execFileSync(command[0]!, command.slice(1), { stdio: "pipe" });
    const child = bed.start(command);
    const [, said, [status]] = await Promise.all([text(child.stdout!), text(child.stderr!), once(child, "close")]);
    t.is(status, 0, said);
  };
}

async function checkRelease(t: ExecutionContext, version: string, subject: string): Promise<void> {
  for (const service of ["shop_web", "shop_worker"])
    t.is((await bed.succeed(`tsctl exec ${service} cat /version`)).stdout, version);
  t.regex((await bed.succeed("tsctl exec shop_web cat /proc/1/environ")).stdout, /PASSWORD=secret/);
  t.true((await bed.succeed("tsctl stack history shop")).stdout.endsWith(`${subject}\n`));
  t.regex((await bed.succeed("tsctl up --no-build")).stderr, /nothing to change/);
}

test("actionlint accepts the example for GitHub, and the repository's own workflows", (t) => {
  const workflows = [GITHUB, ...projectFiles(".github/workflows")];
  t.like(spawnSync(join(BUILD, "actionlint"), workflows, { cwd: PROJECT, encoding: "utf8" }), {
    stdout: "",
    status: 0,
  });
});

test("the workflows and pipelines use the Node.js that the package requires", (t) => {
  const required = /\d+/.exec(JSON.parse(sourceText("package.json")).engines.node)![0];
  for (const path of [GITHUB, GITLAB, ...projectFiles(".github/workflows")]) {
    const used = sourceText(path).matchAll(/\bnode(?:-version: "?|:)(\d+)/g);
    t.deepEqual([...new Set(used.map(([, version]) => version))], [required], path);
  }
});

slowTest("the workflow for GitHub deploys a push", async (t) => {
  const subject = '-"Free" shipping for $(id) and `more`';
  await commit("v2", subject);
  const run = runner(t, "github");
  const filled = (value: string): string =>
    value.replace(/\$\{\{ (vars|secrets)\.(\w+) \}\}/, (_, kind: string, name: string) =>
      kind === "vars" ? settings[name]! : readFileSync(settings[name]!, "utf8").trim(),
    );
  const steps: readonly { run?: string; env?: Variables }[] = parse(sourceText(GITHUB)).jobs.deploy.steps;
  for (const { run: script, env = {} } of steps)
    if (script) await run(script, Object.fromEntries(Object.entries(env).map(([name, one]) => [name, filled(one)])));
  await checkRelease(t, "v2", subject);
});

slowTest("the pipeline for GitLab deploys a push", async (t) => {
  const title = "New prices".padEnd(201, "!");
  await commit("v3", title);
  const run = runner(t, "gitlab");
  const job: Readonly<Record<string, readonly string[]>> = parse(sourceText(GITLAB)).deploy;
  for (const script of [...job.before_script!, ...job.script!])
    await run(script, { ...settings, CI_COMMIT_TITLE: title });
  await checkRelease(t, "v3", title.slice(0, 100));
});

slowTest("a password that is rotated and deployed during a build stays, and the build is not repeated", async (t) => {
  await bed.succeed("tsctl env import");
  await commit("v4", "Build slowly");
  rmSync(join(bed.project, ".env"));
  const [programs, log] = [join(bed.temporary, "programs"), join(bed.temporary, "builds")];
  const tsctl = `${process.execPath} ${join(BUILD, "src/cli/main.js")} -s ${bed.cluster.socket}`;
  const docker = `#!/bin/sh -e
PATH='${bed.env.PATH}'
if [ "$1" = build ] && [ "$2" != --help ]; then
  echo build >>${log}
  ${tsctl} env set PASSWORD=rotated
  ${tsctl} up --no-build --verify 0s
fi
exec docker "$@"
`;
  mkdirSync(programs);
  writeFileSync(join(programs, "docker"), docker, { mode: 0o755 });
  bed.env = { ...bed.env, PATH: `${programs}:${bed.env.PATH}` };
  t.regex((await bed.succeed("tsctl up --verify 0s")).stderr, /stored variables of shop have changed meanwhile/);
  t.is(readFileSync(log, "utf8"), "build\n");
  t.is((await bed.succeed("tsctl exec shop_web cat /version")).stdout, "v4");
  t.regex((await bed.succeed("tsctl exec shop_web cat /proc/1/environ")).stdout, /PASSWORD=rotated/);
});
