/** Tests where `stack rollback` goes after changes by other clients, and after releases that did not converge. */
import test, { type ExecutionContext } from "ava";
import type { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { systemClock } from "../../src/async/clock.js";
import { containerOf } from "../../src/model/workload.js";
import { WITHOUT_HEARTBEATS } from "../manager/manager-group.js";
import { TestCluster } from "../manager/test-cluster.js";
import { pair, startReleasedShop } from "./released-shop.js";
import { start } from "./run.js";

const OUTCOMES: Readonly<Record<string, TaskState>> = { "web:bad": TaskState.FAILED, "web:slow": TaskState.STARTING };
const imageOf = ({ spec }: Task): string => containerOf(spec)!.image;
const outcome = (task: Task): TaskState => OUTCOMES[imageOf(task)] ?? TaskState.RUNNING;

/** Runs steps such as "deploy 1, update bad", and waits for the tasks of each. */
async function after(t: ExecutionContext, steps: string) {
  const shop = await startReleasedShop(t);
  const { cluster, deploy, succeed, service, images } = shop;
  cluster.agents[0]!.outcome = outcome;
  const file = (tag: string, failure_action: string) => ({
    web: { image: `web:${tag}`, deploy: { update_config: { failure_action }, restart_policy: { condition: "none" } } },
    worker: { image: `worker:${tag}` },
  });
  const actions: Readonly<Record<string, (tag: string) => Promise<unknown>>> = {
    deploy: (tag) => deploy(file(tag, "pause")),
    async undone(tag) {
      await deploy(file(tag, "rollback"));
      await cluster.until("the update is rolled back", () => images()[0] !== `web:${tag}`);
    },
    update: (tag) => succeed(`service update -d --no-resolve-image --image web:${tag} shop_web`),
    scale: (count) => succeed(`service scale -d shop_worker=${count}`),
    remove: () => succeed("service rm shop_worker"),
    rollback: () => succeed("stack rollback -d --yes shop"),
  };
  const hasSettled = (name: string): boolean => {
    const { id = "", spec } = service(name) ?? {};
    const isOwn = (task: Task) => imageOf(task) === containerOf(spec!.task)!.image;
    const tasks = cluster.tasks(id);
    const hasArrived = tasks.some((task) => isOwn(task) && task.status!.state === outcome(task));
    return !spec || (hasArrived && cluster.running(id).every(isOwn));
  };
  for (const step of steps.split(", ")) {
    const [action = "", tag = ""] = step.split(" ");
    await actions[action]!(tag);
    await cluster.until(`the tasks follow "${step}"`, () => ["web", "worker"].every(hasSettled));
    await cluster.pass(10_000);
  }
  return shop;
}

const TARGETS: readonly (readonly [steps: string, images: string])[] = [
  ["deploy 2, update 3, deploy 4", "web:3 worker:2"],
  ["deploy 2, update 3, deploy 4, rollback", "web:2 worker:2"],
  ["deploy 1, deploy 2, update 3", "web:2 worker:2"],
  ["deploy 1, deploy 2, remove", "web:2 worker:2"],
  ["deploy 1, deploy 2, scale 2", "web:1 worker:1"],
  ["deploy 1, update bad, deploy 3", "web:1 worker:1"],
  ["deploy 1, deploy bad, deploy 3", "web:1 worker:1"],
  ["deploy 1, deploy bad, update 3", "web:1 worker:1"],
  ["deploy 1, deploy slow, deploy 3", "web:1 worker:1"],
  ["deploy 1, undone bad, deploy 3", "web:1 worker:1"],
];

for (const [steps, expected] of TARGETS) {
  test(`after "${steps}" a rollback returns to ${expected}`, async (t) => {
    const { images } = await after(t, `${steps}, rollback`);
    t.is(images().join(" "), expected);
  });
}

test("what a rollback undoes is kept as a release", async (t) => {
  const { succeed, history, images } = await after(t, "deploy 1, update 2, rollback");
  t.deepEqual(await history("{{.State}}"), ["detached", "found", "detached"]);
  await succeed("stack rollback -d --yes --to 2 shop");
  t.deepEqual(images(), ["web:2", "worker:1"]);
});

test("a release whose tasks failed is restored only by its number", async (t) => {
  const { tsctl, succeed } = await after(t, "deploy bad, deploy 2");
  t.regex(
    (await tsctl("stack rollback --yes shop")).stderr,
    /has no earlier release that is known to have run successfully/,
  );
  t.is((await succeed("stack history shop")).stderr, "release 1 did not converge\n");
  await succeed("stack rollback --dry-run --to 1 shop");
});

test("the plan says what it skips and what it undoes", async (t) => {
  const { succeed } = await after(t, "deploy 1, deploy bad, update 3");
  t.regex(
    (await succeed("stack rollback --dry-run shop")).stdout,
    /^release 2 did not converge, and is skipped\nthe services were changed after release 2; the rollback undoes these changes/m,
  );
});

test("what --rollback-on-failure has restored is no new release", async (t) => {
  const cluster = await TestCluster.start(t, 1, { clock: systemClock, ...WITHOUT_HEARTBEATS });
  cluster.agents[0]!.outcome = outcome;
  const { tsctl, succeed, deploy, deployLine, history } = await startReleasedShop(t, cluster);
  const quick = { deploy: { update_config: { monitor: "1ms" }, restart_policy: { delay: "1ms" } } };
  const file = (tag: string) => ({
    web: { image: `web:${tag}`, ...quick },
    worker: { image: `worker:${tag}`, ...quick },
  });
  await deploy(file("1"), "--verify 0s");
  const line = deployLine(file("bad"), "--rollback-on-failure --verify 0s --timeout 60s");
  t.regex((await tsctl(line)).stderr, /^tsctl: .* failed, and was rolled back$/m);
  await deploy(pair(3));
  t.deepEqual(await history("{{.State}}"), ["deployed", "failed", "detached"]);
  t.regex((await succeed("stack rollback --dry-run shop")).stdout, /^roll back shop to release 1\n/);
});

for (const [part, needs, target] of [
  ["all", [], 3],
  ["half", ["web"], 1],
] as const) {
  test(`after ${part} of an interrupted deployment has converged, a later rollback goes to ${target}`, async (t) => {
    const { cluster, succeed, deploy, deployLine, service } = await after(t, "deploy 1");
    const file = { web: { image: "web:slow" }, worker: { image: "worker:2", depends_on: needs } };
    const running = start(["-s", cluster.socket, ...deployLine(file, "--verify 0s").split(" ")]);
    const has = (name: string, image: string, state: TaskState) =>
      cluster.tasks(service(name).id).find((task) => imageOf(task) === image && task.status!.state === state);
    const starting = () => has("web", "web:slow", TaskState.STARTING);
    await running.untilError("web: 0 of 1");
    await cluster.until(
      "the tasks start",
      () => !!starting() && (part === "half" || !!has("worker", "worker:2", TaskState.RUNNING)),
    );
    running.signal("SIGINT");
    await running.outcome;
    await cluster.agents[0]!.report(starting()!.id, TaskState.RUNNING);
    await cluster.untilRunning(service("web").id, 1);
    await cluster.pass(40_000);
    await deploy(pair(4));
    t.like(JSON.parse((await succeed("stack rollback --dry-run --format json shop")).stdout), { release: target });
  });
}
