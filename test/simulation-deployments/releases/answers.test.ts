/** Which answers fail a release, and what the route's earlier answers change about that. */
import { BUILT, behindNginx, configured, DEADLINE, DEADLINE_S, type File, ONE_REPLICA, routed } from "./files.js";
import { answering, crashing, limited, MINUTE, NEVER, SECOND, starting } from "./programs.js";
import { scenario } from "./shop.js";

const stackOf = (version: string): File => ({ services: { web: routed(configured(version)) } });

scenario("401 after 200 passes", async (t, shop) => {
  await shop.given(ONE_REPLICA);
  shop.build("v2", answering(401));
  t.like(await shop.up(ONE_REPLICA), { status: 0, runs: { web: "v2" } });
});

scenario("404 after 404 passes", async (t, shop) => {
  shop.build("v1", answering(404));
  await shop.given(ONE_REPLICA);
  shop.build("v2", answering(404));
  t.like(await shop.up(ONE_REPLICA), { status: 0, runs: { web: "v2" } });
});

scenario("404 after 200 fails stack deploy, and is undone", async (t, shop) => {
  await shop.given(stackOf("v1"), "deploy");
  shop.define("v2", answering(404));
  t.like(await shop.deploy(stackOf("v2")), { status: 1, answer: 200, runs: { web: "v1" } });
});

scenario("403 after 200 fails stack deploy, and a lock is not lifted", async (t, shop) => {
  await shop.given(stackOf("v1"), "deploy");
  shop.define("v2", answering(403));
  t.like(await shop.deploy(stackOf("v2")), { status: 1, runs: { web: "v2" } });
});

scenario("404 through an unchanged front fails stack deploy, and is undone", async (t, shop) => {
  await shop.given(behindNginx(configured("v1")), "deploy");
  shop.define("v2", answering(404));
  t.like(await shop.deploy(behindNginx(configured("v2"))), { status: 1, answer: 200, runs: { php: "v1" } });
});

scenario("a 404 that stack deploy has left fails the next stack deploy too", async (t, shop) => {
  const kept = (version: string): File => ({ ...stackOf(version), "x-tswarm-rollback": false });
  await shop.given(kept("v1"), "deploy");
  shop.define("v2", answering(404));
  t.like(await shop.deploy(kept("v2")), { status: 1, runs: { web: "v2" } });
  await shop.site.sleep(2 * MINUTE);
  t.like(await shop.deploy(kept("v2")), { status: 1 });
  t.like(await shop.tsctl("stack", "rollback", "-y", "shop"), { status: 0, answer: 200 });
});

for (const before of ["good", "undone"]) {
  scenario(
    `404 after 200 passes an update of a stack's service, also after a release that was ${before}`,
    async (t, shop) => {
      await shop.given(stackOf("v1"), "deploy");
      shop.define("v2", answering(before === "good" ? 200 : 404));
      await shop.deploy(stackOf("v2"));
      shop.define("v3", answering(404));
      const update = await shop.tsctl("service", "update", "--env-add", "VERSION=v3", "shop_web");
      t.like(update, { status: 0, runs: { web: "v3" } });
    },
  );
}

scenario("a 403 undoes no task that already serves", async (t, shop) => {
  const file = { services: { web: routed({ ...BUILT, container_name: "web" }) } };
  await shop.given(file);
  shop.build("v2", answering(403));
  t.like(await shop.up(file), { status: 1, runs: { web: "v2" }, stopped: "web v1" });
});

scenario("a 404 is undone also when no old task is left", async (t, shop) => {
  const file = { services: { web: routed({ ...BUILT, container_name: "web" }) } };
  await shop.given(file);
  shop.build("v2", answering(404));
  t.like(await shop.up(file), { status: 1, answer: 200, runs: { web: "v1" } });
});

for (const check of ["/health", "none"]) {
  scenario(`tswarm.http.check=${check} lets a release give up its front page`, async (t, shop) => {
    await shop.given(ONE_REPLICA);
    shop.build("v2", { answer: ({ path }) => (path === "/health" ? 200 : 404) });
    const web = routed(BUILT, { ...DEADLINE, "tswarm.http.check": check });
    t.like(await shop.up({ services: { web } }), { status: 0, runs: { web: "v2" } });
  });
}

scenario("a rate limiter does not hide the 500 of a new version", async (t, shop) => {
  await shop.given(ONE_REPLICA);
  shop.build("v2", limited(3, 500));
  t.like(await shop.up(ONE_REPLICA), { status: 1, failedVisits: 0, runs: { web: "v1" } });
});

scenario("a rate limiter does not hide that the old version works", async (t, shop) => {
  shop.build("v1", limited(1, 200));
  await shop.given(ONE_REPLICA);
  shop.build("v2", answering(404));
  t.like(await shop.up(ONE_REPLICA), { status: 1, failedVisits: 0, runs: { web: "v1" } });
});

scenario("a version that answers nothing but 429 passes with a warning", async (t, shop) => {
  await shop.given(ONE_REPLICA);
  shop.build("v2", limited(0, 200));
  const up = await shop.up(ONE_REPLICA);
  t.like(up, { status: 0, runs: { web: "v2" } });
  t.regex(up.output, /warning.*429/i);
});

for (const command of ["up", "deploy"] as const) {
  scenario(`${command}: a fix that is still broken is neither held back nor undone, but fails`, async (t, shop) => {
    const fileOf = command === "up" ? () => ONE_REPLICA : stackOf;
    await shop.given(fileOf("v1"), command);
    shop.define("v1", answering(500));
    await shop.site.sleep(MINUTE);
    shop.build("v2", answering(500));
    const flags = command === "up" ? [] : ["--rollback-on-failure"];
    const fix = await shop[command](fileOf("v2"), ...flags);
    t.like(fix, { status: 1, runs: { web: "v2" }, started: "web v2" });
    t.true(shop.lives("web v1")[0]!.endedMs! < shop.lives("web v2")[0]!.startedMs + 20 * SECOND, "it is not held back");
  });
}

scenario("a broken route does not fail the release of another service", async (t, shop) => {
  const fileOf = (version: string): File => ({ services: { ...ONE_REPLICA.services, worker: configured(version) } });
  await shop.given(fileOf("w1"));
  shop.define("v1", answering(500));
  // No check has seen the error yet, so the baseline must be a fresh one.
  t.like(await shop.up(fileOf("w2")), { status: 0, runs: { web: "v1", worker: "w2" } });
});

scenario("an error from a route that has never worked fails the release, which stays", async (t, shop) => {
  for (const version of ["v1", "v2"]) {
    shop.build(version, answering(500));
    const up = await shop.up(ONE_REPLICA);
    t.like(up, { status: 1, runs: { web: version } });
    t.regex(up.output, /answers 500.*This route has never worked/s);
  }
});

scenario("a first release waits until its route answers", async (t, shop) => {
  shop.build("v1", { ...starting(503, 100 * SECOND), bootMs: 50 * SECOND });
  const up = await shop.up(ONE_REPLICA);
  t.is(up.status, 0);
  t.true(up.seconds >= 100 && up.seconds < DEADLINE_S, `${up.seconds} s`);
});

for (const [command, file] of [
  ["up", ONE_REPLICA],
  ["deploy", stackOf("v1")],
] as const) {
  scenario(`${command}: a first release that boots for 12 s and then crashes fails, and stays`, async (t, shop) => {
    shop.build("v1", crashing(12 * SECOND, NEVER));
    t.like(await shop[command](file), { status: 1, stopped: "" });
    t.is(shop.site.state.all("service").length, 1);
  });
}

scenario("a first release may crash once", async (t, shop) => {
  shop.build("v1", { crash: () => (shop.lives("web v1").length === 1 ? 100 : undefined) });
  t.like(await shop.up(ONE_REPLICA), { status: 0, answer: 200, started: "web v1, web v1" });
});
