/** A published port that had a listener must have one again. */
import { BUILT, DEADLINE, DEADLINE_S, type File, labelled, type Service } from "./files.js";
import { MINUTE, NEVER, type Program, SECOND } from "./programs.js";
import { scenario } from "./shop.js";

const on = (port: number): Program => ({ port: () => port });
const publishing = (ports: readonly string[], more: Service = {}): File => ({
  services: { api: labelled({ ...BUILT, ports, ...more }, DEADLINE) },
});
const API = publishing(["8080:80"]);

scenario("a version that listens on another port fails after a minute, and is undone", async (t, shop) => {
  await shop.given(API);
  shop.build("v2", on(3000));
  const up = await shop.up(API);
  t.like(up, { status: 1, runs: { api: "v1" } }, up.output);
  t.true(up.seconds > 60 && up.seconds < 90, `${up.seconds} s`);
  t.regex(up.output, /it fails within/);
  t.regex(up.output, /The task shop_api\.1 does not listen on port 80, only on 3000\/tcp\./);
});

for (const mistake of ["8080:81", "80:8080"]) {
  scenario(`${mistake} in place of 8080:80 fails too, although the program is unchanged`, async (t, shop) => {
    shop.build("v1", on(80));
    await shop.given(API);
    const up = await shop.up(publishing([mistake]));
    t.like(up, { status: 1, runs: { api: "v1" } }, up.output);
    t.true(up.seconds < 90, `${up.seconds} s`);
    t.is(shop.site.state.all("service")[0]!.endpoint!.ports[0]!.targetPort, 80);
  });
}

for (const [what, deploy, stopped] of [
  ["only one of three replicas is replaced", { replicas: 3 }, "api v1, api v2"],
  ["with start-first, the old task keeps serving", { update_config: { order: "start-first" } }, "api v2"],
] as const) {
  scenario(`${what} while the new one does not listen`, async (t, shop) => {
    await shop.given(publishing(["8080:80"], { deploy }));
    shop.build("v2", on(3000));
    t.like(await shop.up(publishing(["8080:80"], { deploy })), { status: 1, runs: { api: "v1" }, stopped });
  });
}

scenario("a listener that ends while the release is watched fails it", async (t, shop) => {
  await shop.given(API);
  shop.build("v2", { port: (ageMs) => (ageMs < 5 * SECOND ? 80 : 3000) });
  t.like(await shop.up(API), { status: 1, runs: { api: "v1" } });
});

scenario("a slow start is waited for", async (t, shop) => {
  await shop.given(API);
  shop.build("v2", { bootMs: 2 * MINUTE });
  const up = await shop.up(API);
  t.like(up, { status: 0, runs: { api: "v2" } });
  t.true(up.seconds > 120, `${up.seconds} s`);
});

scenario("a version that listens nowhere fails at its deadline, and stays as it may be migrating", async (t, shop) => {
  await shop.given(API);
  shop.build("v2", { bootMs: NEVER });
  const up = await shop.up(API);
  t.like(up, { status: 1, runs: { api: "v2" } });
  t.true(up.seconds >= DEADLINE_S, `${up.seconds} s`);
  t.regex(up.output, /migrat/);
});

for (const [what, before, after] of [
  ["is removed", ["8080:80", "9090:90"], ["8080:80"]],
  ["is new", ["8080:80"], ["8080:80", "9090:90"]],
  ["is in a range", ["8080:80", "9000-9009:9000-9009"], ["8080:80", "9000-9009:9000-9009"]],
  ["is one of UDP", ["8080:80", "53:53/udp"], ["8080:80", "53:53/udp"]],
] as const) {
  scenario(`a port that ${what} needs no listener`, async (t, shop) => {
    await shop.given(publishing(before));
    shop.build("v2", on(80));
    t.like(await shop.up(publishing(after)), { status: 0, runs: { api: "v2" } });
  });
}

scenario("a port that had no listener needs none", async (t, shop) => {
  shop.build("v1", on(3000));
  await shop.given(API);
  shop.build("v2", on(3000));
  t.like(await shop.up(API), { status: 0, runs: { api: "v2" } });
});
