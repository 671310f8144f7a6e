/** Tests what SIGTERM, which a cancelled pipeline sends, does to a deployment. */

import test from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { deploymentsOf } from "../../../src/manager/features/stacks/deployments/records.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { AFTER_MIGRATION, app, startShop, startShopFor } from "./shop.js";

type Shop = Awaited<ReturnType<typeof startShop>>;

const UNDO = "--rollback-on-failure";
const PORT = { ports: ["8080:80"] };
const FIRST = { api: app("api:1"), web: app("web:1"), old: app("old:1") };
const SLOW = { api: app("api:slow"), web: app("web:2", { depends_on: ["api"] }) };

const untilCancelled = ({ cluster }: Shop) =>
  cluster.until("the cancellation is recorded", () => !!cluster.manager.store.view(deploymentsOf).at(-1)?.isCancelled);

for (const driver of ["the leader", "tsctl"]) {
  for (const [flag, end, images, account] of [
    ["", /changes made so far are kept/, ["api:slow", "old:1", "web:1"], /last deployment was cancelled\./],
    [UNDO, /the stack was rolled back\n$/, ["api:1", "old:1", "web:1"], /cancelled, and was\s+rolled back/],
  ] as const) {
    test(`SIGTERM cancels a deployment by ${driver} ${flag}`, async (t) => {
      const shop = await startShopFor(t, driver);
      await shop.run(shop.deploy(FIRST));
      const client = shop.begin(shop.deploy(SLOW, `--prune ${flag}`));
      await client.untilError("web: waits for api to start");
      client.signal("SIGTERM");
      const { status, stderr } = await client.outcome;
      t.is(status, 143, stderr);
      t.regex(oneLine(stderr), /the deployment was cancelled; /);
      t.regex(oneLine(stderr), end);
      t.deepEqual(shop.images(), [...images]);
      t.is((await shop.run("stack history --format {{.State}} shop")).stdout, "deployed\ninterrupted\n");
      if (driver !== "tsctl") t.regex((await shop.outcome("why shop")).stdout, account);
    });
  }

  test(`a handover by ${driver} ends before the cancellation, and nothing else is written`, async (t) => {
    const shop = await startShopFor(t, driver);
    await shop.run(shop.deploy({ old: app("old:1", PORT) }));
    const { id } = shop.living()[0]!;
    // The agent takes the task for ended, and so does not report its stop.
    shop.agent.reported.set(id, TaskState.SHUTDOWN);
    const client = shop.begin(shop.deploy({ new: app("new:1", PORT), other: app("other:1") }, "--prune"));
    await client.untilError("waiting for the tasks of shop_old to end");
    client.signal("SIGTERM");
    await (driver === "tsctl" ? client.untilError("cancelling") : untilCancelled(shop));
    await shop.agent.report(id, TaskState.SHUTDOWN);
    t.like(await client.outcome, { status: 143, stdout: "service shop_old stopped\nservice shop_new created\n" });
  });
}

test("a cancelled deployment writes a successor that waits for another", async (t) => {
  const shop = await startShop(t);
  await shop.run(shop.deploy({ old: app("old:1", { ports: ["8080:80", "8081:81"] }) }));
  const next = { api: app("api:slow", PORT), web: app("web:1", { ports: ["8081:81"], depends_on: ["api"] }) };
  const client = shop.begin(shop.deploy(next, "--prune"));
  await shop.untilBegun("api:slow");
  client.signal("SIGTERM");
  await untilCancelled(shop);
  await shop.settle("api:slow", TaskState.RUNNING);
  t.like(await client.outcome, { status: 143 });
  t.deepEqual(shop.images(), ["api:slow", "old:1", "web:1"]);
});

test("the leader undoes a cancelled deployment after its migration, although tsctl is killed", async (t) => {
  const shop = await startShop(t);
  await shop.run(shop.deploy({ web: app("web:1") }));
  const client = shop.begin(
    shop.deploy({ migrate: { image: "migrate:slow" }, web: app("web:2", AFTER_MIGRATION) }, UNDO),
  );
  await client.untilError("migrate: 1 of 1");
  client.signal("SIGTERM");
  await untilCancelled(shop);
  client.signal("SIGKILL");
  await client.outcome;
  t.deepEqual([shop.states().at(-1), shop.images()], ["RUNNING", ["migrate:slow", "web:1"]]);
  await shop.settle("migrate:slow", TaskState.COMPLETE);
  await shop.untilState("ROLLED_BACK");
  t.deepEqual(shop.images(), ["web:1"]);
});

test("SIGTERM drops a deployment that waits, and cancels a rollback", async (t) => {
  const shop = await startShop(t);
  shop.fates.set("api:slow", TaskState.RUNNING);
  await shop.run(shop.deploy(SLOW));
  await shop.run(shop.deploy({ api: app("api:1"), web: app("web:1") }));
  shop.fates.delete("api:slow");
  const back = shop.begin("stack rollback --yes shop");
  await back.untilError("web: waits for shop_api to start");
  back.signal("SIGTERM");
  t.like(await back.outcome, { status: 143 });
  t.deepEqual(shop.images(), ["api:slow", "web:1"]);

  await shop
    .begin(shop.deploy({ migrate: { image: "migrate:slow" }, job: app("job:1", AFTER_MIGRATION) }))
    .untilError("migrate: 1 of 1");
  const waiting = shop.begin(shop.deploy({ web: app("web:3") }));
  await waiting.untilError("waiting for the migration");
  waiting.signal("SIGTERM");
  t.regex(oneLine((await waiting.outcome).stderr), /nothing was changed: the deployment was cancelled\n$/);
  t.deepEqual(shop.states().slice(-2), ["RUNNING", "INTERRUPTED"]);
});
