/** Tests `tsctl run` in a project against a real manager. Its agents run no commands: run-engine.test.ts does. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { HoldInProjectRequest, OneOffTasksService } from "../../src/api/generated/tswarm/v1/one_off.js";
import { systemClock } from "../../src/async/clock.js";
import { isOneOff } from "../../src/model/labels/task-label.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { containerOf } from "../../src/model/workload.js";
import { readStackRecord } from "../../src/operations/stack-record.js";
import { nameOf } from "../../src/rollout/plan/live-stack.js";
import { execute } from "../cli/run.js";
import { WITHOUT_HEARTBEATS } from "../manager/manager-group.js";
import { TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";

async function start(t: ExecutionContext, services: string) {
  const cluster = await TestCluster.start(t, 1, { clock: systemClock, ...WITHOUT_HEARTBEATS });
  const folder = temporaryDirectory(t);
  const file = join(folder, "compose.yaml");
  const write = (text: string, more = "") => writeFileSync(file, `name: shop\nservices: { ${text} }\n${more}`);
  write(services);
  const { store } = cluster.manager;
  /** What the agents make of each service's tasks. */
  const outcomes: Record<string, TaskState> = {};
  const ran: Task[] = [];
  cluster.agents[0]!.outcome = (task) => {
    if (!isOneOff(task)) return outcomes[task.serviceAnnotations!.name] ?? TaskState.RUNNING;
    ran.push(task);
    return TaskState.REJECTED;
  };
  const tsctl = (words: string) => execute(["-s", cluster.socket, ...words.split(" ")]);
  const all = () => store.view((read) => read.all("service"));
  return {
    cluster,
    outcomes,
    ran,
    folder,
    write,
    tsctl,
    inProject: (words: string) => tsctl(`-f ${file} ${words}`),
    /** What `run` must leave as it is. */
    state: async () => ({
      services: all().map(({ spec }) => spec),
      tasks: all().map(({ id }) => cluster.tasks(id).map((task) => task.id)),
      record: await readStackRecord(cluster.connect(t), "shop"),
      history: (await tsctl("--format json stack history shop")).stdout,
    }),
    names: () => all().map(nameOf).sort(),
    service: (name: string) => all().find((one) => nameOf(one) === `shop_${name}`)!,
  };
}

const image = (letter: string): string => `image: registry.test/app@sha256:${letter.repeat(64)}`;
const [A, B] = [image("a"), image("b")];

test("the task waits for its dependencies' conditions, and its own service is not deployed", async (t) => {
  const { cluster, outcomes, ran, inProject, names, service } = await start(
    t,
    `db: { ${A}, healthcheck: { test: "true" } }, seed: { ${A} }, other: { ${A} },
     tool: { ${A}, profiles: [x], ports: ["2377:80"], depends_on: {
       db: { condition: service_healthy }, seed: { condition: service_completed_successfully } } }`,
  );
  await inProject("run --no-deps tool");
  t.deepEqual([names(), ran.splice(0).length], [[], 1]);
  outcomes.shop_db = TaskState.STARTING;
  const run = inProject("run --rm tool setup");
  for (const [name, state] of [
    ["db", TaskState.RUNNING],
    ["seed", TaskState.COMPLETE],
  ] as const) {
    const task = () => cluster.tasks(service(name)?.id ?? "none")[0];
    await cluster.until(`${name} has begun`, () => (task()?.status?.state ?? 0) >= TaskState.STARTING);
    t.deepEqual(ran, []);
    await cluster.agents[0]!.report(task()!.id, state);
  }
  const { stdout, stderr } = await run;
  t.is(stdout, "");
  t.regex(stderr, /service shop_db created\n/);
  t.like(ran[0], { endpoint: undefined, serviceAnnotations: { name: "shop_tool" } });
  t.deepEqual(names(), ["shop_db", "shop_seed"]);
  t.like(await inProject("up --strict --no-wait"), { status: 0 });
  t.deepEqual(names(), ["shop_db", "shop_other", "shop_seed"]);
});

test("it has the files' settings, and starts a stopped dependency as it is deployed, without a release", async (t) => {
  const services = (image: string) =>
    `db: { ${image} }, cache: { ${image} }, web: { ${image}, depends_on: [db, cache] }`;
  const { ran, write, tsctl, inProject, service, state } = await start(t, services(A));
  await inProject("up --verify 0s");
  const { tasks: _, ...before } = await state();
  await tsctl("service scale -d shop_cache=0");
  await inProject("stop db");
  write(services(B));
  const { stderr } = await inProject("run web migrate");
  t.is(`image: ${containerOf(ran[0]!.spec)!.image}`, B);
  t.regex(stderr, /^web uses the image registry.test\/app@sha256:b{12}$/m);
  const { tasks: __, ...after } = await state();
  t.deepEqual(after, before);
  t.like(service("cache").spec!.mode, { value: { replicas: 1 } });
});

test("edited files change and repeat no deployed service, and leave the record and the history alone", async (t) => {
  const services = (version: string) =>
    `seed: { ${A}, command: seed${version}, configs: [site] },
     web: { ${A}, secrets: [login], configs: [site], pre_start: [{ command: step${version} }],
       depends_on: { seed: { condition: service_completed_successfully } },
       deploy: { labels: { tswarm.http.host: shop.test, tswarm.http.port: 80, tswarm.http.basic-auth: "secret:login" } } }`;
  const { cluster, outcomes, ran, folder, write, inProject, state } = await start(t, "");
  const edit = (version: string, more = "") => {
    writeFileSync(join(folder, "login"), `ann:$6$salt$${version.repeat(86)}\n`);
    write(services(version) + more, `secrets: { login: { file: login } }\nconfigs: { site: { content: v${version} } }`);
  };
  Object.assign(outcomes, { shop_seed: TaskState.COMPLETE, "shop_web-pre-start": TaskState.COMPLETE });
  edit("1");
  const first = await inProject("up --verify 0s");
  t.is(first.status, 0, first.stderr);
  const before = await state();
  edit("2", `, later: { ${A}, volumes: ["./data:/data"] }`);
  const { stderr } = await inProject("run web grep");
  t.regex(stderr, /web uses the image \S+, which is deployed\n/);
  t.deepEqual(await state(), before);
  const { store } = cluster.manager;
  const { configId } = containerOf(ran[0]!.spec)!.configs[0]!;
  t.is(String(store.view((read) => read.get("config", configId))!.spec!.data), "v2");
  t.is(store.view((read) => read.all("secret")).length, 1, "the route would have taken a new version");
});

test("a dependency that has failed keeps the command from running, and is not repeated", async (t) => {
  const { outcomes, ran, inProject, state } = await start(
    t,
    `seed: { ${A} }, web: { ${A}, depends_on: { seed: { condition: service_completed_successfully } } }`,
  );
  outcomes.shop_seed = TaskState.FAILED;
  const { status, stderr } = await inProject("run web setup");
  t.deepEqual([status, ran], [1, []]);
  t.regex(
    oneLine(stderr),
    /shop_seed.*; your command was not run, because service web depends on shop_seed; to try seed again, run "tsctl up seed"; to run the command without waiting for shop_seed, add --no-deps\n$/,
  );
  outcomes.shop_seed = TaskState.COMPLETE;
  const before = await state();
  t.regex(oneLine((await inProject("run web setup")).stderr), /your command was not run/);
  t.deepEqual([await state(), ran], [before, []]);
  await inProject("up --verify 0s seed");
  await inProject("run web setup");
  t.is(ran.length, 1);
});

test("a task whose caller has gone is kept until its node reports its end, and down stops one", async (t) => {
  const { cluster, inProject, service } = await start(t, `web: { ${A} }`);
  await inProject("up --no-wait");
  const { store } = cluster.manager;
  cluster.agents[0]!.outcome = () => TaskState.RUNNING;
  const connection = cluster.connect(t);
  const hold = async (signal?: AbortSignal) => {
    const request = HoldInProjectRequest.fromPartial({ serviceId: service("web").id });
    const stream = connection.stream(OneOffTasksService.holdInProject, request, signal);
    const { value } = await stream[Symbol.asyncIterator]().next();
    const task = () => store.view((read) => read.get("task", value.taskId));
    await cluster.until("it runs", () => task()?.status?.state === TaskState.RUNNING);
    return task;
  };
  const caller = new AbortController();
  const first = await hold(caller.signal);
  const { id } = first()!;
  caller.abort();
  await cluster.until("it is removed", () => first() === undefined);
  t.is(cluster.agents[0]!.reported.get(id), TaskState.SHUTDOWN);
  const second = (await hold())()!;
  t.like(await inProject("down"), { status: 0 });
  t.is(cluster.agents[0]!.reported.get(second.id), TaskState.SHUTDOWN);
});

test("a flag or a name that cannot work gets one line, and nothing is changed", async (t) => {
  const { tsctl, inProject, names } = await start(t, `db: { ${A} }, web: { ${A}, depends_on: [db] }`);
  for (const [words, wanted] of [
    ["run -d web", /^tsctl: -d: "tsctl run" cannot detach, because its task ends when tsctl exits/],
    ["run -v a:/a web", /^tsctl: -v: this flag of docker compose is not supported; add the mount/],
    ["run -p 8080:80 web", /^tsctl: -p: the task of "tsctl run" publishes no port/],
    ["run --service-ports web", /publishes no port/],
    ["run --name one web", /leave this flag out/],
    ["run --entrypoint= web", /no command specified/],
    ["run wbe", /has no service wbe; its services are db, web/],
  ] as const) {
    const { status, stderr } = await inProject(words);
    t.deepEqual([status, oneLine(stderr).split("\n").length], [2, 2], words);
    t.regex(oneLine(stderr), wanted);
  }
  t.regex(
    (await tsctl("run --build web true")).stderr,
    /^tsctl: --build: this flag works only for a service of a Compose project/,
  );
  t.deepEqual(names(), []);
});
