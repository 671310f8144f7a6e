/** How much time a version gets, and what buys it more. */
import { BUILT, DEADLINE_S, type File, ONE_REPLICA, routed, withDatabase } from "./files.js";
import { answering, crashing, NEVER, type Program, SECOND, starting } from "./programs.js";
import { type Shop, scenario } from "./shop.js";

const UPLOADS = { volumes: ["uploads:/uploads"] };
const WITH_VOLUME: File = { services: { web: routed({ ...BUILT, ...UPLOADS }) }, volumes: { uploads: {} } };
const WITH_WORKER: File = { ...WITH_VOLUME, services: { ...WITH_VOLUME.services, worker: { ...BUILT, ...UPLOADS } } };
const BOOT = { bootMs: 5 * SECOND };
/** Crashes on its first line while its database is down. */
const CRASHES_WITHOUT_DB: Program = { bootMs: SECOND, crash: ({ ask }) => (ask("db") ? undefined : 100) };

/** Returns the seconds from the stop of the old task until it is back and listens. */
function gapSeconds(shop: Shop): number {
  const [before, after] = shop.lives("web v1");
  return (after!.startedMs + BOOT.bootMs - before!.endedMs!) / SECOND;
}

for (const [title, file] of Object.entries({ "a volume": WITH_VOLUME, "a volume that a worker shares": WITH_WORKER })) {
  scenario(`a service with ${title} that answers 500 is back within the proxy's hold`, async (t, shop) => {
    shop.build("v1", BOOT);
    await shop.given(file);
    shop.build("v2", { ...answering(500), ...BOOT });
    const up = await shop.up(file);
    t.like(up, { status: 1, answer: 200, runs: { web: "v1" } });
    t.true(gapSeconds(shop) < 45, `${gapSeconds(shop)} s`);
    t.regex(up.output, /answers 500 at \S+; it fails within 1[05]s if this lasts$/m);
  });
}

scenario("a service with a volume may answer 500 for its first 10 s", async (t, shop) => {
  await shop.given(WITH_VOLUME);
  shop.build("v2", starting(500, 10 * SECOND));
  t.like(await shop.up(WITH_VOLUME), { status: 0, runs: { web: "v2" } });
});

scenario("a service's own volume buys it no second crash", async (t, shop) => {
  await shop.given(WITH_VOLUME);
  shop.build("v2", crashing(10 * SECOND));
  t.like(await shop.up(WITH_VOLUME), { status: 1, runs: { web: "v1" }, started: "web v2, web v1" });
});

scenario("a crash after the monitor time ends an update that is still under way", async (t, shop) => {
  const web = routed({ ...BUILT, deploy: { replicas: 2, update_config: { delay: "30s" } } });
  await shop.given({ services: { web } });
  shop.build("v2", crashing(10 * SECOND));
  const up = await shop.up({ services: { web }, "x-tswarm-rollback": false });
  t.is(up.status, 1);
  t.regex(up.output, /update of service shop_web failed and is paused/);
  await shop.site.sleep(60 * SECOND);
  t.is(shop.lives("web v1").filter(({ wasStopped }) => wasStopped).length, 1);
});

scenario("a new leader gives a wrong answer no new time, and why names the deadline", async (t, shop) => {
  await shop.given(ONE_REPLICA);
  shop.build("v2", answering(500));
  const asked = shop.site.sleep(30 * SECOND).then(async () => {
    const why = shop.site.run("tsctl", ["why", "shop"]);
    await why.status;
    await shop.site.sleep(20 * SECOND);
    await shop.site.changeLeader(0);
    return why.output().replace(/\s+/g, " ");
  });
  const up = await shop.up(ONE_REPLICA);
  t.like(up, { status: 1, runs: { web: "v1" } });
  t.true(up.seconds < 90, `${up.seconds} s`);
  t.regex(await asked, /web is not ready, because task shop_web\.1 answers 500 at \S+ it fails within 3[05]s/i);
});

const besideDatabase = (setting: string, deploy: object = {}): File =>
  withDatabase(
    { services: { web: routed({ ...BUILT, depends_on: ["db"], deploy: { replicas: 2, ...deploy } }) } },
    setting,
  );

scenario("an update waits for a task that crashes until its database is back, and is never paused", async (t, shop) => {
  await shop.given(besideDatabase("1"));
  shop.define("db1", { bootMs: 8 * SECOND });
  shop.build("v2", CRASHES_WITHOUT_DB);
  const messages = new Set<string>();
  const unwatch = shop.site.store.watch([{ kind: "service" }], (events) => {
    for (const event of events) if (event.kind === "service") messages.add(event.object.updateStatus?.message ?? "");
  });
  const up = await shop.up(besideDatabase("2"));
  unwatch();
  t.like(up, { status: 0, answer: 200, runs: { web: "v2" } });
  t.notRegex([...messages].join(), /paused/);
  const slots = shop.lives("web v2");
  t.true(slots.length > 2, "it has crashed");
  t.true(slots.at(-1)!.startedMs >= slots.at(-2)!.startedMs + 5 * SECOND, "the second slot has waited for the first");
});

scenario("a crash loop beside a database that restarts fails the release, and costs no old task", async (t, shop) => {
  await shop.given(besideDatabase("1"));
  shop.build("v2", crashing(100, NEVER));
  const up = await shop.up(besideDatabase("2"));
  t.like(up, { status: 1, failedVisits: 0, runs: { web: "v1" } });
  t.regex(up.output, /failed 3 times/);
  t.false(up.stopped.includes("web v1"));
});

scenario("failure_action: rollback acts at the first crash, also beside a database that restarts", async (t, shop) => {
  const deploy = { update_config: { failure_action: "rollback" } };
  await shop.given(besideDatabase("1", deploy));
  shop.define("db1", { bootMs: 8 * SECOND });
  shop.build("v2", CRASHES_WITHOUT_DB);
  t.like(await shop.up(besideDatabase("2", deploy)), { status: 1, runs: { web: "v1" } });
  t.is(shop.lives("web v2").length, 1);
});

scenario("a first release that still answers 503 at its deadline fails, and stays", async (t, shop) => {
  shop.build("v1", answering(503));
  const up = await shop.up(ONE_REPLICA, "--rollback-on-failure");
  t.like(up, { status: 1, runs: { web: "v1" }, stopped: "" });
  t.true(up.seconds >= DEADLINE_S, `${up.seconds} s`);
  t.regex(up.output, /^still waiting after .*answers 503 .*; it fails within 3m if this lasts$/m);
  t.regex(up.output, /This route has never worked, so nothing was rolled back\./);
});
