/** Compares `tsctl up` with the real `docker compose` on generated projects. Needs root. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { dockerToolsEnvironment } from "../../scripts/fabric/docker-tools.js";
import { runTsctl } from "../../scripts/fabric/tsctl.js";
import { expandTask, SAMPLE_NODE, sampleTask } from "../../src/model/template/task-template.js";
import { containerOf } from "../../src/model/workload.js";
import { SEED } from "../chance.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";
import { rounds } from "../soak.js";
import { loadFiles } from "../stacks/load-text.js";
import { DOTENV, Draw, SHELL } from "./differential/draw.js";
import { drawProject, type Project, probeImage, type Service } from "./differential/project.js";

function writeProject(t: ExecutionContext, files: Project["files"]): string {
  const folder = mkdtempSync(join(tmpdir(), "tswarm-project-"));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text, { mode: name.endsWith(".sh") ? 0o755 : 0o644 });
  }
  return folder;
}

test.serial("variables and commands are those of docker compose config", async (t) => {
  t.timeout(300_000);
  const draw = new Draw(SEED);
  for (let round = 0; round < rounds(4, 25); round++) {
    const files: Record<string, string> = { "compose.yaml": "services:\n", ".env": DOTENV };
    const keys = Array.from({ length: 200 }, (_, at) => {
      for (const name of [`a${at}`, `b${at}`]) files[name] = draw.envFile();
      return `env_file: [a${at}, b${at}], environment: ${draw.environment()}, command: ${JSON.stringify(draw.command())}`;
    });
    files["compose.yaml"] += keys.map((own, at) => `  s${at}: { image: probe, ${own} }\n`).join("");
    const folder = writeProject(t, files);
    const user = new DockerCliUser(t, { ...dockerToolsEnvironment(join(folder, "no-engine"), folder), ...SHELL });
    const printed = await user.docker(`compose --project-directory ${folder} config --format json`);
    const { services } = JSON.parse(printed.replaceAll("$$", "$"));
    for (const [at, { name, spec }] of loadFiles(files, { meaning: "compose", env: SHELL }).services.entries()) {
      const { env, args } = containerOf(expandTask(sampleTask(spec), SAMPLE_NODE).spec)!;
      const { environment = {}, command } = services[name];
      const theirs = Object.entries(environment).map(([key, value]) => (value === null ? key : `${key}=${value}`));
      t.deepEqual([env, args], [theirs, command], [keys[at], files[`a${at}`], files[`b${at}`]].join("\n--\n"));
    }
  }
});

/** Returns what the containers see, and how often each has started after it was ended once. */
async function observe(cluster: Cluster, user: DockerCliUser, services: readonly Service[]) {
  const run = async (service: string, script: string) =>
    user.docker(`exec ${await user.docker(`ps -q --filter label=probe=${service}`)} sh -c`, { rest: [script] });
  const shared = (script: string) => run("watcher", `cd /shared; ${script}`);
  const startsOf = async (name: string) => Number(await shared(`cat ${name}.starts | wc -l`));
  await shared(services.map(({ name }) => `until [ -e ${name}.ready ]; do sleep 0.2; done`).join("; "));
  const servers = services.filter(({ isSeed }) => !isSeed);
  const seen: Record<string, string> = {};
  for (const { name } of services) seen[name] = await shared(`cat ${name}.report`);
  for (const { name, calls } of servers) {
    const each = calls.map((other) => `echo ${other}=$(wget -qO- http://${other}:8000/name) &`);
    seen[`calls of ${name}`] = await run(name, `(${each.join(" ")} wait) | sort`);
  }
  await shared(servers.map(({ name, exitCode }) => `echo ${exitCode} >${name}.exit`).join("; "));
  for (const count of [2, 3]) {
    await shared("echo 0 >clock.exit");
    await cluster.until("the clock has restarted", async () => (await startsOf("clock")) === count);
  }
  const starts: Record<string, number> = {};
  for (const { name } of services) starts[name] = await startsOf(name);
  return { seen, starts };
}

test.serial("containers see the same variables, commands, files, names, order and restarts", async (t) => {
  t.timeout(600_000);
  const cluster = await Cluster.start({
    tag: `ud${process.pid % 10_000}`,
    hosts: ["host1"],
    engines: {},
    timeoutMs: 120_000,
  });
  t.teardown(() => cluster.remove());
  await cluster.engines.load(probeImage());
  const env = {
    ...dockerToolsEnvironment(cluster.engines.of("host1").socket, join(cluster.directory, "home")),
    ...SHELL,
  };
  const user = new DockerCliUser(t, env);
  for (let seed = SEED; seed < SEED + rounds(2, 12); seed++) {
    const { files, services } = drawProject(`p${seed}`, new Draw(seed));
    const [onHost, onLaptop] = [writeProject(t, files), writeProject(t, files)];
    const [program, ...hide] = cluster.engines.of("host1").hostCommand(["mount", "-t", "tmpfs", "none", onLaptop]);
    execFileSync(program!, hide);
    const [theirs, ours] = [onHost, onLaptop].map((folder) => `-p p${seed} --project-directory ${folder}`);
    const tsctl = async (command: string) => {
      const { status, stderr } = await runTsctl({
        args: ["-s", cluster.socket, ...`${command} ${ours}`.split(" ")],
        env,
      });
      t.is(status, 0, `seed ${seed}: ${stderr}`);
    };
    await user.docker(`compose ${theirs} up --detach`);
    const expected = await observe(cluster, user, services);
    await user.docker(`compose ${theirs} down --volumes`);
    // The reference lists this difference: a crash is repaired even without restart.
    for (const { name, isSeed, restart = "no", exitCode } of services) {
      if (!isSeed && restart === "no" && exitCode !== 0) expected.starts[name]!++;
    }
    await tsctl("up --resolve-image never");
    t.deepEqual(await observe(cluster, user, services), expected, `seed ${seed}: ${files["compose.yaml"]}`);
    await tsctl("down");
    await user.until("ps -q", /^$/);
  }
});
