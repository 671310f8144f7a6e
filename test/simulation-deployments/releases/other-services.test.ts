/** The verdict is about routes, whichever service has changed. */
import { BUILT, behindNginx, configured, DEADLINE_S, labelled, ONE_REPLICA, routed, withDatabase } from "./files.js";
import { answering, MINUTE, NEEDS_DB, SECOND, SLOW_DB, starting } from "./programs.js";
import { type Shop, scenario } from "./shop.js";

scenario("up undoes a fatal error behind an unchanged front", async (t, shop) => {
  await shop.given(behindNginx(BUILT));
  shop.build("v2", answering(500));
  const up = await shop.up(behindNginx(BUILT));
  t.like(up, { status: 1, answer: 200, runs: { nginx: "nginx", php: "v1" } });
  t.true(up.seconds >= 60 && up.seconds <= 100, `${up.seconds} s`);
  t.notRegex(up.output, /has converged/);
});

for (const flags of [[], ["--rollback-on-failure"]]) {
  scenario(`${["stack deploy", ...flags].join(" ")} fails for an error behind an unchanged front`, async (t, shop) => {
    await shop.given(behindNginx(configured("v1")), "deploy");
    shop.define("v2", answering(500));
    t.like(await shop.deploy(behindNginx(configured("v2")), ...flags), { status: 1, answer: 200, runs: { php: "v1" } });
  });
}

scenario("a start of two minutes behind an unchanged front succeeds", async (t, shop) => {
  await shop.given(behindNginx(BUILT));
  shop.build("v2", { bootMs: 2 * MINUTE });
  const up = await shop.up(behindNginx(BUILT));
  t.like(up, { status: 0, answer: 200, runs: { php: "v2" } });
  t.true(up.seconds >= 120, `${up.seconds} s`);
});

scenario("a start that never ends behind an unchanged front has until the deadline", async (t, shop) => {
  await shop.given(behindNginx(BUILT));
  shop.build("v2", answering(503));
  const up = await shop.up(behindNginx(BUILT));
  const { startedMs, endedMs = up.endedMs } = shop.lives("php v2")[0]!;
  t.is(up.status, 1);
  t.true(endedMs - startedMs >= DEADLINE_S * SECOND, `${endedMs - startedMs} ms`);
});

/** The database needs 80 s after a restart, and the site answers 500 meanwhile. */
async function givenSlowDatabase(shop: Shop): Promise<void> {
  shop.build("v1", NEEDS_DB);
  await shop.given(withDatabase(ONE_REPLICA));
  shop.define("db1", SLOW_DB);
  await shop.site.sleep(MINUTE);
}

scenario("a broken task does not replace one that fails only while the database restarts", async (t, shop) => {
  await givenSlowDatabase(shop);
  shop.build("v2", answering(500));
  const file = withDatabase({ services: { web: routed({ ...BUILT, depends_on: ["db"] }) } }, "2");
  const up = await shop.up(file);
  t.like(up, { status: 1, runs: { web: "v1" } });
  t.false(up.stopped.includes("web v1"));
  t.true(up.seconds >= DEADLINE_S, `${up.seconds} s`);
});

scenario("a good release may answer 500 for more than 60 s while its database restarts", async (t, shop) => {
  await givenSlowDatabase(shop);
  shop.build("v2", NEEDS_DB);
  t.like(await shop.up(withDatabase(ONE_REPLICA, "2")), { status: 0, answer: 200, runs: { web: "v2", db: "db1" } });
});

scenario("a release of the database alone waits until the site works again", async (t, shop) => {
  await givenSlowDatabase(shop);
  const up = await shop.up(withDatabase(ONE_REPLICA, "2"));
  t.like(up, { status: 0, answer: 200, started: "db db1" });
  t.true(up.seconds >= 80, `${up.seconds} s`);
});

scenario("a good release may crash while its database restarts", async (t, shop) => {
  await shop.given(withDatabase(ONE_REPLICA));
  shop.define("db1", { bootMs: 12 * SECOND });
  // A crash within the 5 s for which the leader monitors a new task pauses the update, as it does in Swarm.
  shop.build("v2", { crash: ({ ask }) => (ask("db") ? undefined : 12 * SECOND) });
  const up = await shop.up(withDatabase({ services: { web: routed({ ...BUILT, depends_on: ["db"] }) } }, "2"));
  t.like(up, { status: 0, answer: 200, runs: { web: "v2" } });
  t.true(shop.lives("web v2").length > 1, "it has crashed");
});

scenario("the 60 s of a wrong answer do not count while another service starts", async (t, shop) => {
  const api = routed(configured("a1"), { "tswarm.http.host": "api.test" });
  await shop.given({ services: { ...ONE_REPLICA.services, api } });
  shop.define("a2", starting(503, 100 * SECOND));
  const file = { services: { ...ONE_REPLICA.services, api: { ...api, ...configured("a2") } } };
  shop.build("v2", starting(500, 105 * SECOND));
  t.like(await shop.up(file), { status: 0, answer: 200, runs: { web: "v2", api: "a2" } });
});

scenario("a route that the release removes has no baseline", async (t, shop) => {
  await shop.given(ONE_REPLICA);
  shop.build("v2", answering(500));
  t.like(await shop.up({ services: { web: BUILT } }), { status: 0, runs: { web: "v2" } });
});

scenario("a route that the release stops has no baseline", async (t, shop) => {
  await shop.given(ONE_REPLICA);
  const up = await shop.up({ services: { web: routed({ ...BUILT, deploy: { replicas: 0 } }) } });
  t.like(up, { status: 0, stopped: "web v1", started: "" });
});

scenario("a service without a route is judged by the port and the path that it names", async (t, shop) => {
  const file = { services: { api: labelled(BUILT, { "tswarm.http.port": "80", "tswarm.http.check": "/up" }) } };
  await shop.given(file);
  shop.build("v2", { answer: ({ path }) => (path === "/up" ? 500 : 200) });
  t.like(await shop.up(file), { status: 1, runs: { api: "v1" } });
  shop.build("v3", { answer: ({ path }) => (path === "/up" ? 200 : 500) });
  t.like(await shop.up(file), { status: 0, runs: { api: "v3" } });
});

scenario("a release fails if a route has needed the service that it removes", async (t, shop) => {
  await shop.given(behindNginx(BUILT));
  const { nginx } = behindNginx(BUILT).services;
  const up = await shop.up({ services: { nginx: nginx! } }, "--remove-orphans");
  t.is(up.status, 1);
  t.regex(up.output, /502/);
});

scenario("a fix behind an unchanged front that is still broken is not undone", async (t, shop) => {
  await shop.given(behindNginx(BUILT));
  shop.define("v1", answering(500));
  await shop.site.sleep(MINUTE);
  shop.build("v2", answering(500));
  t.like(await shop.up(behindNginx(BUILT)), { runs: { php: "v2" }, started: "php v2" });
});
