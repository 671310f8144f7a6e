/** Searches for planted values in all that tsctl, the APIs for weaker clients, the dashboard, notifications and the managers' log say. */

import { once } from "node:events";
import { globSync, readFileSync } from "node:fs";
import { createServer, get } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { createFileRegistry, type DescMethod, fromJson, type JsonObject, toBinary } from "@bufbuild/protobuf";
import type { Client } from "@grpc/grpc-js";
import test from "ava";
import type { Command } from "commander";
import { until } from "../../scripts/fabric/poll.js";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { SecretSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { buildProgram } from "../../src/cli/program.js";
import type { Role, Route } from "../../src/dashboard/protocol.js";
import { VIEWS } from "../../src/dashboard/views/views.js";
import { openEngineApi } from "../../src/engine-api/server/engine-api.js";
import type { Access } from "../../src/engine-api/server/read-only.js";
import { type Cluster, swarmRoutes } from "../../src/engine-api/swarm/routes.js";
import { readDescriptors } from "../api/wire-table.js";
import { serve } from "../dashboard/server/client.js";
import { connectAs } from "../manager/client-identity.js";
import { nodeId, TestCluster } from "../manager/test-cluster.js";
import { PROJECT } from "../sources.js";
import { failWorker, plantedProject, WORKER } from "./planted-project.js";
import { execute } from "./run.js";

/** The commands that ask for values. */
const SHOWING = ["service inspect", "task inspect", "stack config", "config", "env get", "config inspect"];

/** These groups work on hosts, or on the files and programs of this machine, and the test has only a manager. */
const OF_HOSTS =
  /^(setup|init|join|leave|unlock|upgrade|migrate|doctor|backup|debug|context|docker-context|dashboard|image push|pull|build|net (check|capture|members|gateway|inspect)|top|task stats|volume (backup|restore)|node retire)( |$)/;
/** These connect to the programs of a task, which may print anything. */
const OF_PROGRAMS = /^(exec|cp|run|port-forward|task (top|exec|cp|run|port-forward))$|\blogs$/;
/** These remove or stop what the other commands show, so they run last. */
const ENDING = /\b(rm|down|kill|stop)$/;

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
    config: ["shop_page"],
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
  t.notRegex(cluster.logged.join("\n"), /planted/);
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

/** These return what programs have printed, and would wait for the test's node, which has no logs. */
const OF_LOGS = /\/SubscribeLogs$/;
/** The last object that a watch gets. */
const LAST = "the-last-network";

/** Sends one request, of whose fields the method takes those that it has. @returns the bytes of all answers, and the error */
function ask(client: Client, method: DescMethod, fields: JsonObject): Promise<string> {
  const same = (bytes: Buffer): Buffer => bytes;
  const stream = client.makeBidiStreamRequest(pathOf(method), same, same);
  const request = fromJson(method.input, fields, { ignoreUnknownFields: true });
  stream.end(Buffer.from(toBinary(method.input, request)));
  let answers = "";
  return new Promise((resolve) => {
    stream.on("data", (bytes: Buffer) => {
      answers += bytes.toString("latin1");
      if (method.methodKind !== "unary" && answers.includes(LAST)) stream.cancel();
    });
    stream.on("error", ({ message }) => resolve(answers + message)).on("end", () => resolve(answers));
  });
}

function pathOf({ parent, name }: DescMethod): string {
  return `/${parent.typeName}/${name}`;
}

test("no RPC tells a read-only or a limited certificate a planted value", async (t) => {
  t.timeout(300_000);
  const { cluster } = await plantedProject(t);
  const { store } = cluster.manager;
  await cluster.createNetwork(LAST);
  const methods = [...createFileRegistry(readDescriptors())]
    .flatMap((type) => (type.kind === "service" ? type.methods : []))
    .filter((method) => !OF_LOGS.test(pathOf(method)));
  const kinds = ["service", "task", "config", "secret", "resource", "node", "network"];
  const ofWatch = {
    entries: kinds.flatMap((kind) => [1, 2, 4].map((action) => ({ kind, action }))),
    resumeFrom: { index: store.oldestVersion },
    includeOldObject: true,
  };
  const objects: readonly JsonObject[] = store.view((read) => [
    { stack: "shop", project: "shop", clusterId: read.all("cluster")[0]!.id },
    ...read.all("config").map(({ id }) => ({ configId: id })),
    ...read
      .all("resource")
      .filter((one, at, all) => all.findIndex(({ kind }) => kind === one.kind) === at)
      .map(({ id }) => ({ resourceId: id })),
    ...read.all("task").map(({ id, serviceId, nodeId }) => ({ taskId: id, serviceId, nodeId })),
  ]);
  const requestsOf = (method: DescMethod): readonly JsonObject[] => {
    if (method.name === "Watch") return [ofWatch];
    const own = objects.map((fields) =>
      Object.entries(fields).filter(([name]) => name in method.input.field && !method.input.field[name]!.oneof),
    );
    return [...new Set([[], ...own].map((fields) => JSON.stringify(Object.fromEntries(fields))))].map((one) =>
      JSON.parse(one),
    );
  };
  const showing = async (client: Client, asked: readonly DescMethod[]): Promise<readonly string[]> => {
    const found: string[] = [];
    for (const method of asked) {
      const answers = await Promise.all(requestsOf(method).map((fields) => ask(client, method, fields)));
      if (/planted/.test(answers.join())) found.push(method.name);
    }
    return found.sort();
  };
  const reads = methods.filter(({ name }) => /^(Get|List|Plan|Read)|^Watch$/.test(name));
  t.deepEqual(await showing(await connectAs(t, cluster, "client"), reads), [
    ...["GetConfig", "GetService", "GetTask", "ListConfigs", "ListRevisions", "ListServices", "ListTasks"],
    ...["PlanRollBack", "PlanRollback", "ReadVariables", "Watch"],
  ]);
  for (const kind of ["reader", "limited"] as const) {
    t.deepEqual(await showing(await connectAs(t, cluster, kind), methods), [], kind);
  }
  t.notRegex(cluster.logged.join("\n"), /planted/);
});

test("no route of Docker's API for swarms tells a read-only client a planted value", async (t) => {
  t.timeout(300_000);
  const { cluster } = await plantedProject(t);
  const logged: string[] = [];
  const api = openEngineApi({
    controlSocket: cluster.socket,
    nodeSocket: join(cluster.dir, "no-daemon.sock"),
    engineSocket: undefined,
    log: (line) => logged.push(line),
  });
  t.teardown(() => api.close());
  const ids = (path: string): readonly string[] => {
    const kinds = ["service", "task", "config", "secret", "node", "network"] as const;
    const kind = kinds.find((one) => path.startsWith(`/${one}s/`));
    return kind ? cluster.manager.store.view((read) => read.all(kind)).map(({ id }) => id) : [""];
  };
  const routes = swarmRoutes({} as Cluster).filter(({ method, path }) => method === "GET" && !path.endsWith("/logs"));
  const showing = async (access: Access): Promise<readonly string[]> => {
    const socketPath = join(cluster.dir, `${access.length}.sock`);
    await once(api.server.serve(() => access).listen(socketPath), "listening");
    const found = new Set<string>();
    for (const route of routes) {
      for (const id of ids(route.path)) {
        const path = `${route.path.replace(/\{.*\}/, id)}?since=1&until=${Math.ceil(Date.now() / 1000)}`;
        const [response] = await once(get({ socketPath, path, agent: false }), "response");
        // The data of a config is in base64.
        if (/planted|cGxhbnRl/.test(await text(response))) found.add(route.path);
      }
    }
    return [...found].sort();
  };
  // Full access comes first, so that a cache which the clients share would show.
  const whole = ["/configs", "/configs/{id}", "/services", "/services/{id}", "/tasks", "/tasks/{id}"];
  t.deepEqual(await showing("all"), whole);
  t.deepEqual(await showing("read"), []);
  t.deepEqual(await showing("read as task"), []);
  t.notRegex(logged.join("\n"), /planted/);
});

/** Returns the tabs that the views tell apart. */
function dashboardTabs(): readonly string[] {
  const sources = globSync(join(PROJECT, "src/dashboard/views/**/*.ts")).map((file) => readFileSync(file, "utf8"));
  return ["", ...new Set([...sources.join().matchAll(/(?:tab === |case )"([a-z-]+)"/g)].map(([, name]) => name!))];
}

test("the dashboard shows a planted value only to an operator who opens the settings", async (t) => {
  t.timeout(300_000);
  const { cluster } = await plantedProject(t);
  const idsOf = (view: string): readonly string[] => {
    const kind = (["service", "task", "node", "network"] as const).find((one) => one === view);
    return kind ? cluster.manager.store.view((read) => read.all(kind)).map(({ id }) => id) : [""];
  };
  const tabs = dashboardTabs();
  const routes = Object.keys(VIEWS).flatMap((view) =>
    tabs.flatMap((tab): Route[] => [
      ...idsOf(view).map((id) => ({ view, id, tab })),
      ...(view === "services" ? [{ view, tab, stack: "shop" }] : []),
    ]),
  );
  const partsOf = (route: Route) => Object.keys(VIEWS[route.view!]!(route)).filter((name) => name !== "logs");
  const distinct = new Map(routes.map((route) => [[route.view, route.id, partsOf(route)].join(), route]));
  const showing = async (role: Role): Promise<readonly string[]> => {
    const { client, logged } = await serve(t, cluster.socket, { session: { name: "ann", role } });
    const found = new Set<string>();
    for (const route of distinct.values()) {
      const tab = await client.open(route);
      await until(`${JSON.stringify(route)} is complete`, () =>
        partsOf(route).every((name) => tab.of(name).length > 0),
      );
      tab.close();
      if (/planted/.test(JSON.stringify(tab.messages))) found.add(`${route.view} ${route.tab}`);
    }
    t.deepEqual(logged, []);
    return [...found].sort();
  };
  t.deepEqual(await Promise.all([showing("operator"), showing("viewer")]), [["service settings"], []]);
});

test("a notification quotes the error of a task without its planted values", async (t) => {
  t.timeout(300_000);
  const cluster = await TestCluster.start(t, 1);
  const bodies: string[] = [];
  const server = createServer(async (request, response) => {
    bodies.push(await text(request));
    response.end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => void server.close());
  const data = Buffer.from(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
  await cluster.call(ControlService.createSecret, {
    spec: SecretSpec.fromPartial({ annotations: { name: "url" }, data }),
  });
  for (const line of ["notify add hook --url-secret url", WORKER]) {
    const { status, stderr } = await execute(line.split(" "), { SWARM_SOCKET: cluster.socket });
    t.is(status, 0, stderr);
  }
  await failWorker(cluster);
  await cluster.pass(120_000);
  await until("the failure is sent", () => bodies.join().includes("cannot use (hidden)"));
  t.notRegex([...bodies, ...cluster.logged].join("\n"), /planted/);
});
