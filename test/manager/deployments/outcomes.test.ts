/** Tests that a deployment reaches its end: without its client, under another leader, and beside Docker's managers. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { NodeDescription, TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { releasesOf } from "../../../src/manager/features/monitoring/history/release-records.js";
import { STACK_DEPLOYMENTS } from "../../../src/manager/features/stacks/deployments/feature.js";
import { PLAN_PARTS } from "../../../src/manager/features/stacks/deployments/records.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { BROKEN_AT_START, withResult } from "../../check-results.js";
import { start } from "../../cli/run.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { ManagerGroup, WITHOUT_HEARTBEATS } from "../manager-group.js";
import { AFTER_MIGRATION, app, migrating, startShop, startShopFor } from "./shop.js";

for (const [fate, state, images, releases] of [
  [TaskState.RUNNING, "SUCCEEDED", ["api:slow", "db:2", "web:2"], "deployed\ndeployed\n"],
  [TaskState.FAILED, "ROLLED_BACK", ["api:1", "db:1", "old:1"], "deployed\nfailed\n"],
] as const) {
  test(`a deployment whose terminal is closed ends as ${state}`, async (t) => {
    const shop = await startShop(t);
    await shop.run(shop.deploy({ db: app("db:1"), api: app("api:1"), old: app("old:1") }));
    const next = {
      db: app("db:2"),
      api: app("api:slow", { depends_on: ["db"] }),
      web: app("web:2", { depends_on: ["api"] }),
    };
    const client = shop.begin(shop.deploy(next, "--prune --rollback-on-failure"));
    await client.untilError("web: waits for api to start");
    client.signal("SIGHUP");
    await client.outcome;
    await shop.settle("api:slow", fate);
    await shop.untilState(state);
    t.deepEqual(shop.images(), [...images]);
    t.is((await shop.run("stack history --format {{.State}} shop")).stdout, releases);
  });
}

for (const driver of ["the leader", "tsctl"]) {
  test(`an undo by ${driver} runs no earlier migration`, async (t) => {
    const { run, deploy, images, migrations, states } = await startShopFor(t, driver);
    await run(deploy(migrating("1", "1")));
    const { stderr } = await run(deploy(migrating("2", "bad"), "--rollback-on-failure"), 1);
    t.regex(
      stderr,
      /was partly rolled back\n.*- shop_web was rolled back, and runs release 1\.\n {2}- shop_migrate runs the new release 2\.\n {2}The service shop_migrate is not rolled back, .* migrations are not undone\.\n/s,
    );
    t.deepEqual(images(), ["migrate:2", "web:1"]);
    await run(deploy(migrating("2", "2")));
    t.deepEqual(migrations(), ["migrate:1", "migrate:2"]);
    t.deepEqual(states(), driver === "tsctl" ? [] : ["SUCCEEDED", "ROLLED_BACK", "SUCCEEDED"]);
  });

  test(`${driver} undoes no version that may be migrating its data`, async (t) => {
    const shop = await startShopFor(t, driver);
    await shop.run(shop.deploy({ web: app("web:1") }));
    const next = { web: app("web:slow", {}, { "tswarm.update.progress-deadline": "1ms" }) };
    const failed = shop.run(shop.deploy(next, "--rollback-on-failure"), 1);
    await shop.untilBegun("web:slow");
    await shop.cluster.manager.store.update((tx) => {
      const task = tx.all("task").find(({ status }) => status?.state === TaskState.STARTING)!;
      const labels = { ...task.annotations!.labels, ...withResult({ ...BROKEN_AT_START, status: 503 }).labels };
      tx.update("task", { ...task, annotations: { ...task.annotations!, labels } });
    });
    await shop.settle("web:slow", TaskState.RUNNING);
    const ticks = setInterval(() => shop.cluster.clock.advance(1), 20);
    t.teardown(() => clearInterval(ticks));
    t.regex(
      (await failed).stderr,
      /answers 503.*Nothing was rolled back, because .* shop_web may be migrating its data.*shop_web is left at the failed release 2\./s,
    );
    t.deepEqual(shop.images(), ["web:slow"]);
  });

  test(`the JSON has the changes of an undo by ${driver}`, async (t) => {
    const { run, deploy } = await startShopFor(t, driver);
    await run(deploy(migrating("1", "1")));
    const next = { ...migrating("2", "bad"), api: app("api:1", { networks: ["back"] }) };
    const { stdout } = await run(deploy(next, "--rollback-on-failure --format json", { networks: { back: {} } }), 1);
    const changes: Record<string, string>[] = JSON.parse(stdout);
    t.deepEqual(changes.map(({ name, action, undo }) => [name, action, undo]).sort(), [
      ["shop_api", "created", "removed"],
      ["shop_back", "created", "removed"],
      ["shop_migrate", "updated", undefined],
      ["shop_web", "updated", "updated"],
    ]);
  });

  test(`${driver} retries a failed migration when the same file is deployed again`, async (t) => {
    const { run, deploy, images, migrations, fates } = await startShopFor(t, driver);
    await run(deploy(migrating("1", "1")));
    await run(deploy(migrating("bad", "2"), "--rollback-on-failure"), 1);
    fates.set("migrate:bad", TaskState.COMPLETE);
    await run(deploy(migrating("bad", "2")));
    t.deepEqual(
      [images(), migrations()],
      [
        ["migrate:bad", "web:2"],
        ["migrate:1", "migrate:bad", "migrate:bad"],
      ],
    );
  });

  test(`Ctrl-C ends a deployment by ${driver}, and keeps its changes`, async (t) => {
    const { run, deploy, begin, images, states } = await startShopFor(t, driver);
    const client = begin(deploy(migrating("slow", "1"), "--rollback-on-failure"));
    await client.untilError("migrate: 1 of 1");
    client.signal("SIGINT");
    t.like(await client.outcome, { status: 130 });
    t.deepEqual([images(), states()], [["migrate:slow"], driver === "tsctl" ? [] : ["INTERRUPTED"]]);
    t.is((await run("stack history --format {{.State}} shop")).stdout, "interrupted\n");
  });
}

test("a migration with the failure action rollback never returns to its earlier version", async (t) => {
  const { run, deploy, migrations } = await startShop(t);
  const settings = { update_config: { failure_action: "rollback" } };
  const file = (version: string) =>
    deploy({ migrate: { image: `migrate:${version}`, deploy: settings }, web: app("web:1", AFTER_MIGRATION) });
  await run(file("1"));
  await run(file("2"));
  await run(file("2"));
  await run(file("bad"), 1);
  await run(file("4"));
  t.deepEqual(migrations(), ["migrate:1", "migrate:2", "migrate:bad", "migrate:4"]);
});

test("each deployment waits for a migration that hangs, although no other service changes", async (t) => {
  const { run, deploy, begin } = await startShop(t);
  const file = (version: string) => ({ migrate: { image: `migrate:${version}` }, web: app("web:1", AFTER_MIGRATION) });
  await run(deploy(file("1")));
  const attempt = async () => {
    const client = begin(deploy(file("slow")));
    await client.untilError("migrate: 1 of 1 tasks running");
    client.signal("SIGINT");
    t.like(await client.outcome, { status: 130 });
  };
  await attempt();
  await run("stack rollback --yes shop");
  await attempt();
  t.is((await run("stack history --format {{.State}} shop")).stdout, "deployed\ninterrupted\n");
});

test("a deployment repeats a migration that a drain has stopped", async (t) => {
  const { cluster, run, deploy, untilBegun, living, fates, migrations } = await startShop(t);
  const file = {
    migrate: { image: "migrate:slow" },
    web: app("web:1", { ...AFTER_MIGRATION, deploy: { replicas: 0 } }),
  };
  await run(deploy(file, "--detach --no-wait-order"));
  await untilBegun("migrate:slow");
  await run("node update --availability drain host1");
  await cluster.until("the migration has stopped", () => living().length === 0);
  await run("node update --availability active host1");
  fates.set("migrate:slow", TaskState.COMPLETE);
  await run(deploy(file));
  t.deepEqual(migrations(), ["migrate:slow", "migrate:slow"]);
});

test("a deployment ends after a day without a client or any progress", async (t) => {
  const { cluster, deploy, begin, states, images } = await startShop(t);
  const client = begin(
    deploy({ db: app("db:slow"), web: app("web:1", { depends_on: ["db"] }) }, "--rollback-on-failure"),
  );
  await client.untilError("db: 0 of 1");
  client.signal("SIGKILL");
  await client.outcome;
  // The node goes down in the first day, which counts as progress.
  await until(
    "the deployment is over",
    () => {
      cluster.clock.advance(25 * 3_600_000);
      return states()[0] !== "RUNNING";
    },
    { intervalMs: 1000 },
  );
  t.deepEqual([states(), images()], [["INTERRUPTED"], ["db:slow"]]);
});

test("a deployment in a restored backup does not go on", async (t) => {
  const { cluster, deploy, begin, untilBegun, states } = await startShop(t);
  const client = begin(deploy({ web: app("web:slow") }));
  await untilBegun("web:slow");
  await client.untilError("web: 0 of 1");
  await cluster.manager.store.update((tx) =>
    STACK_DEPLOYMENTS.afterRestore!(tx, { id: "a", timeMs: 0, isRehearsal: false }),
  );
  t.like(await client.outcome, { status: 1 });
  t.deepEqual(states(), ["INTERRUPTED"]);
});

test.serial("the next leader writes the rest of a plan that is larger than an entry of the log", async (t) => {
  t.timeout(300_000);
  const group = await ManagerGroup.start(t, 3, WITHOUT_HEARTBEATS);
  const { store } = (await group.leader()).manager;
  const [next, door] = await group.followers();
  const description = NodeDescription.fromPartial({ engine: { labels: AGENT_LABELS } });
  await store.update((tx) => {
    for (const node of tx.all("node")) tx.update("node", { ...node, description });
  });
  const names = Array.from({ length: 100 }, (_, at) => `web${at}`);
  const folder = temporaryDirectory(t);
  writeFileSync(join(folder, "variables"), `FILLER=${"x".repeat(20_000)}`);
  const service = { image: "web:1", env_file: "variables", deploy: { replicas: 0 } };
  const file = join(folder, "compose.yaml");
  writeFileSync(file, JSON.stringify({ services: Object.fromEntries(names.map((name) => [name, service])) }));
  const begun = new Promise((resolve) => store.watch([{ kind: "service" }], resolve));
  const client = start(["-s", door!.socket, ...`stack deploy --resolve-image never -c ${file} shop`.split(" ")]);
  t.teardown(() => client.signal("SIGKILL"));
  await Promise.race([begun, client.outcome]);
  t.true(store.view((read) => PLAN_PARTS.all(read)).length > 6);
  await group.transferLeadership(next!);
  const { status, stdout, stderr } = await client.outcome;
  t.is(status, 0, stderr);
  t.deepEqual(stdout.match(/^service .*/gm)!.sort(), names.map((name) => `service shop_${name} created`).sort());
  const after = next!.manager.store;
  await group.until("the plan is removed", () => after.view((read) => PLAN_PARTS.all(read)).length === 0);
  t.deepEqual(
    after.view((read) => releasesOf(read, "shop")).map(({ services }) => services.length),
    [100],
  );
});

test("a plan that cannot be removed is logged, and is removed after the next deployment", async (t) => {
  const { cluster, run, deploy } = await startShop(t);
  const { store } = cluster.manager;
  const parts = () => store.view((read) => read.find("resource", "kind", PLAN_PARTS.kind));
  const batch = store.batch.bind(store);
  store.batch = (items, ...rest) =>
    parts().some(({ id }) => items.some((item) => item === id))
      ? Promise.reject(new Error("busy"))
      : batch(items, ...rest);
  await run(deploy({ web: app("web:1") }));
  await cluster.until("it is logged", () => cluster.logged.some((line) => line.endsWith("ended deployments: busy")));
  store.batch = batch;
  await run(deploy({ web: app("web:2") }));
  await cluster.until("the plans are gone", () => parts().length === 0);
});
