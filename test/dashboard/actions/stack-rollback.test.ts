/** Tests the page of a stack and its rollback, with a manager in this process. */
import test from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { type ActionContext, OutdatedPlanError } from "../../../src/dashboard/actions/prepared-action.js";
import { prepareStackAction } from "../../../src/dashboard/actions/stack-actions.js";
import type { ActionPlan } from "../../../src/dashboard/protocol.js";
import type { StackData } from "../../../src/dashboard/views/stack.js";
import { withAuthor } from "../../../src/operations/author.js";
import { app, chain, startShop } from "../../manager/deployments/shop.js";
import { connect, serve } from "../server/client.js";

const action = { kind: "roll-back-stack", stack: "shop" } as const;

test.serial("only the plan that was shown is applied, in the name of its author", async (t) => {
  const { cluster, run, deploy, images, states, untilState } = await startShop(t);
  await run(deploy({ web: app("web:1", { ports: ["8080:80"] }) }));
  await run(deploy({ web: app("web:2"), extra: app("extra:2") }));
  const connection = withAuthor(connect(t, cluster.socket), { kind: "token", name: "ann" });
  const { client } = await serve(t, cluster.socket, { connection });
  const { body: plan } = await client.post<ActionPlan>("plan", action);
  t.is(plan.command, "tsctl stack rollback --to 1 shop");
  t.like(plan.changes, [{ field: "shop_web: image", before: "web:2", after: "web:1" }]);
  t.regex(plan.effects.join(), /remove service shop_extra/);
  t.regex(plan.effects.join(), /shop_web stays closed where it was closed since: port 8080/);

  const overtaken = await prepareStackAction({ connection } as ActionContext, action);
  await run("service update -d --env-add A=1 shop_web");
  t.is((await client.post("apply", { action, basis: plan.basis })).status, 409);
  await t.throwsAsync(overtaken.apply(), { instanceOf: OutdatedPlanError });
  t.deepEqual([images(), states().at(-1)], [["extra:2", "web:2"], "OUTDATED"]);

  const named = { ...action, release: 1 };
  const { basis } = (await client.post<ActionPlan>("plan", named)).body;
  t.like(await client.post("apply", { action: named, basis }), { status: 200 });
  await untilState("SUCCEEDED");
  t.deepEqual(images(), ["web:1"]);
  t.regex((await run("stack history shop")).stdout, /ann.* deployed +rollback to 1\n$/);
});

test.serial("a viewer sees a failed deployment without its values, and cannot roll back", async (t) => {
  const { cluster, agent, living, run, begin, deploy, untilBegun } = await startShop(t);
  await run(deploy({ web: app("web:1") }));
  const added = app("api:slow", { environment: { KEY: "private-key" } });
  const deploying = begin(deploy({ web: app("web:1"), api: added }, "--rollback-on-failure"));
  await untilBegun("api:slow");
  const task = living().find(({ serviceAnnotations }) => serviceAnnotations?.name === "shop_api")!;
  await agent.report(task.id, TaskState.FAILED, "private-key is wrong");
  await deploying.outcome;
  const { client, logged } = await serve(t, cluster.socket, { session: { name: "eve", role: "viewer" } });
  const tab = await client.open({ view: "services", stack: "shop" });
  t.teardown(() => tab.close());
  t.like(await tab.first("releases"), [
    { status: { text: "failed" }, isCurrent: false },
    { number: 1, obstacle: "", isCurrent: true },
  ]);
  await cluster.until("the failure is shown", () => /was rolled back.*shop_api/.test(JSON.stringify(tab.of("stack"))));
  t.notRegex(JSON.stringify(tab.messages), /private-key/);
  t.is((await client.post("plan", action)).status, 403);
  t.deepEqual(logged, []);
});

test.serial("the plan of a rollback sums up its changes without digests", async (t) => {
  const { cluster, run, deploy } = await startShop(t);
  const pinned = (digit: string) => `web:latest@sha256:${digit.repeat(64)}`;
  await run(deploy({ web: app(pinned("1")) }));
  await run(deploy({ web: app(pinned("2"), { environment: { MODE: "new" } }) }));
  const { client } = await serve(t, cluster.socket);
  const { effects, changes, foldsChanges } = (await client.post<ActionPlan>("plan", action)).body;
  t.true(foldsChanges);
  t.is(effects[1], "update service shop_web: the image of that release, env MODE");
  t.like(changes[0], { before: pinned("2"), after: pinned("1") });
});

test.serial("a release that has failed halfway is one problem on the page of its stack", async (t) => {
  const { cluster, agent, living, run, begin, deploy, untilBegun } = await startShop(t);
  await run(deploy(chain("1", "1")));
  const deploying = begin(deploy({ ...chain("slow", "2"), db: { image: "db:slow" } }));
  await untilBegun("db:slow");
  const task = living().find(({ serviceAnnotations }) => serviceAnnotations?.name === "shop_db")!;
  await agent.report(task.id, TaskState.FAILED, "task: non-zero exit (1)");
  await deploying.outcome;
  const { client } = await serve(t, cluster.socket);
  const tab = await client.open({ view: "services", stack: "shop" });
  t.teardown(() => tab.close());
  await cluster.until("the release is reported", () => JSON.stringify(tab.of("stack")).includes("release-unfinished"));
  const { problems } = tab.of("stack").at(-1) as StackData;
  t.is(problems.length, 1);
  t.like(problems[0], { subject: { name: "shop_db" }, related: [{ kind: "release-unfinished" }] });
});
