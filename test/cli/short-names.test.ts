/** Tests the names that commands take in a project's folder, and `service restart`, against a real manager. */

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { Command } from "commander";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { ConfigSpec, SecretSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import type { Perform } from "../../src/cli/command-maker.js";
import { buildCommandTree, loadCommands } from "../../src/cli/command-tree.js";
import type { Invocation } from "../../src/cli/invocation.js";
import { buildProgram } from "../../src/cli/program.js";
import { withShortNames } from "../../src/cli/up/with-short-names.js";
import { STACK_LABEL, VERSION_LABEL } from "../../src/model/labels/stack-labels.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { processService, TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { execute, start } from "./run.js";

async function project(t: ExecutionContext, nodes = 0) {
  const cluster = await TestCluster.start(t, nodes);
  const folder = temporaryDirectory(t);
  const file = join(folder, "compose.yaml");
  writeFileSync(file, "name: shop\nservices: {}");
  const create = (name: string, stack = "shop", replicas = 1) =>
    cluster.createService(processService(name, replicas, { annotations: { name, labels: { [STACK_LABEL]: stack } } }));
  const tsctl = (line: string) => execute(line.split(" "), { SWARM_SOCKET: cluster.socket, COMPOSE_FILE: file });
  return { cluster, folder, file, create, tsctl, web: await create("shop_web") };
}

test("a short name comes after an exact name and before an id, and stays in its stack", async (t) => {
  const { create, tsctl, web, file } = await project(t);
  const prefix = web.id.slice(0, 6);
  const restarted = async (name: string) => (await tsctl(`service restart -d ${name}`)).stdout.trim();
  t.is(await restarted("web"), "shop_web");
  t.is(await restarted(prefix), "shop_web");
  writeFileSync(file, `name: shop\nservices: { "${prefix}": { image: a } }`);
  t.regex((await tsctl(`service restart -d ${prefix}`)).stderr, /no such service: shop_/);
  await create(`shop_${prefix}`);
  t.is(await restarted(prefix), `shop_${prefix}`);
  await create("shop_web-admin");
  t.is(await restarted("web.admin"), "shop_web-admin");
  await create("web", "other");
  t.is(await restarted("web"), "web");
  await create("shop_test_db", "shop_test");
  t.regex((await tsctl("service restart test_db")).stderr, /no such service: test_db/);
  writeFileSync(file, "services: [");
  t.like(await tsctl("service restart -d shop_web"), { status: 0, stderr: "" });
  t.regex(
    oneLine((await tsctl("service restart db")).stderr),
    /short service names do not work here, because the Compose project cannot be read; .*compose\.yaml/,
  );
});

test("each command takes a short name", async (t) => {
  const { tsctl, folder } = await project(t);
  for (const line of [
    "exec web ls",
    `cp web:/a ${folder}`,
    "port-forward web :80",
    "task logs web.7",
    "job logs web",
    "run --rm web ls",
  ]) {
    t.regex((await tsctl(line)).stderr, /shop_web/, line);
  }
  t.regex(
    (await tsctl("-p shop exec web ls")).stderr,
    /-p: "tsctl exec" does not have this flag.\s*leave the flag out, and give the service's full name/is,
  );
  t.deepEqual(await tsctl("service logs web"), await tsctl("service logs shop_web"));
});

/** A project with an object of each kind, and a function that returns what the action of a command line is given. */
async function wholeProject(t: ExecutionContext) {
  const made = await project(t, 1);
  const { cluster, file } = made;
  writeFileSync(file, "name: shop\nservices: {}\nvolumes: { db-data: , old: { name: legacy } }");
  const annotations = (name: string, more = {}) => ({ name, labels: { [STACK_LABEL]: "shop", ...more }, indices: [] });
  const data = Buffer.from("x");
  await cluster.createNetwork("shop_back", { annotations: annotations("shop_back") });
  for (const one of [annotations("shop_key"), annotations("shop_key.2", { [VERSION_LABEL]: "shop_key" })])
    await cluster.call(ControlService.createSecret, { spec: SecretSpec.fromPartial({ annotations: one, data }) });
  const spec = ConfigSpec.fromPartial({ annotations: annotations("shop_site"), data });
  await cluster.call(ControlService.createConfig, { spec });
  const connection = cluster.connect(t);
  const received = async (words: readonly string[]) => {
    let result: Pick<Invocation, "args" | "flags"> | undefined;
    const perform: Perform = async (command) => {
      const terminal = { env: { COMPOSE_FILE: file } };
      const invocation = { args: command.args, flags: command.opts(), terminal, connect: async () => connection };
      await withShortNames(command, async (given) => {
        result = given;
        return undefined;
      })(invocation as unknown as Invocation);
    };
    const program = buildCommandTree(perform, await loadCommands(words));
    for (const command of commandsBelow(program)) command.exitOverride();
    await program.parseAsync(words, { from: "user" });
    return result!;
  };
  return { ...made, received };
}

function commandsBelow(parent: Command): readonly Command[] {
  return parent.commands.flatMap((command) => [command, ...commandsBelow(command)]);
}

function pathOf(command: Command): readonly string[] {
  return command.parent ? [...pathOf(command.parent), command.name()] : [];
}

const NAMES: Readonly<Record<string, readonly [short: string, full: string]>> = {
  service: ["web", "shop_web"],
  job: ["web", "shop_web"],
  task: ["web.2", "shop_web.2"],
  volume: ["db-data", "shop_db-data"],
  network: ["back", "shop_back"],
  secret: ["key", "shop_key.2"],
  config: ["site", "shop_site"],
};

test("every command takes short names, except those that remove or restore data", async (t) => {
  t.timeout(120_000);
  const { received } = await wholeProject(t);
  const unchanged = new Set<string>();
  const unnamed: string[] = [];
  for (const command of commandsBelow(buildProgram(async () => undefined))) {
    const path = pathOf(command);
    const placeholders = command.registeredArguments.map((argument) => argument.name());
    const required = command.registeredArguments.filter((argument) => argument.required).map(() => "x");
    const [first = "", value] = placeholders[0]?.split("=") ?? [];
    const kinds = first.split("|").filter((kind) => NAMES[kind]);
    for (const kind of kinds) {
      const [short, full] = NAMES[kind]!.map((name) => (value ? `${name}=1` : name));
      const { args } = await received([...path, short!, ...required.slice(1)]);
      if (args[0] === short) unchanged.add(path.join(" "));
      else t.deepEqual(args, [full, ...required.slice(1)], path.join(" "));
    }
    const isAboutObjects = NAMES[path[0]!] !== undefined || path[0] === "backup";
    if (isAboutObjects && first !== "" && kinds.length === 0) unnamed.push(path.join(" "));
    for (const option of command.options.filter(({ long }) =>
      /^--(service|peer|network(-add|-rm)?)$/.test(long ?? ""),
    )) {
      const [short, full] = NAMES[option.long!.startsWith("--network") ? "network" : "service"]!;
      const { flags } = await received([...path, option.long!, short, ...required]);
      t.deepEqual([flags[option.attributeName()]].flat(), [full], `${path.join(" ")} ${option.long}`);
    }
  }
  const removing = ["config rm", "network rm", "secret rm", "service rm", "volume release", "volume rm"];
  // `run` looks for the name in the files itself, which "each command takes a short name" tests.
  t.deepEqual([...unchanged].sort(), [...removing, "backup restore", "volume restore", "run"].sort());
  const creating = ["config", "network", "secret", "service", "volume"].map((kind) => `${kind} create`);
  t.deepEqual(
    unnamed.sort(),
    [...creating, "backup", "config", "job cronjob-labels"].sort(),
    "these name no existing object",
  );
});

test("only the name in a word is replaced, and other objects keep their exact names", async (t) => {
  const { cluster, create, received } = await wholeProject(t);
  for (const name of ["shop_shop", "shop_host1", "shop_self"]) await create(name);
  await cluster.createNetwork("shop_front", { annotations: { name: "shop_front", labels: { [STACK_LABEL]: "shop" } } });
  await cluster.createNetwork("front");
  for (const [line, expected] of [
    ["service ps web shop_web nothing", "shop_web shop_web nothing"],
    ["exec web echo web", "shop_web echo web"],
    ["cp web web:web", "web shop_web:web"],
    ["net check web web:80", "shop_web web:80"],
    ["backup files old db-data", "legacy db-data"],
    ["network inspect front", "front"],
    ["why shop", "shop"],
    ["why host1", "host1"],
    ["why self", "self"],
    ["why --type service host1", "shop_host1"],
    ["why --type node web", "web"],
    ["why web.host1", "shop_web.host1"],
    ["why web.example.com", "web.example.com"],
    ["stack history", "shop"],
    ["stack history other", "other"],
    ["stack deploy", ""],
  ] as const) {
    t.is((await received(line.split(" "))).args.join(" "), expected, line);
  }
  const filters = ["--filter", "service=web", "--filter", "type=service"];
  t.deepEqual((await received(["events", ...filters])).flags.filter, ["service=shop_web", "type=service"]);
});

test("a command without a stack means the project, and a removal names the full name", async (t) => {
  const { cluster, tsctl, web } = await wholeProject(t);
  await cluster.untilRunning(web.id, 1);
  t.regex((await tsctl("service ps web")).stdout, /shop_web\.1/);
  t.regex((await tsctl("why web")).stdout, /shop_web/);
  t.regex((await tsctl("stack services")).stdout, /shop_web/);
  t.regex(
    oneLine((await tsctl("stack rollback")).stderr),
    /the stack shop was not made by "tsctl up", so it may be unrelated .*; to act on that stack anyway, add its name/,
  );
  const outside = await execute(["stack", "rollback"], { SWARM_SOCKET: cluster.socket });
  t.is(outside.status, 2);
  t.regex(outside.stderr, /missing required argument 'stack'/);

  const advice = "  Commands that remove or restore data accept only full names.\n";
  const stderr = `tsctl: no such service: web\n  In this project, the full name of web is shop_web.\n${advice}`;
  t.like(await tsctl("service rm web"), { status: 1, stderr });
  t.truthy(cluster.service(web.id));
  const restore = await tsctl("backup restore db-data");
  t.is(restore.status, 1);
  t.regex(restore.stderr, /^tsctl: there is no backup target\n/);
  t.notRegex(restore.stderr, /full name/);
  t.is(
    (await tsctl("service rm nothing")).stderr,
    "tsctl: no such service: nothing\n  To list the services:  tsctl service ls\n",
  );
});

test("with -p, a mistake in the files does not keep a project from being listed", async (t) => {
  const { tsctl, file } = await project(t);
  writeFileSync(file, "services: [");
  t.is((await tsctl("ps")).status, 2);
  const { status, stderr } = await tsctl("ps -p shop");
  t.is(status, 0, stderr);
  t.regex(stderr, /the command continues without them: .*compose\.yaml/);
});

test("short names work below the project's folder, and not elsewhere", async (t) => {
  const { cluster, folder } = await project(t);
  mkdirSync(join(folder, "src"));
  const restart = (cwd: string) =>
    start(["-s", cluster.socket, "service", "restart", "-d", "web"], {}, { cwd }).outcome;
  t.like(await restart(join(folder, "src")), { status: 0, stdout: "shop_web\n" });
  t.regex((await restart(temporaryDirectory(t))).stderr, /no such service: web/);
});

test("service restart checks all services, and then replaces their tasks once", async (t) => {
  const { cluster, create, tsctl, web } = await project(t, 1);
  const [before] = await cluster.untilRunning(web.id, 1);
  await create("shop_idle", "shop", 0);
  t.regex((await tsctl("service restart web idle")).stderr, /shop_idle has no replicas/);
  t.like(await tsctl("service restart -d web shop_web"), { status: 0, stdout: "shop_web\n" });
  await cluster.until("the task is replaced", () => cluster.running(web.id).some(({ id }) => id !== before!.id));
  t.is(cluster.service(web.id)!.spec!.task!.forceUpdate, 1);
});
