/** What switches the undo off, and what a rollback does after the undo. */
import { configured, type File, ONE_REPLICA, routed } from "./files.js";
import { answering } from "./programs.js";
import { type Shop, scenario } from "./shop.js";

scenario("x-tswarm-rollback: false switches only the undo off", async (t, shop) => {
  const file = { ...ONE_REPLICA, "x-tswarm-rollback": false };
  await shop.given(file);
  shop.build("v2", answering(500));
  const up = await shop.up(file);
  t.like(up, { status: 1, failedVisits: 0, runs: { web: "v1, v2" } });
  t.regex(up.output, /web was partly updated, and runs a mix of releases 1 and 2\./);
  t.like(await shop.tsctl("stack", "rollback", "-y", "shop"), { status: 0, failedVisits: 0, runs: { web: "v1" } });
});

scenario("x-tswarm-defaults has no effect, and up says so without failing --strict", async (t, shop) => {
  const file = { ...ONE_REPLICA, "x-tswarm-defaults": "0.6" };
  await shop.given(file);
  const unchanged = await shop.up(file, "--strict");
  t.is(unchanged.status, 0);
  t.regex(unchanged.output, /x-tswarm-defaults has no effect any more/);
  shop.build("v2", answering(404));
  t.like(await shop.up(file), { status: 1, failedVisits: 0, runs: { web: "v1" } });
});

scenario("stack deploy keeps Swarm's order, and does not watch for 15 s", async (t, shop) => {
  const fileOf = (version: string): File => ({ services: { web: routed(configured(version)) } });
  await shop.given(fileOf("v1"), "deploy");
  const deploy = await shop.deploy(fileOf("v2"));
  t.is(deploy.status, 0);
  t.true(shop.lives("web v1")[0]!.endedMs! <= shop.lives("web v2")[0]!.startedMs);
  t.true(deploy.seconds < 15, `${deploy.seconds} s`);
});

/** Deploys two good releases, and a third one that is undone. */
async function givenUndone(shop: Shop): Promise<void> {
  await shop.given(ONE_REPLICA);
  shop.build("v2");
  await shop.given(ONE_REPLICA);
  shop.build("v3", answering(500));
  const { status, runs } = await shop.up(ONE_REPLICA);
  if (status !== 1 || runs.web !== "v2") throw new Error("the third release was not undone");
}

scenario("the rollback after a default undo changes nothing, and says so", async (t, shop) => {
  await givenUndone(shop);
  const rollback = await shop.tsctl("stack", "rollback", "-y", "shop");
  t.like(rollback, { status: 0, started: "", stopped: "", runs: { web: "v2" } });
  t.regex(rollback.output, /nothing to change.*rolled back/);
});

scenario("a rollback with --to works after a default undo", async (t, shop) => {
  await givenUndone(shop);
  t.like(await shop.tsctl("stack", "rollback", "-y", "--to", "1", "shop"), { status: 0, runs: { web: "v1" } });
});

scenario("a good release after a default undo can be rolled back", async (t, shop) => {
  await givenUndone(shop);
  shop.build("v4");
  t.like(await shop.up(ONE_REPLICA), { status: 0, failedVisits: 0, runs: { web: "v4" } });
  t.like(await shop.tsctl("stack", "rollback", "-y", "shop"), { status: 0, failedVisits: 0, runs: { web: "v2" } });
});

scenario("the same broken release fails again after its undo", async (t, shop) => {
  await givenUndone(shop);
  t.like(await shop.up(ONE_REPLICA), { status: 1, failedVisits: 0, runs: { web: "v2" } });
  t.like(await shop.tsctl("stack", "rollback", "-y", "shop"), { status: 0, started: "", runs: { web: "v2" } });
});
