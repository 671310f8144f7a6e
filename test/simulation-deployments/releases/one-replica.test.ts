/** A new project that builds one replica, and is deployed by `tsctl up` without flags. */
import { join } from "node:path";
import { BUILT, ONE_REPLICA, routed } from "./files.js";
import { answering, crashing, GOOD, limited, MINUTE, NEVER, type Program, SECOND, starting } from "./programs.js";
import { scenario } from "./shop.js";

const GOOD_RELEASES: Readonly<Record<string, Program>> = {
  "answers at once": GOOD,
  "listens after 30 s": { bootMs: 30 * SECOND },
  "answers 502 for two minutes": starting(502, 2 * MINUTE),
  "answers 500 for 20 s": starting(500, 20 * SECOND),
  "limits the check after one answer": limited(1, 200),
};

for (const [title, program] of Object.entries(GOOD_RELEASES)) {
  scenario(`no visitor notices a good release that ${title}`, async (t, shop) => {
    await shop.given(ONE_REPLICA);
    shop.build("v2", program);
    t.like(await shop.up(ONE_REPLICA), { status: 0, failedVisits: 0, runs: { web: "v2" } });
  });
}

for (const status of [500, 404, 403]) {
  scenario(`a release that answers ${status} is undone after 60 s, and no visitor notices it`, async (t, shop) => {
    await shop.given(ONE_REPLICA);
    shop.build("v2", answering(status));
    const up = await shop.up(ONE_REPLICA);
    t.like(up, { status: 1, failedVisits: 0, runs: { web: "v1" }, stopped: "web v2" });
    const { checks } = shop.lives("web v2")[0]!;
    const seconds = (up.endedMs - checks[0]!.atMs) / SECOND;
    t.true(seconds >= 60 && seconds <= 90, `${seconds} s`);
    t.true(checks.length <= 15, `each of ${checks.length} checks may have sent a mail`);
    t.regex(up.output, new RegExp(`tsctl: .*${status}`, "s"));
    t.regex(up.output, /All services run release 1\./);
    t.notRegex(up.output, /changes made so far are kept/);
    if (status !== 500) t.regex(up.output, /tswarm\.http\.check/);
  });
}

scenario("a release that crashes at once is undone, and no visitor notices it", async (t, shop) => {
  await shop.given(ONE_REPLICA);
  shop.build("v2", crashing(100, NEVER));
  const up = await shop.up(ONE_REPLICA);
  t.like(up, { status: 1, failedVisits: 0, runs: { web: "v1" } });
  t.true(up.seconds <= 90, `${up.seconds} s`);
});

scenario("a release that answers well and crashes after 10 s is undone", async (t, shop) => {
  await shop.given(ONE_REPLICA);
  shop.build("v2", crashing(10 * SECOND));
  const up = await shop.up(ONE_REPLICA);
  t.like(up, { status: 1, answer: 200, runs: { web: "v1" } });
  t.true(shop.lives("web v2").filter(({ wasStopped }) => !wasStopped).length === 1, "the first crash decides");
});

scenario("a crash fails the release, although the next task of that version works", async (t, shop) => {
  await shop.given(ONE_REPLICA);
  shop.build("v2", { crash: () => (shop.lives("web v2").length === 1 ? 3 * SECOND : undefined) });
  t.like(await shop.up(ONE_REPLICA), { status: 1, answer: 200, runs: { web: "v1" } });
});

for (const [flags, watchS] of [
  [[], 15],
  [["--verify", "40s"], 40],
  [["--verify", "2s"], 2],
] as const) {
  scenario(`${["up", ...flags].join(" ")} watches for ${watchS} s after the last task is ready`, async (t, shop) => {
    await shop.given(ONE_REPLICA);
    shop.build("v2", starting(502, 20 * SECOND));
    const { status, endedMs } = await shop.up(ONE_REPLICA, ...flags);
    const seconds = (endedMs - shop.lives("web v2")[0]!.checks.find((one) => one.status === 200)!.atMs) / SECOND;
    t.is(status, 0);
    t.true(seconds >= watchS && seconds <= watchS + 10, `${seconds} s`);
  });
}

scenario("a release that never ends its start fails at the default deadline, and is not stopped", async (t, shop) => {
  const file = { services: { web: routed(BUILT, {}) } };
  await shop.given(file);
  shop.build("v2", answering(503));
  const up = await shop.up(file);
  t.like(up, { status: 1, failedVisits: 0, stopped: "", runs: { web: "v1, v2" } });
  t.regex(up.output, /stack rollback/);
  t.true(up.seconds >= 600 && up.seconds <= 630, `${up.seconds} s`);
});

scenario("the plan says that the tasks overlap", async (t, shop) => {
  await shop.given(ONE_REPLICA);
  shop.build("v2");
  t.regex((await shop.up(ONE_REPLICA, "--dry-run")).output, /overlap|side by side|start.first|starts? .*first/);
});

const STOPS_FIRST = {
  "an order in the file": { deploy: { update_config: { order: "stop-first" } } },
  container_name: { container_name: "web" },
  "a writable volume": { volumes: ["uploads:/uploads"] },
  "at-most-one": { deploy: { labels: { "tswarm.at-most-one": "true" } } },
};

for (const [title, keys] of Object.entries(STOPS_FIRST)) {
  scenario(`two tasks never run side by side with ${title}`, async (t, shop) => {
    const file = { services: { web: routed({ ...BUILT, ...keys }) }, volumes: { uploads: {} } };
    await shop.given(file);
    shop.build("v2");
    t.like(await shop.up(file), { status: 0, failedVisits: 0, runs: { web: "v2" } });
    t.true(shop.lives("web v1")[0]!.endedMs! <= shop.lives("web v2")[0]!.startedMs);
  });
}

const WITH_UPLOADS = {
  services: { web: routed({ ...BUILT, volumes: ["uploads:/uploads"] }) },
  volumes: { uploads: {} },
};

for (const [title, program] of Object.entries({
  "crashes at once": crashing(100, NEVER),
  "answers 500": { ...answering(500), bootMs: 5 * SECOND },
  "answers 404": answering(404),
})) {
  scenario(`visitors of a service with a volume wait for the undo of a release that ${title}`, async (t, shop) => {
    shop.define("v1", { bootMs: 5 * SECOND });
    await shop.given(WITH_UPLOADS);
    shop.build("v2", program);
    t.like(await shop.up(WITH_UPLOADS), { status: 1, failedVisits: 0, runs: { web: "v1" } });
  });
}

for (const [title, program, pauseMs, expected] of [
  ["undoes a version that crashes next", crashing(14 * SECOND), 0, { status: 1, runs: { web: "v1" } }],
  ["undoes a version that has crashed", crashing(14 * SECOND), 17 * SECOND, { status: 1, runs: { web: "v1" } }],
  ["keeps a good version", GOOD, 0, { status: 0, runs: { web: "v2" }, stopped: "" }],
  ["undoes no version that has been in use", crashing(14 * SECOND), 11 * MINUTE, { stopped: "" }],
] as const) {
  scenario(`after Ctrl-C in the watch, the next up ${title}`, async (t, shop) => {
    await shop.given(ONE_REPLICA);
    shop.build("v2", program);
    shop.interruptAfter(12 * SECOND);
    const interrupted = await shop.up(ONE_REPLICA);
    t.is(interrupted.status, 130);
    t.regex(interrupted.output, /watching the new tasks/);
    await shop.site.sleep(pauseMs);
    t.like(await shop.up(ONE_REPLICA), expected);
  });
}

scenario("an undo that stops a service again says that it has no task", async (t, shop) => {
  await shop.given(ONE_REPLICA);
  await shop.tsctl("stop", "--file", join(shop.site.directory, shop.site.stack, "compose.yaml"));
  shop.build("v2", crashing(0));
  const { status, output } = await shop.up(ONE_REPLICA);
  t.is(status, 1);
  t.regex(output, /web is stopped \(no running task\)/);
});

for (const [when, afterMs] of [
  ["within", 3 * SECOND],
  ["after", 7 * SECOND],
] as const) {
  scenario(
    `after an early Ctrl-C, the next up undoes a version that crashed ${when} its monitor time`,
    async (t, shop) => {
      await shop.given(WITH_UPLOADS);
      shop.build("v2", crashing(afterMs, NEVER));
      shop.interruptAfter(2 * SECOND);
      t.is((await shop.up(WITH_UPLOADS)).status, 130);
      await shop.site.sleep(15 * SECOND);
      const up = await shop.up(WITH_UPLOADS);
      t.like(up, { status: 1, answer: 200, runs: { web: "v1" } }, up.output);
    },
  );
}
