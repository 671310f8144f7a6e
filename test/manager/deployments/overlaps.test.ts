/** Tests deployments that overlap with each other, and with commands for single services. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { PRE_START_LABEL } from "../../../src/model/hooks/pre-start.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { AFTER_MIGRATION, app, chain, migrating, startShop } from "./shop.js";

for (const [title, line, status, expected] of [
  ["a fix", chain("2", "3"), 0, ["api:3", "db:2"]],
  ["a fix that fails, and undoes both,", chain("2", "bad"), 1, ["api:1", "db:1"]],
  ["a rollback", "stack rollback --yes --verify 0s shop", 0, ["api:1", "db:1"]],
] as const) {
  test(`${title} supersedes a deployment that waits for its tasks`, async (t) => {
    const { run, deploy, begin, untilBegun, images } = await startShop(t);
    await run(deploy(chain("1", "1")));
    const stuck = begin(deploy(chain("2", "slow"), "--rollback-on-failure"));
    await untilBegun("api:slow");
    await run(typeof line === "string" ? line : deploy(line, "--rollback-on-failure"), status);
    t.deepEqual(images(), [...expected]);
    const first = await stuck.outcome;
    t.is(first.status, 1);
    t.regex(first.stderr, /a newer deployment by \w+ on host1 has superseded this one/);
  });
}

test("the newest deployment waits for a running migration, also without its client, and scaling does not", async (t) => {
  const shop = await startShop(t);
  const { run, deploy, begin } = shop;
  await run(deploy(migrating("1", "1")));
  const first = begin(deploy(migrating("slow", "2")));
  await shop.untilBegun("migrate:slow");
  const [second, third] = ["3", "4"].map((version) => async () => {
    const client = begin(deploy(migrating(version, version)));
    await client.untilError("waiting for the migration of shop_migrate in an earlier deployment by ");
    return client;
  });
  const overtaken = await second!();
  (await third!()).signal("SIGKILL");
  t.like(await overtaken.outcome, { status: 1, stdout: "" });
  await run("service scale --detach shop_web=2");
  await shop.settle("migrate:slow", TaskState.COMPLETE);
  await shop.untilState("SUCCEEDED");
  t.like(await first.outcome, { status: 1, stdout: "service shop_migrate updated\n" });
  t.deepEqual(shop.migrations(), ["migrate:1", "migrate:slow", "migrate:4"]);
  t.deepEqual([shop.images(), shop.living().length], [["migrate:4", "web:4"], 2]);
});

test("the removal of a migration that hangs lets the next deployment plan again", async (t) => {
  const { run, deploy, begin, untilBegun, images } = await startShop(t);
  begin(deploy(migrating("slow", "1")));
  await untilBegun("migrate:slow");
  const fix = begin(deploy(migrating("2", "2")));
  await fix.untilError('end it with "tsctl service rm shop_migrate"');
  await run("service rm shop_migrate");
  await fix.untilError("the stack shop has changed meanwhile: planning again");
  t.like(await fix.outcome, { status: 0 });
  t.deepEqual(images(), ["migrate:2", "web:2"]);
});

for (const end of ["completes", "is removed"]) {
  test(`a deployment waits until a pre-start step ${end}`, async (t) => {
    const { run, deploy, begin, untilBegun, settle, migrations } = await startShop(t);
    const file = (version: string) => deploy({ web: app(`web:${version}`, { pre_start: [{ command: "migrate" }] }) });
    await run(file("1"));
    begin(file("slow"));
    await untilBegun("web:slow");
    const fix = begin(file("3"));
    await fix.untilError("waiting for the migration of shop_web");
    await fix.untilError('end it with "tsctl service rm shop_web-pre-start"');
    await (end === "completes" ? settle("web:slow", TaskState.COMPLETE) : run("service rm shop_web-pre-start"));
    t.like(await fix.outcome, { status: 0 });
    t.deepEqual(migrations(), ["web:1", "web:slow", "web:3"]);
  });
}

test("a deployment waits for a handover", async (t) => {
  const { run, deploy, begin, living, agent, images } = await startShop(t);
  const file = (name: string, image: string) => deploy({ [name]: app(image, { ports: ["8080:80"] }) }, "--prune");
  await run(file("old", "web:1"));
  const { id } = living()[0]!;
  // The agent takes the task for ended, and so does not report its stop.
  agent.reported.set(id, TaskState.SHUTDOWN);
  const first = begin(file("new", "web:slow"));
  await first.untilError("waiting for the tasks of shop_old to end");
  const second = begin(file("new", "web:3"));
  await second.untilError("waiting for the handover of shop_old");
  await agent.report(id, TaskState.SHUTDOWN);
  t.like(await first.outcome, { status: 1, stdout: "service shop_old stopped\nservice shop_new created\n" });
  t.like(await second.outcome, { status: 0, stdout: "service shop_new updated\nservice shop_old removed\n" });
  t.deepEqual(images(), ["web:3"]);
});

test("a deployment whose service another client replaces stops, and undoes nothing", async (t) => {
  const { run, deploy, begin, untilBegun, images } = await startShop(t);
  await run(deploy(chain("1", "1")));
  const client = begin(deploy(chain("2", "slow"), "--rollback-on-failure"));
  await untilBegun("api:slow");
  await run("service update --detach --env-add LEVEL=2 shop_db");
  t.regex((await client.outcome).stderr, /service shop_db was changed concurrently \(env LEVEL\)/);
  t.deepEqual(images(), ["api:slow", "db:2"]);
});

test("a deployment fails when another client drops the step that it waits for", async (t) => {
  const { run, deploy, begin, untilBegun } = await startShop(t);
  const client = begin(deploy({ web: app("web:slow", { pre_start: [{ command: "migrate" }] }) }));
  await untilBegun("web:slow");
  await run(`service update --detach --label-rm ${PRE_START_LABEL} shop_web`);
  t.regex((await client.outcome).stderr, /service shop_web was changed concurrently/);
});

test("a deployment fails when a drain stops the migration that it waits for", async (t) => {
  const { run, deploy, begin, untilBegun } = await startShop(t);
  const client = begin(deploy(migrating("slow", "1")));
  await untilBegun("migrate:slow");
  await run("node update --availability drain host1");
  t.regex(
    oneLine((await client.outcome).stderr),
    /service shop_migrate was stopped because its node is no longer available; its restart condition is none, so the service is not restarted; .*to start shop_migrate, deploy again/,
  );
});

test("a service that another client has updated meanwhile is not pruned", async (t) => {
  const { run, deploy, begin, untilBegun, settle, images } = await startShop(t);
  await run(deploy(chain("1", "1")));
  const client = begin(deploy({ db: app("db:slow") }, "--prune"));
  await untilBegun("db:slow");
  await run("service update --detach --env-add LEVEL=2 shop_api");
  await settle("db:slow", TaskState.RUNNING);
  t.regex((await client.outcome).stderr, /service shop_api was changed concurrently/);
  t.deepEqual(images(), ["api:1", "db:slow"]);
});

const ROUTE = { "tswarm.http.host": "shop.test", "tswarm.http.port": "80" };
for (const waits of ["to update its service", "to remove its service", "for its turn"]) {
  test(`a password that is added while a deployment waits ${waits} stays`, async (t) => {
    const { cluster, run, deploy, begin, untilBegun, settle } = await startShop(t);
    const file = (migration: string, name: string) =>
      deploy(
        { migrate: { image: `migrate:${migration}` }, [name]: app(`web:${migration}.0`, AFTER_MIGRATION, ROUTE) },
        "--prune",
      );
    await run(file("1", "web"));
    let client = begin(file("slow", waits === "to remove its service" ? "site" : "web"));
    await untilBegun("migrate:slow");
    if (waits === "for its turn") {
      client = begin(file("3", "web"));
      await client.untilError("waiting for the migration");
    }
    writeFileSync(
      join(cluster.dir, "users"),
      "alice:$5$Jhy5A2rV3/JnhLmF$8ynYRtnt5KPpETmPVCIpIf5oL2AoNgpBCVJ7bxkgHw/\n",
    );
    await run(`secret create users ${cluster.dir}/users`);
    await run("service update --detach --label-add tswarm.http.basic-auth=secret:users shop_web");
    await settle("migrate:slow", TaskState.COMPLETE);
    const { status, stderr } = await client.outcome;
    t.is(status, 1);
    t.regex(
      stderr,
      /service shop_web was not .*would have dropped an access restriction .*after this deployment was planned/s,
    );
    t.regex(stderr, /would have dropped an access restriction \(label tswarm\.http\.basic-auth\)/);
    t.regex((await run("service inspect shop_web")).stdout, /secret:users/);
  });
}
