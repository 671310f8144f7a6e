/** What Compose's `restart: "no"` prevents under `tsctl up`, and what it does not. */
import { pulled } from "./files.js";
import { crashing, GOOD, MINUTE } from "./programs.js";
import { scenario } from "./shop.js";

const file = (more: object = { restart: "no" }) => ({ services: { worker: { ...pulled("v1"), ...more } } });

for (const [command, ...words] of [["up"], ["start", "-p", "shop"], ["restart", "-p", "shop"]]) {
  scenario(`a task that has crashed stays down until ${command}`, async (t, shop) => {
    shop.define("v1", crashing(2 * MINUTE));
    await shop.given(file());
    await shop.site.sleep(5 * MINUTE);
    t.is(shop.lives("worker v1").length, 1);
    t.regex((await shop.tsctl("why", "shop")).output.replaceAll(/\s+/g, " "), /not restarted: .* restart: "no"/);
    shop.define("v1", GOOD);
    const outcome = await (command === "up" ? shop.up(file()) : shop.tsctl(command!, ...words));
    t.like(outcome, { status: 0, started: "worker v1" }, outcome.output);
  });
}

scenario("a drain replaces the task", async (t, shop) => {
  shop.define("v1", GOOD);
  await shop.given(file());
  const [task] = shop.site.state.all("task");
  await shop.tsctl("node", "update", "--availability", "drain", task!.nodeId);
  await shop.site.sleep(MINUTE);
  t.deepEqual(
    shop.lives("worker v1").map(({ endedMs }) => endedMs === undefined),
    [false, true],
  );
});

scenario("adding and removing the key replaces no task, and applies to the one that runs", async (t, shop) => {
  shop.define("v1", crashing(5 * MINUTE));
  await shop.given(file({}));
  t.like(await shop.up(file()), { status: 0, started: "" });
  await shop.site.sleep(10 * MINUTE);
  t.is(shop.lives("worker v1").length, 1);
  t.like(await shop.up(file()), { status: 0, started: "worker v1" });
  t.like(await shop.up(file({})), { status: 0, started: "" });
  await shop.site.sleep(6 * MINUTE);
  t.is(shop.lives("worker v1").length, 3);
});
