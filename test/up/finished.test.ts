/** Services that exit with 0 under Compose's meaning, on a real manager. */
import test, { type ExecutionContext } from "ava";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { app, startShop } from "../manager/deployments/shop.js";

async function startProject(t: ExecutionContext) {
  const shop = await startShop(t);
  const up = (services: object, flags = "", status = 0) =>
    shop.run(
      shop.deploy(services, flags, {}, "compose.yaml").replace(/^stack deploy(.*) -c (\S+) shop/, "up$1 -f $2 -p shop"),
      status,
    );
  return { ...shop, up };
}

const seed = (version: string, more: object = {}) => ({ image: `migrate:${version}`, ...more });

test("a seed runs once for each version, and is no problem", async (t) => {
  const { up, run, cluster, agent, migrations } = await startProject(t);
  for (const version of ["1", "1", "2", "2"]) await up({ seed: seed(version) });
  t.is((await run("service ls --format {{.Replicas}}")).stdout, "0/1 (1 completed)\n");
  t.regex((await run("service ls --format json")).stdout, /"update": ?"completed/);
  t.regex((await run("why shop_seed")).stdout, /1 of 1 replicas have completed/);
  await run("service update --force --verify 0s shop_seed");
  await cluster.join(2);
  await run(`node update --availability drain ${agent.nodeId}`);
  await cluster.manager.idle();
  t.is((await run("service ls --format {{.Replicas}}")).stdout, "0/1 (1 completed)\n");
  t.deepEqual(migrations(), ["migrate:1", "migrate:2", "migrate:2"]);
});

test("a seed that replaces a running task with start-first runs once", async (t) => {
  const { up, cluster, living, migrations } = await startProject(t);
  await up({ seed: { image: "web:1" } });
  await up({ seed: seed("1", { deploy: { update_config: { order: "start-first" } } }) });
  await cluster.until("the old task has stopped", () => living().length === 0);
  t.deepEqual(migrations(), ["migrate:1"]);
});

test("no undo runs an old seed, also when the new one fails", async (t) => {
  const { up, images, migrations } = await startProject(t);
  await up({ seed: seed("1"), web: app("web:1") });
  const { stderr } = await up(
    { seed: seed("2"), web: app("web:bad", { depends_on: ["seed"] }) },
    "--rollback-on-failure",
    1,
  );
  t.regex(
    stderr,
    /shop_seed is not rolled back, because it runs once and exits, and so counts as a database migration/,
  );
  const crashed = await up({ seed: seed("bad"), web: app("web:2") }, "--rollback-on-failure", 1);
  t.regex(crashed.stderr, /partly rolled back\n.*failed without an error message.*shop_seed is left at the failed/s);
  t.deepEqual(images(), ["migrate:bad", "web:1"]);
  t.deepEqual([...new Set(migrations().slice(2))], ["migrate:bad"]);
});

test("the undo of stack deploy leaves a completed one-shot that nothing awaits", async (t) => {
  const { run, deploy, migrations } = await startShop(t);
  await run(deploy({ seed: app("migrate:1") }));
  await run(
    deploy({ seed: app("migrate:2"), web: app("web:bad", { depends_on: ["seed"] }) }, "--rollback-on-failure"),
    1,
  );
  t.deepEqual(migrations(), ["migrate:1", "migrate:2"]);
});

test("a rollback skips a seed that finished after its deployment, and was removed since", async (t) => {
  const { up, run, settle, images } = await startProject(t);
  await up({ seed: seed("slow"), web: app("web:1") });
  await settle("migrate:slow", TaskState.COMPLETE);
  await up({ web: app("web:2") }, "--prune");
  await run("stack rollback --yes --verify 0s shop");
  t.deepEqual(images(), ["web:1"]);
});

test("a server whose new version exits with 0 can be rolled back", async (t) => {
  const { up, run, images } = await startProject(t);
  for (const image of ["web:1", "migrate:1"]) await up({ web: app(image) });
  await run("stack rollback --yes --verify 0s shop");
  t.deepEqual(images(), ["web:1"]);
});

test("up warns of a service with a port that has exited, and starts it again", async (t) => {
  const { up, migrations } = await startProject(t);
  const file = { web: seed("1", { ports: ["8080:80"] }) };
  t.regex((await up(file)).stderr, /shop_web has exited with status 0/);
  await up(file);
  t.deepEqual(migrations(), ["migrate:1", "migrate:1"]);
});

test('adding restart: "no" runs no finished seed or job again, and a job that fails under it is not retried', async (t) => {
  const { up, migrations, agent, cluster, untilBegun, living } = await startProject(t);
  const job = { deploy: { mode: "replicated-job" } };
  await up({ seed: seed("1"), job: seed("2", job) });
  const file = (version: string) => ({
    seed: seed("1", { restart: "no" }),
    job: seed(version, { ...job, restart: "no" }),
  });
  await up(file("2"));
  t.deepEqual(migrations().sort(), ["migrate:1", "migrate:2"]);
  const failing = up(file("slow"), "", 1);
  await untilBegun("migrate:slow");
  const { id, serviceId } = living().find(({ jobIteration }) => jobIteration)!;
  await agent.report(id, TaskState.FAILED, "task: non-zero exit (1)");
  await failing;
  t.is(cluster.tasks(serviceId).length, 2);
});
