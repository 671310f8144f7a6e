/** Tests which messages follow when the tasks of a checked route fail, start and recover. */
import test, { type ExecutionContext } from "ava";
import { type Page, PlayedSite } from "./played-site.js";

const URL = "https://shop.example.com/";
const RESOLVED = `Resolved: its route check passes at ${URL}`;

async function start(t: ExecutionContext, visitorsEvery: number, ...pages: readonly Page[]): Promise<PlayedSite> {
  const site = await PlayedSite.start(pages);
  t.teardown(() => site.stop());
  site.visitorsEvery = visitorsEvery;
  return site;
}

test("one of two replicas hangs at eight requests a minute, and later the other", async (t) => {
  const site = await start(t, 7, "well", "well");
  site.replicas[1]!.page = "hung";
  t.deepEqual(await site.play(120), [`error: web.2 on h1 gives no answer within 10 s at ${URL}, and gets no requests`]);
  site.replicas[0]!.page = "hung";
  t.regex((await site.play(600)).join("\n"), /^error: each of web.1 on h1, web.2 on h1 .* because no task passes$/);
});

const ANSWERS: Partial<Record<Page, RegExp>> = {
  "broken login": /^error: web.1 on h1 answers 500 after a redirect from .*$/,
  looping: /^error: web.1 on h1 redirects in a loop .*$/,
  rejecting: /^error: web.1 on h1 answers 400 .* ALLOWED_HOSTS$/,
  error: /^error: web.1 on h1 answers 500 at .*$/,
};

for (const [page, message] of Object.entries(ANSWERS)) {
  test(`one message, and one for a repair that no visitor sees: ${page}`, async (t) => {
    for (const visitorsEvery of [0, 1, 20]) {
      const site = await start(t, visitorsEvery, "well");
      site.replicas[0]!.page = page as Page;
      t.regex((await site.play(300)).join("\n"), message);
      t.is(site.problems.length, 1);
      site.visitorsEvery = 0;
      site.replicas[0]!.page = "well";
      t.deepEqual(await site.play(300), [RESOLVED]);
      t.deepEqual(site.problems, []);
    }
  });
}

test("a working /health, rare visitors and a replaced task resolve nothing", async (t) => {
  const site = await start(t, 1, "well");
  site.monitorEvery = 5;
  site.replicas[0]!.page = "error";
  t.is((await site.play(120)).length, 1);
  site.visitorsEvery = 600;
  t.deepEqual(await site.play(4000), []);
  await site.replace(0, "unavailable", 120);
  t.deepEqual(await site.play(900), []);
  await site.replace(0, "well");
  t.deepEqual(await site.play(75), [RESOLVED]);
});

test("starts of two minutes with 503 are shown, and send nothing", async (t) => {
  const site = await start(t, 1, "unavailable");
  for (let round = 0; round < 12; round++) {
    site.visitorsEvery = [1, 0, 10, 25][round % 4]!;
    await site.replace(0, "unavailable");
    t.deepEqual(await site.play(120), []);
    t.regex(site.problems.map(({ cause }) => cause).join("\n"), /^.*web.1 on h1 answers 503 .* starting.*$/);
    site.replicas[0]!.page = "well";
    if (round % 3 === 0) site.visitorsEvery = 0;
    t.deepEqual(await site.play(90), []);
  }
});

test("a new task that never passes is sent: at its deadline, or sooner if all visitors get 500", async (t) => {
  for (const [page, quietSeconds] of [
    ["unavailable", 600],
    ["error", 55],
  ] as const) {
    const site = await start(t, 1, "well");
    await site.replace(0, page);
    t.deepEqual(await site.play(quietSeconds), []);
    t.regex((await site.play(60)).join("\n"), /^error: web.1 on h1 answers 50.*$/);
  }
});

test("a check that has never passed is sent only when visitors fail too", async (t) => {
  const site = await start(t, 0, "error");
  t.deepEqual(await site.play(1200), []);
  t.like(site.problems, [{ kind: "route-answer" }]);
  site.visitorsEvery = 5;
  t.regex((await site.play(120)).join("\n"), /^error: since its last success, .*; web.1 on h1 answers 500 .*$/);
  t.is(site.problems.length, 1);
});
