/** Services that share a build or an image with the one that has the steps and the route. */
import { BUILT, type File, pulled, routed, type Service } from "./files.js";
import { answering, MINUTE, SECOND, starting } from "./programs.js";
import { scenario } from "./shop.js";

function project(image: Service, worker: Service = {}): File {
  const report = { ...image, deploy: { mode: "replicated-job", labels: { "tswarm.schedule": "* * * * *" } } };
  const web = routed({ ...image, pre_start: [{ command: ["migrate"] }] });
  return { services: { report, worker: { ...image, ...worker }, web } };
}

const SOURCES = { "a build": () => BUILT, "an image": pulled };

for (const [source, imageOf] of Object.entries(SOURCES)) {
  scenario(`no service that shares ${source} runs the new code when its migration fails`, async (t, shop) => {
    await shop.given(project(imageOf("v1")));
    shop.build("v2", { step: { afterMs: 70 * SECOND, isFailure: true } });
    const up = await shop.up(project(imageOf("v2")));
    await shop.site.sleep(MINUTE);
    t.like(up, { status: 1, failedVisits: 0, runs: { web: "v1", worker: "v1" } });
    t.deepEqual([...shop.lives("worker v2"), ...shop.lives("report v2")], []);
    t.true(shop.lives("report v1").at(-1)!.startedMs > up.endedMs, "the job goes on with the old code");
  });

  scenario(`the services that share ${source} wait for its steps in a first release`, async (t, shop) => {
    shop.build("v1", { step: { afterMs: 70 * SECOND, isFailure: false } });
    await shop.given(project(imageOf("v1")));
    const migratedMs = shop.lives("step of web v1")[0]!.endedMs!;
    for (const name of ["worker v1", "report v1"]) t.true(shop.lives(name)[0]!.startedMs >= migratedMs, name);
  });
}

scenario("a worker waits until the routed service has passed", async (t, shop) => {
  await shop.given(project(BUILT));
  shop.build("v2", starting(502, 40 * SECOND));
  t.like(await shop.up(project(BUILT)), { status: 0, failedVisits: 0, runs: { web: "v2", worker: "v2" } });
  const passedMs = shop.lives("web v2")[0]!.checks.find(({ status }) => status === 200)!.atMs;
  t.true(shop.lives("worker v1")[0]!.endedMs! >= passedMs);
});

scenario("a worker never runs a version whose routed service fails", async (t, shop) => {
  await shop.given(project(BUILT));
  shop.build("v2", answering(500));
  const up = await shop.up(project(BUILT));
  t.like(up, { status: 1, runs: { web: "v1", worker: "v1" }, stopped: "web v2" });
});

scenario("a service that listens does not wait for the routed one, which may need it", async (t, shop) => {
  const file = { services: { web: routed(BUILT), api: BUILT } };
  await shop.given(file);
  shop.build("v2", { answer: () => (shop.lives("api v2").length > 0 ? 200 : 500) });
  t.like(await shop.up(file), { status: 0, runs: { web: "v2", api: "v2" } });
});

scenario("a worker goes first if the routed service depends on it", async (t, shop) => {
  const file = { services: { web: routed({ ...BUILT, depends_on: ["worker"] }), worker: BUILT } };
  await shop.given(file);
  shop.build("v2");
  t.like(await shop.up(file), { status: 0, started: "worker v2, web v2" });
});

scenario("up worker warns of the steps that have not run", async (t, shop) => {
  await shop.given(project(BUILT));
  shop.build("v2");
  const up = await shop.up(project(BUILT), "worker");
  t.like(up, { status: 0, runs: { web: "v1", worker: "v2" } });
  t.regex(up.output, /warning: service worker .*\n.* with web, whose pre_start steps /);
});

scenario("up worker does not warn of steps that have run", async (t, shop) => {
  await shop.given(project(BUILT));
  const up = await shop.up(project(BUILT, { environment: { QUEUES: "mail" } }), "worker");
  t.is(up.status, 0);
  t.true(up.started.includes("worker v1"));
  t.notRegex(up.output, /warning.*step/i);
});
