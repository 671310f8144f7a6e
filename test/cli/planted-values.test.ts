/** Plants a value in every variable, command and check of a project, and searches for it in what each command of tsctl prints. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { Command } from "commander";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { HistoryService } from "../../src/api/generated/tswarm/v1/history.js";
import { systemClock } from "../../src/async/clock.js";
import { buildProgram } from "../../src/cli/program.js";
import { viewerRevision, viewerService, viewerTask } from "../../src/model/secrets/viewer-forms.js";
import { WITHOUT_HEARTBEATS } from "../manager/manager-group.js";
import { nodeId, TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { execute } from "./run.js";
import { serveVolumes } from "./serve-volumes.js";

/** The commands that ask for values. */
const SHOWING = ["service inspect", "task inspect", "stack config", "config", "env get"];

/** These groups work on hosts, or on the files and programs of this machine, and the test has only a manager. */
const OF_HOSTS =
  /^(setup|init|join|leave|unlock|upgrade|migrate|doctor|backup|debug|context|docker-context|dashboard|image push|pull|build|net (check|capture|members|gateway|inspect)|top|task stats|volume (backup|restore)|node retire)( |$)/;
/** These connect to the programs of a task, which may print anything. */
const OF_PROGRAMS = /^(exec|cp|run|port-forward|task (top|exec|cp|run|port-forward))$|\blogs$/;
/** These remove or stop what the other commands show, so they run last. */
const ENDING = /\b(rm|down|kill|stop)$/;

const IMAGE = `registry.test/app@sha256:${"a".repeat(64)}`;

function composeFile(value: string): string {
  const step = { command: ["migrate", `--key=${value}`], environment: { KEY: value } };
  const web = {
    image: IMAGE,
    entrypoint: ["serve", value],
    command: [value],
    environment: { KEY: value },
    healthcheck: { test: `KEY=${value} check` },
    labels: { "com.tswarm.primary-check": `check ${value}` },
    pre_start: [step],
    post_start: [step],
    pre_stop: [step],
  };
  const cache = { image: IMAGE, command: `--requirepass ${value}`, healthcheck: { test: ["CMD", "ping", value] } };
  return JSON.stringify({ name: "shop", services: { web, cache } });
}

/** Deploys two releases, and leaves a third in the Compose file. */
async function plantedProject(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 1, { clock: systemClock, ...WITHOUT_HEARTBEATS });
  serveVolumes(t, cluster, new Set());
  cluster.agents[0]!.outcome = ({ jobIteration }) => (jobIteration ? TaskState.COMPLETE : TaskState.RUNNING);
  const file = join(temporaryDirectory(t), "compose.yaml");
  const tsctl = (...args: readonly string[]) => execute(args, { SWARM_SOCKET: cluster.socket, COMPOSE_FILE: file });
  const succeed = async (line: string) => {
    const { status, stdout, stderr } = await tsctl(...line.split(" "));
    t.is(status, 0, `${line}: ${stderr}`);
    t.notRegex(stdout + stderr, /planted/, line);
    return stdout;
  };
  for (const value of ["planted1", "planted2"]) {
    writeFileSync(file, composeFile(value));
    await succeed("up --verify 0s --timeout 100s");
    await cluster.manager.idle();
  }
  writeFileSync(file, composeFile("planted3"));
  await succeed("env set KEY=planted4");
  await succeed("service create -d --name worker --env KEY=planted5 -- /bin/work planted5");
  await succeed("service update -d worker -- /bin/work planted6");
  await cluster.manager.idle();
  return { cluster, file, tsctl, succeed };
}

function* runnable(parent: Command, above: readonly string[] = []): Iterable<readonly [string, Command]> {
  for (const command of parent.commands) {
    const path = [...above, command.name()];
    yield [path.join(" "), command];
    yield* runnable(command, path);
  }
}

test("no command prints a planted value, except those that ask for it", async (t) => {
  t.timeout(300_000);
  const { cluster, file, tsctl } = await plantedProject(t);
  const tasks = cluster.manager.store.view((read) => read.all("task"));
  const ofEachService = Map.groupBy(tasks, ({ serviceId }) => serviceId).values();
  const names: Readonly<Record<string, readonly string[]>> = {
    service: ["shop_web", "shop_cache", "worker"],
    task: [...ofEachService].map(([first]) => first!.id),
    stack: ["shop"],
    node: [nodeId(1)],
    network: ["shop_default"],
    variable: ["KEY"],
  };
  const all = [...runnable(buildProgram(async () => undefined))]
    .filter(([path]) => !OF_HOSTS.test(path) && !OF_PROGRAMS.test(path))
    .sort(([one], [other]) => Number(ENDING.test(one)) - Number(ENDING.test(other)));
  const showing = new Set<string>();
  for (const [path, command] of all) {
    const offered = (...flags: readonly string[]): readonly string[] =>
      flags.filter((flag) => command.options.some(({ long }) => long === flag.split("=")[0]));
    const [first, ...others] = command.registeredArguments;
    const known =
      first
        ?.name()
        .split("|")
        .flatMap((kind) => names[kind] ?? []) ?? [];
    const objects = known.length > 0 ? known.map((name) => [name]) : [first?.required ? ["x"] : []];
    const rest = others.filter(({ required }) => required).map(() => "x");
    const always = offered(
      "--dry-run",
      "--detach",
      "--no-wait",
      "--no-stream",
      "--no-trunc",
      "--since=0",
      "--until=0s",
      `--compose-file=${file}`,
    );
    for (const object of objects) {
      for (const form of [[], ["--format=json"], ...offered("--revision=1", "--pretty").map((flag) => [flag])]) {
        const { stdout, stderr } = await tsctl(...path.split(" "), ...always, ...form, ...object, ...rest);
        if (/planted/.test(stdout + stderr)) showing.add(path);
      }
    }
  }
  t.deepEqual([...showing].sort(), SHOWING.toSorted());
});

test("a plan names each field whose hidden value changes", async (t) => {
  t.timeout(300_000);
  const { succeed } = await plantedProject(t);
  const plan = await succeed("up --dry-run");
  for (const field of ["env KEY", "command", "args", "healthcheck test", "label tswarm.pre-start"]) {
    t.true(plan.includes(`\n  ${field}: changed\n`), `${field} in ${plan}`);
  }
  t.regex(await succeed("up --dry-run --format json"), /"field": ?"env KEY",\s*"before": ?"\(hidden\)"/);
  t.regex(await succeed("stack rollback --dry-run --to 1 shop"), /^ {2}args: changed$/m);
});

test("a viewer's objects and the managers' log have no planted value", async (t) => {
  t.timeout(300_000);
  const { cluster } = await plantedProject(t);
  const [services, tasks] = cluster.manager.store.view((read) => [read.all("service"), read.all("task")] as const);
  const histories = await Promise.all(
    services.map(({ id }) => cluster.call(HistoryService.listRevisions, { serviceId: id })),
  );
  const revisions = histories.flatMap((history) => history.revisions);
  // The specification of a process is a payload of bytes.
  const textOf = (objects: unknown): string =>
    JSON.stringify(objects, (_, value) => (value?.type === "Buffer" ? Buffer.from(value.data).toString() : value));
  for (const objects of [services, tasks, revisions]) t.regex(textOf(objects), /planted6/);
  const seen = [services.map(viewerService), tasks.map(viewerTask), revisions.map(viewerRevision), cluster.logged];
  t.notRegex(textOf(seen), /planted/);
});
