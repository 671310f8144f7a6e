/** What the undo of a failed release takes back, and what it leaves. */
import { routeTable } from "../../../src/manager/features/ingress/route-table.js";
import { passwordLine } from "../application.js";
import {
  BUILT,
  configured,
  DEADLINE,
  DEADLINE_S,
  type File,
  ONE_REPLICA,
  pulled,
  routed,
  type Service,
  WEB,
  withDatabase,
} from "./files.js";
import { answering, crashing, NEVER, SECOND } from "./programs.js";
import { scenario } from "./shop.js";

const UNDO = "--rollback-on-failure";
const only = (web: Service): File => ({ services: { web: routed(web) } });
const START_FIRST = { deploy: { update_config: { order: "start-first" } } };
const WAY_BACK = /tsctl stack rollback/;

for (const [flags, web, answer] of [
  [[], "v2", 503],
  [[UNDO], "v1", 200],
] as const) {
  scenario(
    `${["stack deploy", ...flags].join(" ")} of one replica that answers 500 ends on ${web}`,
    async (t, shop) => {
      await shop.given(only(pulled("v1")), "deploy");
      shop.define("v2", answering(500));
      const deploy = await shop.deploy(only(pulled("v2")), ...flags);
      t.like(deploy, { status: 1, answer, runs: { web } });
      t.true(deploy.seconds >= 15 && deploy.seconds <= 45, `${deploy.seconds} s`);
      t.regex(
        deploy.output,
        web === "v1" ? /All services run release 1\./ : /shop_web is left at the failed release 2\./,
      );
    },
  );
}

for (const [command, flags] of [
  ["up", []],
  ["deploy", [UNDO]],
] as const) {
  scenario(`${[command, ...flags].join(" ")} stops no task that may be migrating`, async (t, shop) => {
    await shop.given(only(configured("v1")), command);
    shop.define("v2", answering(503));
    const outcome = await shop[command](only(configured("v2")), ...flags);
    t.like(outcome, { status: 1, runs: { web: "v2" }, stopped: "web v1" });
    t.true(outcome.seconds >= DEADLINE_S, `${outcome.seconds} s`);
    t.regex(outcome.output, /migrat/);
  });

  scenario(`${[command, ...flags].join(" ")} undoes a task that answered 500 before its 503`, async (t, shop) => {
    await shop.given(only(configured("v1")), command);
    shop.define("v2", { answer: ({ ageMs }) => (ageMs < 5 * SECOND ? 500 : 503) });
    t.like(await shop[command](only(configured("v2")), ...flags), { status: 1, answer: 200, runs: { web: "v1" } });
  });

  scenario(`${[command, ...flags].join(" ")} undoes a task that answers 503 and crashes`, async (t, shop) => {
    await shop.given(only(configured("v1")), command);
    shop.define("v2", { ...crashing(20 * SECOND), ...answering(503) });
    t.like(await shop[command](only(configured("v2")), ...flags), { status: 1, answer: 200, runs: { web: "v1" } });
  });
}

const withUploads = (web: Service): File => ({
  ...only({ ...web, volumes: ["uploads:/uploads"] }),
  volumes: { uploads: {} },
});

for (const [what, program] of Object.entries({ "answers 500": answering(500), crashes: crashing(100, NEVER) })) {
  scenario(`a build that ${what} goes back, although its service writes to a volume`, async (t, shop) => {
    await shop.given(withUploads(BUILT));
    shop.build("v2", program);
    const up = await shop.up(withUploads(BUILT));
    t.like(up, { status: 1, answer: 200, runs: { web: "v1" } });
    t.notRegex(up.output, WAY_BACK);
  });
}

scenario("a build with a volume stays while it may be migrating", async (t, shop) => {
  await shop.given(withUploads(BUILT));
  shop.build("v2", answering(503));
  t.like(await shop.up(withUploads(BUILT)), { status: 1, runs: { web: "v2" }, stopped: "web v1" });
});

scenario("a pulled image stays if its service writes to a volume", async (t, shop) => {
  await shop.given(withUploads(pulled("v1")));
  shop.define("v2", answering(500));
  const up = await shop.up(withUploads(pulled("v2")));
  t.like(up, { status: 1, runs: { web: "v2" }, started: "web v2" });
  t.regex(up.output, WAY_BACK);
  t.like(await shop.tsctl("stack", "rollback", "-y", "shop"), { status: 0, answer: 200, runs: { web: "v1" } });
});

scenario("the new image of a database stays, and the broken service goes back", async (t, shop) => {
  await shop.given(withDatabase(ONE_REPLICA));
  shop.build("v2", crashing(100, NEVER));
  const up = await shop.up(withDatabase(only({ ...BUILT, depends_on: ["db"] }), "1", "db2"));
  t.like(up, { status: 1, answer: 200, runs: { web: "v1", db: "db2" } });
  t.false(up.started.includes("db db1"));
  t.regex(up.output, /- shop_web was rolled back, and runs release 1\./);
  t.regex(up.output, /- shop_db runs the new release 2\./);
});

scenario("a new image that has never started goes back, although its service writes to a volume", async (t, shop) => {
  const fileOf = (version: string): File => ({
    services: {
      web: { ...WEB, pre_start: [{ command: ["migrate"] }] },
      cache: { ...pulled(version), volumes: ["data:/data"], depends_on: ["web"] },
    },
    volumes: { data: {} },
  });
  await shop.given(fileOf("c1"));
  shop.build("v2", { step: { afterMs: SECOND, isFailure: true } });
  t.like(await shop.up(fileOf("c2")), { status: 1, runs: { web: "v1", cache: "c1" } });
});

scenario("a pulled image stays when no old task passes, in all services that share it", async (t, shop) => {
  const fileOf = (version: string): File => ({ services: { web: routed(pulled(version)), api: pulled(version) } });
  await shop.given(fileOf("v1"));
  shop.define("v2", answering(500));
  const up = await shop.up(fileOf("v2"));
  t.like(up, { status: 1, runs: { web: "v2", api: "v2" } });
  t.regex(up.output, WAY_BACK);
});

scenario("a pulled image goes back while an old task passes", async (t, shop) => {
  await shop.given(only({ ...pulled("v1"), ...START_FIRST }));
  shop.define("v2", answering(500));
  t.like(await shop.up(only({ ...pulled("v2"), ...START_FIRST })), { status: 1, failedVisits: 0, runs: { web: "v1" } });
});

for (const [what, target, version] of [
  ["goes back in all services, although one of them writes to a volume", "/data", "v1"],
  ["stays in all services if one of them is a database server", "/var/lib/postgresql/data", "v2"],
] as const) {
  scenario(`a build ${what}`, async (t, shop) => {
    const file = {
      services: { web: routed({ ...BUILT, container_name: "web" }), api: { ...BUILT, volumes: [`data:${target}`] } },
      volumes: { data: {} },
    };
    await shop.given(file);
    shop.build("v2", answering(500));
    t.like(await shop.up(file), { status: 1, runs: { web: version, api: version } });
  });
}

for (const [command, flags] of [
  ["up", []],
  ["deploy", [UNDO]],
] as const) {
  const title = [command, ...flags].join(" ");

  scenario(`${title} keeps an exchanged list of a port's clients, and the rest goes back`, async (t, shop) => {
    const fileOf = (version: string, list: string): File => ({
      services: {
        web: routed({ ...configured(version), ports: ["8080:80"] }, { ...DEADLINE, "tswarm.allow-from": list }),
      },
    });
    await shop.given(fileOf("v1", "203.0.113.1"), command);
    shop.define("v2", answering(500));
    t.like(await shop[command](fileOf("v2", "203.0.113.2"), ...flags), { status: 1, answer: 200, runs: { web: "v1" } });
    t.is(shop.site.state.all("service")[0]!.spec!.annotations!.labels["tswarm.allow-from"], "203.0.113.2");
  });

  for (const [what, before] of Object.entries<Record<string, string>>({
    "an exchanged": { "tswarm.http.allow": "203.0.113.1" },
    "a new": {},
  })) {
    scenario(`${title} keeps ${what} list of a route's clients, and the rest goes back`, async (t, shop) => {
      await shop.given({ services: { web: routed(configured("v1"), { ...DEADLINE, ...before }) } }, command);
      shop.define("v2", answering(500));
      const web = routed(configured("v2"), { ...DEADLINE, "tswarm.http.allow": "203.0.113.2" });
      t.like(await shop[command]({ services: { web } }, ...flags), { status: 1, answer: 200, runs: { web: "v1" } });
      t.regex(routeTable(shop.site.state).routes[0]!.shares[0]!.rules!.allowed.join(), /^203\.0\.113\.2(\/32)?$/);
    });
  }

  scenario(`${title} names the secrets and the variables that go back, without their values`, async (t, shop) => {
    const fileOf = (version: string): File => ({
      ...only({
        image: "app:1",
        environment: { VERSION: version, API_TOKEN: `token-${version}`, ...(version === "v2" && { DEBUG: "1" }) },
        secrets: ["db_password"],
      }),
      secrets: { db_password: { file: shop.write("password", `password-${version}`) } },
    });
    await shop.given(fileOf("v1"), command);
    shop.define("v2", answering(500));
    const outcome = await shop[command](fileOf("v2"), ...flags);
    t.like(outcome, { status: 1, runs: { web: "v1" } });
    const afterFailure = outcome.output.slice(outcome.output.indexOf("500"));
    t.regex(afterFailure, /db_password/);
    t.regex(afterFailure, /API_TOKEN/);
    t.regex(afterFailure, /removes the newly added environment variable DEBUG/);
    t.notRegex(outcome.output, /token-v|password-v/);
  });
}

scenario("an undo keeps the login that the failed release has added", async (t, shop) => {
  await shop.given(ONE_REPLICA);
  shop.build("v2", answering(500));
  const web = routed(BUILT, { ...DEADLINE, "tswarm.http.basic-auth": "secret:users" });
  const secrets = { users: { file: shop.write("users", `${passwordLine("p1")}\n`) } };
  t.like(await shop.up({ services: { web }, secrets }), { status: 1, runs: { web: "v1" } });
  const { routes, passwordFiles } = routeTable(shop.site.state);
  const { secretId } = routes[0]!.shares[0]!.rules!.basicAuth!;
  t.is(passwordFiles.find((one) => one.secretId === secretId)?.text.trim(), passwordLine("p1"));
});

scenario("a rollback of a service does not return to the version that was undone", async (t, shop) => {
  await shop.given(ONE_REPLICA);
  shop.build("v2", crashing(100, NEVER));
  t.like(await shop.up(ONE_REPLICA), { status: 1, runs: { web: "v1" } });
  const rollback = await shop.tsctl("service", "rollback", "shop_web");
  t.like(rollback, { status: 1, started: "", failedVisits: 0, runs: { web: "v1" } });
  t.regex(rollback.output, /previous spec|earlier version/);
  shop.build("v3");
  t.like(await shop.up(ONE_REPLICA), { status: 0, runs: { web: "v3" } });
  t.like(await shop.tsctl("service", "rollback", "shop_web"), { status: 0, runs: { web: "v1" } });
});
