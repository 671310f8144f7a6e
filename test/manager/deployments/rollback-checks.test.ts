/** Tests that a rollback passes the checks of a deployment, and that an undo says how it has ended. */

import test, { type ExecutionContext } from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { serveVolumes } from "../../cli/serve-volumes.js";
import { AFTER_MIGRATION, app, startShop } from "./shop.js";

const VOLUMES = { volumes: { data: {}, other: {} } };
const ROLLBACK = "stack rollback --yes --verify 0s shop";
const file = (db: string, web: string, more: object = { volumes: ["data:/data"] }) => ({
  db: app(`db:${db}`, more),
  web: app(`web:${web}`, { depends_on: ["db"] }),
});

async function startWithVolumes(t: ExecutionContext) {
  const shop = await startShop(t);
  const disk = new Set(["shop_data", "shop_other"]);
  serveVolumes(t, shop.cluster, disk);
  const why = async () => (await shop.run("why --timeout 60s")).stdout.replace(/\s+/g, " ");
  return { ...shop, disk, why };
}

test("a rollback whose task would wait for its volume is refused, and is not advised until it can work", async (t) => {
  const { run, deploy, images, why, cluster } = await startWithVolumes(t);
  await run(deploy(file("1", "1"), "", VOLUMES));
  await cluster.pass(1000);
  await run(deploy(file("bad", "2"), "", VOLUMES), 1);
  await run("node update --availability pause host1");
  const wait =
    /service shop_db: a new task cannot start yet, because volume shop_data is on node host1, which is paused/;
  t.regex((await run(deploy(file("1", "1"), "--strict", VOLUMES), 1)).stderr, wait);
  for (const flags of ["", "--detach", "--dry-run"]) {
    const { stdout, stderr } = await run(`${ROLLBACK} ${flags}`, 1);
    t.regex(stderr, wait);
    t.regex(oneLine(stdout + stderr), /^tsctl: nothing was changed: .* --allow-pending\n$/);
  }
  t.deepEqual(images(), ["db:bad", "web:1"]);
  t.regex((await run(`${ROLLBACK} --dry-run --allow-pending`)).stderr, wait);
  const refused = await why();
  t.regex(refused, /A rollback to release 1 is not possible now, and "tsctl stack rollback --dry-run --to 1 shop"/);
  t.regex((await run("stack rollback --dry-run --to 1 shop", 1)).stderr, wait);
  t.notRegex(refused, /tsctl (stack|service) rollback(?! --dry-run)/);
  await run("node update --availability active host1");
  t.regex(await why(), /tsctl stack rollback shop/);
  await run(ROLLBACK);
  t.deepEqual(images(), ["db:1", "web:1"]);
});

test("a rollback is refused when its volume is missing, or no node meets its constraints", async (t) => {
  const { run, deploy, images, disk } = await startWithVolumes(t);
  const placed = { ...app("api:1"), deploy: { placement: { constraints: ["node.labels.ssd==yes"] } } };
  await run("node update --label-add ssd=yes host1");
  await run(deploy({ ...file("1", "1"), api: placed }, "", VOLUMES));
  await run(deploy(file("2", "2"), "--prune", VOLUMES));
  await run("node update --label-rm ssd host1");
  disk.clear();
  const { stderr } = await run(ROLLBACK, 1);
  t.regex(stderr, /service shop_db: volume shop_data is missing on node host1, so no task can start/);
  t.regex(
    oneLine(stderr),
    /\ntsctl: service shop_api cannot run, because no node meets its constraints \(node.labels.ssd==yes\)/,
  );
  t.regex(oneLine(stderr), /\ntsctl: nothing was changed, because of the obstacles above; .* --allow-pending\n$/);
  t.deepEqual(images(), ["db:2", "web:2"]);
});

test("other warnings of a deployment stop a rollback only with --strict", async (t) => {
  const { run, deploy, images } = await startWithVolumes(t);
  await run(deploy(file("1", "1"), "", VOLUMES));
  await run(deploy(file("2", "2", { volumes: ["other:/data"] }), "", VOLUMES));
  const warning = /service shop_db: this change unmounts volume shop_other/;
  const strict = await run(`${ROLLBACK} --strict`, 1);
  t.regex(strict.stderr, warning);
  t.deepEqual([strict.stdout, images()], ["", ["db:2", "web:2"]]);
  t.regex((await run(ROLLBACK)).stderr, warning);
  t.deepEqual(images(), ["db:1", "web:1"]);
});

test("an undo that has paused is a failure, and nothing says that it was rolled back", async (t) => {
  const { run, deploy, fates, states } = await startShop(t);
  const pausing = { update_config: { monitor: "0s" }, rollback_config: { monitor: "1m" } };
  const web = (tag: string) => ({ web: { image: `web:${tag}`, deploy: pausing } });
  await run(deploy(web("1")));
  fates.set("web:1", TaskState.FAILED);
  const { stderr } = await run(deploy(web("bad"), "--rollback-on-failure"), 1);
  t.regex(
    stderr,
    /the automatic rollback failed too\n.*The rollback of service shop_web is paused\.\n.*tsctl why shop/s,
  );
  t.is(stderr.match(/tsctl why shop/g)?.length, 1);
  t.notRegex(stderr, /tsctl stack rollback/);
  t.deepEqual(states(), ["SUCCEEDED", "FAILED"]);
  const why = (await run("why --timeout 60s shop")).stdout.replace(/\s+/g, " ");
  t.regex(why, /failed, and could not be rolled back/);
  const others = await Promise.all(["stack history shop", "events --until 0s"].map((line) => run(line)));
  t.notRegex([stderr, why, ...others.map(({ stdout }) => stdout)].join(), /was rolled back|shop_web rolled back/);
});

const REPEATS = /cannot roll back service \w+\n.*would run its earlier version again/s;

test("no rollback of a service runs an earlier migration again, however much history is left", async (t) => {
  const { run, deploy, migrations, images } = await startShop(t);
  await run("cluster update --task-history-limit 1");
  for (const tag of ["1", "2", "3"])
    await run(deploy({ migrate: app(`migrate:${tag}`), web: app(`web:${tag}`, AFTER_MIGRATION) }));
  for (const line of ["rollback", "rollback --to 1", "update --rollback"])
    t.regex((await run(`service ${line} --detach shop_migrate`, 1)).stderr, REPEATS);
  await run("service rollback --verify 0s shop_web");
  await run("service update --detach --label-add note=x shop_migrate");
  await run("service rollback --detach shop_migrate");
  t.deepEqual(images(), ["migrate:3", "web:2"]);
  t.deepEqual(migrations(), ["migrate:1", "migrate:2", "migrate:3"]);
});

test("a job is rolled back only to a version that has never completed", async (t) => {
  const { run, fates, migrations } = await startShop(t);
  const flags = "--no-resolve-image --verify 0s";
  fates.set("job:1", TaskState.FAILED);
  await run(`service create ${flags} --name job --mode replicated-job --restart-condition none job:1`, 1);
  await run(`service update ${flags} --image job:2 job`);
  fates.clear();
  await run("service rollback --verify 0s job");
  for (const line of ["rollback", "rollback --to 2"])
    t.regex((await run(`service ${line} --detach job`, 1)).stderr, REPEATS);
  t.deepEqual(migrations(), ["job:1", "job:2", "job:1"]);
});

test("a service that a rollback creates again does not repeat its pre-start steps", async (t) => {
  const { run, deploy, migrations, living } = await startShop(t);
  await run(deploy({ web: app("web:1", { pre_start: [{ image: "migrate:1" }] }) }));
  await run(deploy({ api: app("api:1") }, "--prune"));
  t.regex((await run(ROLLBACK)).stdout, /create service shop_web: its pre-start steps do not run again/);
  t.true(living().some(({ serviceAnnotations }) => serviceAnnotations?.name === "shop_web"));
  t.deepEqual(migrations(), ["migrate:1"]);
});
