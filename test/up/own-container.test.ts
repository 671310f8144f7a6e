/** Which container the leader names for each task of a project, on a real manager with two nodes. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { afterForce, haveSameContainer } from "../../src/manager/features/stacks/containers/plan.js";
import { isOnNode } from "../../src/manager/task-rules/task-life.js";
import { taskIdOfContainer } from "../../src/model/labels/container-task.js";
import { TASK_LABEL, TASK_NAME_LABEL } from "../../src/model/labels/spec-labels.js";
import { CONTAINER_LABEL } from "../../src/model/labels/task-label.js";
import { isRunningWanted } from "../../src/model/task-states.js";
import { containerOf } from "../../src/model/workload.js";
import { execute } from "../cli/run.js";
import { TestCluster } from "../manager/test-cluster.js";

const { STARTING, RUNNING, FAILED } = TaskState;
const NOW = { failure_action: "continue", order: "start-first" };

/** A container has the id of the task for which it was created. */
const containerFor = (task: Task): string => task.annotations!.labels[CONTAINER_LABEL] ?? task.id;

async function startProject(t: ExecutionContext, deploy: object = {}) {
  t.timeout(300_000);
  const cluster = await TestCluster.start(t, 2);
  const { store } = cluster.manager;
  const started = new Set<string>();
  const overlaps: string[] = [];
  const living = () => store.view((read) => read.all("task").filter(isOnNode));
  const running = () =>
    living()
      .filter(isRunningWanted)
      .sort((a, b) => a.slot - b.slot || a.nodeId.localeCompare(b.nodeId));
  for (const agent of cluster.agents) {
    agent.outcome = (task) => (containerOf(task.spec)!.image.endsWith("slow") ? STARTING : RUNNING);
    agent.containerOf = (task, state) => {
      if (state === STARTING || state === RUNNING) {
        const isBusy = running().some((one) => one.id !== task.id && containerFor(one) === containerFor(task));
        if (isBusy) overlaps.push(task.id);
        started.add(task.id);
      }
      return started.has(task.id) ? containerFor(task) : undefined;
    };
  }
  const file = join(cluster.dir, "compose.yaml");
  const run = async (line: string) => {
    const { status, stderr } = await execute(["-s", cluster.socket, ...line.split(" ")]);
    t.is(status, 0, `${line}: ${stderr}`);
  };
  const compose = (words: string) => run(`-f ${file} ${words.replace(/^(up|start|restart)/, "$1 --verify 0s")}`);
  const policies = { update_config: NOW, rollback_config: NOW, restart_policy: { delay: "0s" } };
  const up = (image: string, flags = "") => {
    const web = { image, deploy: { ...policies, ...deploy } };
    writeFileSync(file, JSON.stringify({ name: "shop", services: { web } }));
    return compose(`up --resolve-image never ${flags}`.trim());
  };
  await up("web:1");
  const end = (task: Task) => cluster.agents.find(({ nodeId }) => nodeId === task.nodeId)!.report(task.id, FAILED);
  return {
    cluster,
    run,
    compose,
    up,
    living,
    running,
    end,
    async containers(): Promise<readonly string[]> {
      await cluster.until("no task starts or stops", () => living().length === running().length);
      t.deepEqual(overlaps, [], "no task starts while another runs in its container");
      return running().map(containerFor);
    },
    async crash() {
      const [task, ...others] = running();
      await end(task!);
      await cluster.until("it is replaced", () => running().filter(({ id }) => id !== task!.id).length > others.length);
    },
  };
}

for (const [title, deploy] of [
  ["a replica", {}],
  ["three replicas", { replicas: 3 }],
  ["a global service", { mode: "global" }],
] as const) {
  test(`${title}: the containers stay through a crash, a restart and a stop, without any history`, async (t) => {
    const { run, compose, up, containers, crash } = await startProject(t, deploy);
    await run("cluster update --task-history-limit 0");
    const first = await containers();
    for (const step of [
      crash,
      () => compose("restart"),
      () => run("service restart --verify 0s shop_web"),
      () => compose("stop").then(() => compose("start")),
      () => compose("stop").then(() => compose("restart")),
      () => compose("stop").then(() => up("web:1")),
      crash,
    ]) {
      await step();
      t.deepEqual(await containers(), first, String(step));
    }
  });
}

test("a change, a forced update and down give new containers", async (t) => {
  const { run, compose, up, containers } = await startProject(t);
  const seen = new Set(await containers());
  for (const step of [
    () => up("web:2"),
    () => up("web:2", "--force-recreate"),
    () => compose("restart").then(() => run("service update --force --verify 0s shop_web")),
    () => compose("stop").then(() => up("web:2", "--force-recreate")),
    () => compose("stop").then(() => up("web:3")),
    () => compose("down").then(() => up("web:3")),
  ]) {
    await step();
    const [container] = await containers();
    t.false(seen.has(container!), String(step));
    seen.add(container!);
  }
});

test("a replica that has run on another node does not return to its old container", async (t) => {
  const { cluster, run, running, containers } = await startProject(t);
  const [first] = await containers();
  for (const _ of ["there", "back"]) {
    const { nodeId } = running()[0]!;
    await run(`node update --availability drain ${nodeId}`);
    await cluster.until("it has moved", () => running().length === 1 && running()[0]!.nodeId !== nodeId);
    await run(`node update --availability active ${nodeId}`);
  }
  t.not((await containers())[0], first);
});

test("the container of an update that was undone before it took over is not the replica's", async (t) => {
  const { cluster, run, living, containers, crash } = await startProject(t);
  const first = await containers();
  await run("service update --detach --no-resolve-image --image web:slow shop_web");
  await cluster.until("the new task starts", () => living().some(({ status }) => status!.state === STARTING));
  await run("service rollback --detach shop_web");
  t.deepEqual(await containers(), first);
  await crash();
  t.deepEqual(await containers(), first);
});

test("stop keeps the container of a replica that has crashed, and start finds it in its slot", async (t) => {
  const { cluster, run, compose, running, containers, end } = await startProject(t, {
    replicas: 2,
    restart_policy: { delay: "1h" },
  });
  await end(running()[0]!);
  await cluster.until("the first replica is down", () => running().length === 1);
  await run("service scale --detach shop_web=1");
  const [second] = running();
  t.is(second!.slot, 2);
  await containers();
  await end(second!);
  await cluster.until("the second replica is down", () => running().length === 0);
  await compose("stop");
  await compose("start");
  t.deepEqual(await containers(), [containerFor(second!)]);
});

test("only restarts lie between the values of forceUpdate that share a container", (t) => {
  const same = (a: number, b: number, restarts: ReturnType<typeof afterForce>) =>
    haveSameContainer(
      Task.fromPartial({ spec: { forceUpdate: a } }),
      Task.fromPartial({ spec: { forceUpdate: b } }),
      restarts,
    );
  const twice = afterForce(afterForce(undefined, 3, 4, true), 4, 5, true);
  t.deepEqual([same(3, 5, twice), same(2, 3, twice), same(2, 2, undefined)], [true, false, true]);
  // The second restart is rolled back, and a forced update gets its value.
  const forced = afterForce(twice, 4, 5, false);
  t.deepEqual([same(3, 4, forced), same(4, 5, forced)], [true, false]);
  t.false(same(4, 6, afterForce(forced, 5, 6, true)));
});

test("a container's name tells the task that has started it last", (t) => {
  const [first, later] = ["a".repeat(25), "b".repeat(25)];
  const labels = { [TASK_LABEL]: first, [TASK_NAME_LABEL]: `web.1.${first}` };
  for (const [name, expected] of [
    [`/web.1.${first}`, first],
    [`/web.1.${later}`, later],
    [`/web.1.${later}-12345678`, later],
    [`/db.1.${later}`, first],
    ["/web.1.mine", first],
    [undefined, first],
  ] as const)
    t.is(taskIdOfContainer(labels, name), expected, name);
  t.is(taskIdOfContainer({}, `/web.1.${later}`), undefined);
});
