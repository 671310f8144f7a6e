/** Tests what `tsctl why` says of stacks, and that its advice works. */
import test, { type ExecutionContext } from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { DeploymentPlan, DeploymentsService } from "../../../src/api/generated/tswarm/v1/deployments.js";
import { BeginReleaseRequest, ReleasesService } from "../../../src/api/generated/tswarm/v1/releases.js";
import { explanationPage } from "../../../src/cli/why/page.js";
import { describe } from "../../../src/diagnosis/explain/describe.js";
import { explain } from "../../../src/diagnosis/explain/explain.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { takeSnapshot } from "../../../src/diagnosis/take-snapshot.js";
import type { ReturningHost } from "../../../src/manager/docker-guards/feature-use.js";
import { observe } from "../../../src/manager/features/monitoring/notifications/conditions.js";
import { STACK_DEPLOYMENTS } from "../../../src/manager/features/stacks/deployments/feature.js";
import { deploymentsOf } from "../../../src/manager/features/stacks/deployments/records.js";
import { listServices } from "../../../src/operations/objects.js";
import { connect } from "../../dashboard/server/client.js";
import { app, chain, migrating, startShop } from "./shop.js";

const MINUTE_MS = 60_000;
const update = (name: string, tag: string) =>
  `service update -d --no-resolve-image --image ${name}:${tag} shop_${name}`;

async function start(t: ExecutionContext, services: object) {
  const shop = await startShop(t);
  const connection = connect(t, shop.cluster.socket);
  const now = () => shop.cluster.manager.store.clock.now();
  await shop.run(shop.deploy(services));
  await shop.cluster.pass(1000);
  return {
    ...shop,
    connection,
    now,
    why: async (name = "shop") => (await shop.run(`why --timeout 60s ${name}`)).stdout.replace(/\s+/g, " "),
    halves: async (laterMs = 0) =>
      findProblems(await takeSnapshot(connection, MINUTE_MS), now() + laterMs).filter(
        ({ kind }) => kind === "release-unfinished",
      ),
    async interrupt(line: string, image: string) {
      const client = shop.begin(line);
      await shop.untilBegun(image);
      await client.untilError("api: waits for");
      client.signal("SIGINT");
      await client.outcome;
      await shop.settle(image, TaskState.RUNNING);
      await shop.cluster.pass(1000);
    },
  };
}

test.serial("why tells what a deployment waits for, and how it ended without its terminal", async (t) => {
  const shop = await start(t, migrating("1", "1"));
  const client = shop.begin(shop.deploy(migrating("slow", "bad"), "--rollback-on-failure"));
  await client.untilError("web: waits for migrate");
  await shop.untilBegun("migrate:slow");
  client.signal("SIGHUP");
  t.regex(await shop.why(), /a deployment is running.* web waits for migrate to complete/);
  const onReturn = async () => [
    ...STACK_DEPLOYMENTS.use!.onReturn!({
      deployments: shop.cluster.manager.store.view(deploymentsOf),
    } as ReturningHost),
  ];
  t.like(await onReturn(), [{ subject: "stack shop", isRefusal: true }]);
  const second = shop.begin(shop.deploy(migrating("3", "3")));
  await second.untilError("waiting for the migration");
  t.regex(
    await shop.why(),
    /waits for release 2 to finish the migration of shop_migrate .* "tsctl service rm shop_migrate"/,
  );
  second.signal("SIGINT");
  await second.outcome;
  await shop.settle("migrate:slow", TaskState.COMPLETE);
  await shop.cluster.until("it is undone", () => shop.states().includes("ROLLED_BACK"));
  t.regex(
    await shop.why(),
    /release 2 \(.*\) failed, and was partly rolled back .*shop_web.* migration of shop_migrate has run/,
  );
  t.deepEqual([await shop.halves(), await onReturn()], [[], []]);
});

for (const [title, repair] of [
  ["its advice is followed", "stack rollback shop --yes --verify 0s"],
  ["another client completes it", update("api", "2")],
  ["another client takes it back", "service rollback -d shop_db"],
  ["a file says that it is meant", chain("slow", "1")],
] as const) {
  test.serial(`half a release is a problem until ${title}`, async (t) => {
    const shop = await start(t, chain("1", "1"));
    await shop.interrupt(shop.deploy(chain("slow", "2")), "db:slow");
    await shop.run("service scale -d shop_api=2");
    t.regex(
      await shop.why(""),
      /stack shop: it has only a part of release 2 .* shop_db, but was not completed for shop_api.* tsctl stack rollback shop/,
    );
    await shop.run(typeof repair === "string" ? repair : shop.deploy(repair));
    t.deepEqual(await shop.halves(), []);
  });
}

test.serial("a failed deployment leaves half a release for notifications, unless it is undone", async (t) => {
  const { connection, cluster, run, deploy, halves, now } = await start(t, chain("1", "1"));
  const file = { ...chain("2", "bad"), web: app("web:2", { depends_on: ["api"] }) };
  await run(deploy(file, "--rollback-on-failure"), 1);
  t.deepEqual(await halves(), []);
  await cluster.pass(1000);
  await run(deploy(file), 1);
  const { conditions } = observe(await takeSnapshot(connection, MINUTE_MS), await halves(), now());
  t.like(conditions, [{ subject: { kind: "stack", name: "shop" }, problem: { command: "tsctl stack rollback shop" } }]);
});

test.serial("half a rollback is a problem until it is repeated", async (t) => {
  const shop = await start(t, chain("1", "1"));
  await shop.run(shop.deploy(chain("2", "2")));
  shop.fates.set("db:1", TaskState.STARTING);
  await shop.interrupt("stack rollback --yes shop", "db:1");
  t.like(await shop.halves(), [{ affected: [{ name: "shop_api" }], command: "tsctl stack rollback shop" }]);
  await shop.run("stack rollback --yes --verify 0s shop");
  t.deepEqual([await shop.halves(), shop.images()], [[], ["api:1", "db:1"]]);
});

test.serial("the release of a vanished client is a problem after some minutes, for a day", async (t) => {
  const { connection, run, halves } = await start(t, chain("1", "1"));
  await connection.call(
    ReleasesService.begin,
    BeginReleaseRequest.fromPartial({ stack: "shop", origin: {}, changesServices: true }),
  );
  t.deepEqual(await halves(11 * MINUTE_MS), []);
  await run(update("db", "2"));
  const counts = [0, 11, 25 * 60].map(async (minutes) => (await halves(minutes * MINUTE_MS)).length);
  t.deepEqual(await Promise.all(counts), [0, 1, 0]);
});

test.serial("the advice for a bad version takes back its release, and names the pre-start step", async (t) => {
  const file = (db: string, api: string) => ({
    ...chain(db, api),
    db: app(`db:${db}`, { pre_start: [{ command: "migrate" }] }),
  });
  const { connection, run, deploy, now, images, cluster } = await start(t, file("1", "1"));
  await run(deploy(file("2", "bad")), 1);
  await cluster.pass(1000);
  const { problems } = describe(
    await takeSnapshot(connection, MINUTE_MS),
    { kind: "stack", id: "shop" },
    now() + MINUTE_MS,
  );
  t.like(problems, [{ subject: { name: "shop_api" }, command: "tsctl stack rollback shop" }]);
  t.regex(problems[0]!.cause, /the program or its settings.*a migration of shop_db has run since release 1/);
  await run("stack rollback shop --yes --verify 0s");
  t.deepEqual(images(), ["api:1", "db:1"]);
});

test.serial("a deployment that has not waited is not said to have succeeded", async (t) => {
  const shop = await start(t, { web: app("web:1") });
  t.regex(await shop.why(), /release 1 \([^)]*\) succeeded/);
  await shop.run(shop.deploy({ web: app("web:slow") }, "--detach"));
  t.regex(await shop.why(), /release 2 \([^)]*\) was started without waiting for its result/);
});

test.serial("an undo that has had to keep the only changed service is not called a rollback", async (t) => {
  const shop = await start(t, migrating("1", "1"));
  const { stderr } = await shop.run(shop.deploy(migrating("bad", "2"), "--rollback-on-failure"), 1);
  t.regex(stderr, /^tsctl: release 2 of shop failed, and was not rolled back$/m);
  const { summary } = describe(
    await takeSnapshot(shop.connection, MINUTE_MS),
    { kind: "stack", id: "shop" },
    shop.now(),
  );
  t.regex(summary, /its last deployment failed, and was not rolled back/);
});

test.serial("after Ctrl-C in an undo, the command and why both say that the rollback was interrupted", async (t) => {
  const shop = await start(t, { web: app("web:1") });
  shop.fates.set("web:1", TaskState.STARTING);
  const client = shop.begin(shop.deploy({ web: app("web:bad") }, "--rollback-on-failure"));
  await shop.untilState("ROLLING_BACK");
  await client.untilError("rolling back the stack");
  client.signal("SIGINT");
  t.regex((await client.outcome).stderr, /The automatic rollback was interrupted\./);
  t.regex(await shop.why(), /release 2 \([^)]*\) failed, and its rollback was interrupted/);
});

test.serial("a stack that another client has deployed is rolled back service by service", async (t) => {
  const { run } = await startShop(t);
  await run("service create -d --no-resolve-image -l com.docker.stack.namespace=shop --name shop_web --image web:1");
  const { stderr } = await run("stack rollback --yes shop", 1);
  t.regex(stderr, /has no earlier release, because tsctl has not deployed it.*tsctl service rollback SERVICE/s);
});

for (const name of ["web", "added"]) {
  test.serial(`why warns after a deployment has timed out, until shop_${name} has started`, async (t) => {
    const shop = await start(t, { web: app("web:1") });
    await shop.run(shop.deploy({ web: app("web:1"), [name]: app("web:slow") }, "--detach"));
    await shop.untilBegun("web:slow");
    await shop.cluster.pass(1000);
    // A short --timeout would also limit each call of tsctl.
    const [before] = await listServices(shop.connection, { names: [`shop_${name}`] });
    const services = [{ name: `shop_${name}`, key: name, before, spec: before!.spec }];
    const plan = DeploymentPlan.fromPartial({ stack: "shop", origin: {}, services, timeoutMs: 1 });
    await shop.connection.call(DeploymentsService.submit, { id: "brief", plan });
    await shop.untilState("FAILED");
    // By the clock of tsctl, the task would have been stuck for long.
    const page = async (): Promise<string> => {
      const snapshot = await takeSnapshot(shop.connection, MINUTE_MS);
      const explanation = await explain(shop.connection, snapshot, { kind: "stack", id: "shop" }, shop.now());
      return explanationPage(explanation, shop.now()).replace(/\s+/g, " ");
    };
    t.regex(
      await page(),
      new RegExp(`failed\\. Warning in stack shop: shop_${name} has not converged .* within .* tsctl why shop_${name}`),
    );
    await shop.settle("web:slow", TaskState.RUNNING);
    await shop.cluster.pass(1000);
    shop.fates.clear();
    await shop.run(`service scale -d shop_${name}=2`);
    t.regex(await page(), /its last deployment failed\. A change is under way/);
  });
}

test.serial("a removed service is missing until a file says otherwise, and is sent if another needs it", async (t) => {
  const file = { ...chain("1", "1"), ...migrating("1", "1") };
  const { connection, run, deploy, now } = await start(t, { ...file, old: app("old:1"), tool: app("tool:1") });
  const after = async (line: string): Promise<readonly string[]> => {
    await run(line);
    const snapshot = await takeSnapshot(connection, MINUTE_MS);
    const found = findProblems(snapshot, now()).filter(({ kind }) => kind === "service-missing");
    const sent = observe(snapshot, found, now()).conditions.length;
    return found.map(({ summary, command }) => `${summary}, ${sent} sent: ${command}`);
  };
  t.deepEqual(await after(deploy({ ...file, tool: app("tool:1") }, "--prune")), []);
  t.deepEqual(await after("service rm shop_tool"), [
    "service shop_tool is missing, although release 2 includes it, 0 sent: tsctl stack rollback --to 2 shop",
  ]);
  t.deepEqual(await after(deploy(file)), []);
  for (const line of ["service scale -d shop_db=0", "service rm shop_migrate", update("api", "2")])
    t.deepEqual(await after(line), [], line);
  t.deepEqual(await after("service rm shop_db"), [
    "service shop_db is missing, although release 2 includes it, 1 sent: tsctl stack deploy -c FILE shop",
  ]);
  t.deepEqual(await after(deploy(file)), []);
});
