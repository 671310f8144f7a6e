/** Tests `tsctl ps`, `stop`, `start` and `restart` against a real manager. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Node, type Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { EngineDescription, TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { readLevelRecord, writeLevelRecord } from "../../src/manager/cluster-level.js";
import { ANONYMOUS_DATA_LABEL } from "../../src/model/labels/node-labels.js";
import { DATA_DEFAULTS_LEVEL, OWN_LEVEL } from "../../src/model/nodes/levels.js";
import { isWanted } from "../../src/model/task-states.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { nameOf } from "../../src/rollout/plan/live-stack.js";
import { AFTER_MIGRATION, startShop } from "../manager/deployments/shop.js";

const NOW = { failure_action: "continue" };

/** The manager's clock stands still, so an update that is monitored would never end. */
function service(image: string, more: object = {}, deploy: object = {}): object {
  return { image, deploy: { update_config: NOW, rollback_config: NOW, ...deploy }, ...more };
}

async function startProject(t: ExecutionContext, services: object) {
  const shop = await startShop(t);
  const { cluster, agent, living } = shop;
  const file = join(cluster.dir, "compose.yaml");
  const write = (wanted: object) => writeFileSync(file, JSON.stringify({ name: "shop", services: wanted }));
  const lineOf = (words: string) =>
    `--timeout 60s -f ${file} ${words.replace(/^up/, "up --resolve-image never").replace(/^(up|start|restart)/, "$1 --verify 0s")}`;
  const compose = (words: string, status = 0) => shop.run(lineOf(words), status);
  const shortName = (task: Task) => task.serviceAnnotations!.name.replace("shop_", "");
  const taskOf = (name: string) => living().find((task) => shortName(task) === name)!;
  write(services);
  await compose("up");
  return {
    ...shop,
    write,
    compose,
    taskOf,
    beginCompose: (words: string) => shop.begin(lineOf(words)),
    /** The services that a command has changed, in its order. */
    changed: async (words: string) => (await compose(words)).stdout.match(/(?<=^service shop_)\S+/gm) ?? [],
    running: () => living().map(shortName).sort(),
    specOf: (name: string) =>
      cluster.manager.store.view((read) => read.all("service").find((one) => nameOf(one) === `shop_${name}`)!.spec!),
    /** Keeps the agent from stopping a task. @returns the function that ends it */
    hold(name: string) {
      const { id } = taskOf(name);
      agent.reported.set(id, TaskState.SHUTDOWN);
      return () => agent.report(id, TaskState.SHUTDOWN);
    },
  };
}

const SHOP = {
  web: service("web:1", { ...AFTER_MIGRATION, ports: ["8080:80"] }),
  migrate: service("migrate:1", { depends_on: ["db"] }),
  db: service("db:1"),
};

test("stop and start follow depends_on, and keep replicas, ports and finished work", async (t) => {
  const { compose, changed, run, running, specOf, migrations } = await startProject(t, SHOP);
  await run("service scale --verify 0s shop_web=2");
  const before = [specOf("web"), specOf("db")];
  t.deepEqual(await changed("stop"), ["web", "db"]);
  t.deepEqual(running(), []);
  t.is((await compose("stop")).stderr, "nothing to stop\n");
  t.regex((await compose("ps")).stderr, /^stopped until "tsctl start": web, db\n$/);
  t.is(
    (await compose("ps -a --format {{.Name}}:{{.State}}")).stdout,
    "shop_db.1:exited\nshop_migrate.1:exited\nshop_web.1:exited\nshop_web.2:exited\n",
  );
  t.regex((await run("why shop_web")).stdout, /it is stopped until "tsctl start"/);
  t.deepEqual(await changed("start --wait"), ["db", "web"]);
  t.deepEqual([specOf("web"), specOf("db")], before);
  t.deepEqual(running(), ["db", "web", "web"]);
  t.is((await compose("start")).stderr, "nothing to start\n");
  t.regex((await compose("up")).stderr, /up to date/);
  await compose("stop");
  t.deepEqual(await changed("up"), ["db", "web"]);
  t.deepEqual(running(), ["db", "web", "web"]);
  t.deepEqual(await changed("restart"), ["db", "web"]);
  t.is(migrations().length, 1);
  for (const verb of ["start", "restart"]) t.deepEqual(await changed(`${verb} migrate`), ["migrate"]);
  t.is(migrations().length, 3);
  await compose("stop");
  await compose("down");
  t.regex((await compose("start", 1)).stderr, /the project shop is not deployed/);
});

test("stop waits for the tasks of dependents, and can be interrupted and repeated", async (t) => {
  const { compose, changed, beginCompose, cluster, hold, taskOf, running } = await startProject(t, SHOP);
  const end = hold("web");
  const client = beginCompose("stop");
  await cluster.until("web is told to stop", () => !isWanted(taskOf("web")));
  client.signal("SIGINT");
  t.like(await client.outcome, { status: 130, stdout: "" });
  let failure: string;
  // The limit holds for each call too, which a busy machine may exceed.
  do failure = (await compose("stop --timeout 1s", 1)).stderr;
  while (/did not respond within/.test(failure));
  t.regex(failure, /not stopped within 1 s: db, web/);
  t.true(isWanted(taskOf("db")));
  await end();
  t.deepEqual(await changed("stop"), ["db"]);
  t.deepEqual(running(), []);
});

test("stop fails for a task on a node that is down, and stops the others", async (t) => {
  const on = (host: string) => ({ placement: { constraints: [`node.hostname==${host}`] } });
  const db = service("db:1", {}, on("host1"));
  const { compose, cluster, agent, write, running } = await startProject(t, { db });
  await cluster.join(2);
  write({ db, web: service("web:1", { depends_on: ["db"] }, on("host2")) });
  await compose("up");
  cluster.agents[1]!.stop();
  await cluster.pass(60_000, [agent]);
  t.regex(
    (await compose("stop", 1)).stderr,
    /task shop_web.1 could not be stopped and may still run, because its node is down/,
  );
  t.false(running().includes("db"));
});

test("start waits for the condition of a dependency, and says what it has not started", async (t) => {
  const web = service("web:1", { depends_on: { db: { condition: "service_healthy" } } });
  const { compose, fates, settle, running } = await startProject(t, { web, db: service("db:1") });
  await compose("stop");
  fates.set("db:1", TaskState.STARTING);
  t.regex(
    oneLine((await compose("start --wait-timeout 1 web", 1)).stderr),
    /web waits for db to be healthy.*not started: web/,
  );
  await settle("db:1", TaskState.RUNNING);
  await compose("start web");
  t.deepEqual(running(), ["db", "web"]);
});

const KINDS: Readonly<Record<string, object>> = {
  "a global service": service("one:1", {}, { mode: "global" }),
  "a running job": { image: "one:slow", deploy: { mode: "replicated-job" } },
  "a running global job": { image: "one:slow", deploy: { mode: "global-job" } },
  "a service with a pre-start step": service("one:1", { pre_start: [{ command: "migrate" }] }),
};

for (const [kind, one] of Object.entries(KINDS)) {
  test(`${kind} stops without a fault, and starts as it was`, async (t) => {
    const { compose, write, run, running, cluster, agent, specOf, migrations } = await startProject(t, { db: SHOP.db });
    write({ one });
    await compose("up --no-wait --remove-orphans");
    const untilRuns = () => cluster.until("it runs", () => running().join() === "one");
    await untilRuns();
    const before = specOf("one");
    for (const start of ["start --detach", "up --no-wait"]) {
      await run(`node update --availability pause ${agent.nodeId}`);
      await compose("stop");
      t.deepEqual(running(), []);
      await run(`node update --availability active ${agent.nodeId}`);
      await run("why shop");
      await compose(start);
      await untilRuns();
      t.like(specOf("one"), { annotations: before.annotations, mode: before.mode });
    }
    t.is(migrations().filter((image) => image === "one:1").length, "pre_start" in one ? 1 : 0);
  });
}

test("stop pauses a schedule and ends its run, and only that pause is undone", async (t) => {
  const nightly = { image: "job:slow", deploy: { mode: "replicated-job", labels: { "tswarm.schedule": "0 3 * * *" } } };
  const { compose, run, running, specOf, untilBegun } = await startProject(t, { nightly });
  const isPaused = () => specOf("nightly").annotations!.labels["tswarm.schedule.paused"] === "true";
  await run("job run --detach shop_nightly");
  await untilBegun("job:slow");
  for (const start of ["start", "up --strict"]) {
    await compose("stop");
    t.deepEqual([isPaused(), running()], [true, []]);
    await run("why shop");
    await compose(start);
    t.deepEqual([isPaused(), running()], [false, []]);
  }
  t.regex((await compose("restart nightly", 1)).stderr, /tsctl job run shop_nightly/);
  await run("job pause shop_nightly");
  for (const words of ["stop", "start", "up"]) await compose(words);
  t.true(isPaused());
});

test("a sidecar stops before its owner, and starts after it", async (t) => {
  const services = { app: service("app:1", { network_mode: "service:vpn" }), vpn: service("vpn:1") };
  const { changed, running } = await startProject(t, services);
  t.deepEqual(await changed("stop vpn"), ["app", "vpn"]);
  t.deepEqual(await changed("start vpn"), ["vpn", "app"]);
  t.deepEqual(await changed("restart"), ["vpn", "app"]);
  await changed("stop");
  t.deepEqual(await changed("up"), ["vpn", "app"]);
  t.deepEqual(running(), ["app", "vpn"]);
});

test("a service that was scaled to 0 is reported, and starts only when it is named", async (t) => {
  const { compose, run, running } = await startProject(t, { web: service("web:1") });
  // The stop is forgotten once somebody has scaled the service.
  await compose("stop");
  await run("service scale --verify 0s shop_web=2");
  for (const verb of ["up", "start", "restart"]) {
    await run("service scale --verify 0s shop_web=0");
    await compose("stop");
    t.regex(
      oneLine((await compose(verb)).stderr),
      /service web was (not started, because it was )?scaled to 0.*to start it, run "tsctl (up|start) web"/,
    );
    t.deepEqual(running(), []);
    await compose(`${verb} web`);
    t.deepEqual(running(), ["web"]);
  }
});

test("a stop is no release: rollbacks, new images and an undone up leave it as it is", async (t) => {
  const version = (tag: string) => ({
    web: service(`web:${tag}`),
    agent: service(`agent:${tag}`, {}, { mode: "global" }),
  });
  const { compose, write, run, running, images, cluster } = await startProject(t, version("1"));
  write(version("2"));
  await compose("up");
  await compose("stop");
  await run("--timeout 60s stack rollback --yes --verify 0s shop");
  t.deepEqual([images(), running()], [["agent:1", "web:1"], []]);
  write(version("3"));
  await run(
    `--timeout 60s stack deploy --images-only --resolve-image never --verify 0s -c ${cluster.dir}/compose.yaml shop`,
  );
  t.deepEqual([images(), running()], [["agent:3", "web:3"], []]);
  write({
    ...version("4"),
    bad: service("web:bad", { depends_on: ["web", "agent"] }, { restart_policy: { condition: "none" } }),
  });
  await compose("up --rollback-on-failure", 1);
  t.deepEqual([images(), running()], [["agent:3", "web:3"], []]);
  await compose("start");
  t.deepEqual(running(), ["agent", "web"]);
});

test("names, profiles and restart: true choose the services", async (t) => {
  const { compose, changed, run } = await startProject(t, {
    "db.main": service("db:1"),
    web: service("web:1", { depends_on: { "db.main": { condition: "service_started", restart: true } } }),
    worker: service("worker:1", { depends_on: ["db.main"] }),
    tool: service("tool:1", { profiles: ["debug"] }),
  });
  t.regex(
    oneLine((await compose("start tool", 1)).stderr),
    /service tool is not deployed; to deploy it, run "tsctl up tool"/,
  );
  await compose("up tool");
  t.deepEqual(await changed("restart db.main"), ["db-main", "web"]);
  t.deepEqual(await changed("restart --no-deps db.main"), ["db-main"]);
  t.deepEqual(await changed("stop db.main"), ["db-main"]);
  t.is((await compose("ps --services")).stdout, "tool\nweb\nworker\n");
  t.is((await compose("ps --services --orphans=false")).stdout, "web\nworker\n");
  t.is((await compose("ps --services --filter status=exited")).stdout, "db.main\n");
  t.regex((await compose("stop")).stderr, /not stopped.*: tool\n/);
  t.deepEqual(await changed("--profile debug stop"), ["tool"]);
  t.regex(
    oneLine((await compose("start")).stderr),
    /they are not in the Compose files: tool; to start such a service, run "tsctl start SERVICE"/,
  );
  await compose("stop");
  t.regex(oneLine((await compose("stop wbe", 2)).stderr), /has no service wbe; its services are db.main, web/);
  t.regex((await run("-p shop start --verify 0s worker")).stderr, /not handled in the order of depends_on/);
  t.regex(
    (await compose("ps")).stdout,
    /^NAME +IMAGE +SERVICE +NODE +STATUS +PORTS +HEALTH\nshop_worker.1 +worker:1 +worker +host1 +Running[^\n]*\n$/,
  );
});

test("nothing stops if its grace period is too short", async (t) => {
  const { compose, running } = await startProject(t, { db: service("db:1") });
  t.regex((await compose("stop --timeout 60", 1)).stderr, /60 s is longer than the stop_grace_period of db \(/);
  t.deepEqual(running(), ["db"]);
  t.regex(
    (await compose("stop -t 1 --drop-image-volumes")).stderr,
    /1 s has no effect, so stopping may take longer.* of db \(/s,
  );
});

test("nothing ends a task with files in a VOLUME while its replica could not keep them", async (t) => {
  const { compose, write, taskOf, cluster, agent } = await startProject(t, { db: service("db:1") });
  const { store } = cluster.manager;
  const plain = store.view((read) => read.get("node", agent.nodeId)!.description);
  /** Makes the task one that has started before the rule, and has written a file. */
  const fill = () =>
    store.update((tx) => {
      const task = tx.get("task", taskOf("db").id)!;
      tx.update("task", { ...task, annotations: { ...task.annotations!, labels: {} } });
      const node = tx.get("node", agent.nodeId)!;
      const labels = {
        ...node.description!.engine?.labels,
        [ANONYMOUS_DATA_LABEL]: JSON.stringify({ [task.id]: ["/data"] }),
      };
      tx.update("node", {
        ...node,
        description: { ...node.description!, engine: EngineDescription.fromPartial({ labels }) },
      });
    });
  const refusal = async (words: string) => oneLine((await compose(words, 1)).stderr);
  const setLevel = (level: number) => store.update((tx) => writeLevelRecord(tx, { ...readLevelRecord(tx), level }));
  await fill();
  const { id } = taskOf("db");
  await setLevel(DATA_DEFAULTS_LEVEL - 1);
  t.regex(await refusal("restart"), /db would lose its files in \/data.*upgrade is final.*--drop-image-volumes/s);
  await setLevel(OWN_LEVEL);

  const description = { hostname: "old", engine: { engineVersion: "28.0.0" } };
  await store.update((tx) => tx.create("node", Node.fromPartial({ id: "docker", description, spec: {}, status: {} })));
  write({ db: service("db:2") });
  for (const words of ["up", "up --images-only", "stop", "restart", "kill -s SIGKILL"])
    t.regex(await refusal(words), /db would lose its files in \/data.*runs Docker/s, words);
  t.is(taskOf("db").id, id);
  await compose("stop --drop-image-volumes");

  // An engine that lists no plugins would get no task.
  await store.update((tx) => tx.update("node", { ...tx.get("node", agent.nodeId)!, description: plain }));
  await compose("start --wait");
  await fill();
  await store.update((tx) => tx.remove("node", "docker"));
  await compose("stop");
});

test("a stack of stack deploy with the project's name is listed, but not changed", async (t) => {
  const { compose, run, deploy } = await startProject(t, { db: service("db:1") });
  await compose("down");
  await run(deploy({ db: service("db:1") }, "--timeout 60s"));
  for (const verb of ["stop", "start", "restart"]) t.regex((await compose(verb, 1)).stderr, /not made by "tsctl up"/);
  t.is((await compose("ps --services")).stdout, "db\n");
});
