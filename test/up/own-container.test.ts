/** Which container the leader names for each task of a project, on a real manager with two nodes. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Node, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState, TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { afterForce, haveSameContainer } from "../../src/manager/features/stacks/containers/plan.js";
import { NO_TASK_HOOKS } from "../../src/manager/orchestrator/task-hooks.js";
import { FORMER_NODE_WAIT_MS, isComingBack } from "../../src/manager/scheduler/former-node.js";
import { NodeEntry } from "../../src/manager/scheduler/node-entry.js";
import { requirementsOf } from "../../src/manager/scheduler/requirements.js";
import { isOnNode } from "../../src/manager/task-rules/task-life.js";
import { taskIdOfContainer } from "../../src/model/labels/container-task.js";
import { TASK_LABEL, TASK_NAME_LABEL } from "../../src/model/labels/spec-labels.js";
import { CONTAINER_LABEL } from "../../src/model/labels/task-label.js";
import { taskRefusal } from "../../src/model/status/task-report.js";
import { isRunningWanted } from "../../src/model/task-states.js";
import { containerOf } from "../../src/model/workload.js";
import { execute } from "../cli/run.js";
import { TestCluster } from "../manager/test-cluster.js";

const { STARTING, RUNNING, FAILED } = TaskState;
const NOW = { failure_action: "continue", order: "start-first" };

/** A container has the id of the task for which it was created. */
const containerFor = (task: Task): string => task.annotations!.labels[CONTAINER_LABEL] ?? task.id;

async function startProject(t: ExecutionContext, deploy: object = {}, others: object = {}) {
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
    writeFileSync(file, JSON.stringify({ name: "shop", services: { web, ...others } }));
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

/** The engine of a node on which Docker is away, or has not passed its test. */
const NO_DOCKER = { plugins: [{ type: "Runtime", name: "process" }] };

/** Starts a project, and ends a replica after its node has registered again without Docker, as after a reboot. */
async function reboot(t: ExecutionContext, deploy: object = {}, others: object = {}) {
  const { cluster, running, containers, end } = await startProject(t, deploy, others);
  await containers();
  const task = running().find(({ serviceAnnotations }) => serviceAnnotations!.name === "shop_web")!;
  const agent = cluster.agents.find(({ nodeId }) => nodeId === task.nodeId)!;
  const register = async (more: typeof agent.more) => {
    agent.more = more;
    await agent.start();
    await cluster.manager.idle();
  };
  const next = () => cluster.tasks(task.serviceId).find(({ id, slot }) => slot === task.slot && id !== task.id);
  const waits = () => taskRefusal(next()?.status).hold?.kind === "container";
  await register({ engine: NO_DOCKER });
  await end(task);
  await cluster.until("the next task waits for the node", waits);
  return {
    cluster,
    agent,
    register,
    waits,
    async successor(): Promise<{ hasMoved: boolean; isInOldContainer: boolean }> {
      await cluster.until("the next task runs", () => next()!.status!.state === RUNNING);
      return { hasMoved: next()!.nodeId !== task.nodeId, isInOldContainer: containerFor(next()!) === task.id };
    },
  };
}

for (const [title, deploy, others] of [
  ["a replica", {}, {}],
  ["one of three replicas", { replicas: 3 }, {}],
  [
    "a replica with a sidecar",
    { update_config: {}, rollback_config: {} },
    { side: { image: "side:1", network_mode: "service:web" } },
  ],
] as const) {
  test(`after a reboot, ${title} waits for the engine that has its container`, async (t) => {
    const { register, successor } = await reboot(t, deploy, others);
    await register({});
    t.deepEqual(await successor(), { hasMoved: false, isInOldContainer: true });
  });
}

test("a replica stops waiting for its container when the node is declared down", async (t) => {
  const { cluster, agent, successor } = await reboot(t);
  await cluster.pass(
    FORMER_NODE_WAIT_MS / 2,
    cluster.agents.filter((one) => one !== agent),
  );
  t.deepEqual(await successor(), { hasMoved: true, isInOldContainer: false });
});

test("a replica waits only a minute for an engine that stays away", async (t) => {
  const { cluster, waits, successor } = await reboot(t);
  await cluster.pass(FORMER_NODE_WAIT_MS - 5000);
  t.true(waits());
  await cluster.pass(5000);
  t.deepEqual(await successor(), { hasMoved: true, isInOldContainer: false });
});

test("a replica waits for what a node gets back by itself, and for nothing else", (t) => {
  const { READY, DISCONNECTED, UNKNOWN, DOWN } = NodeState;
  const description = { engine: NO_DOCKER };
  for (const [title, state, more, constraints, expected] of [
    ["ready", READY, {}, [], false],
    ["without a session", DISCONNECTED, {}, [], true],
    ["not heard of by a new leader", UNKNOWN, {}, [], true],
    ["without an engine", READY, { description }, [], true],
    ["down", DOWN, {}, [], false],
    ["paused", READY, { description, spec: { availability: Availability.PAUSE } }, [], false],
    ["drained", UNKNOWN, { spec: { availability: Availability.DRAIN } }, [], false],
    ["ruled out", READY, { description }, ["node.id!=a"], false],
  ] as const) {
    const entry = new NodeEntry("a", 0, 0);
    entry.setNode(Node.fromPartial({ id: "a", status: { state }, ...more }));
    const runtime = { $case: "container", value: { image: "web:1" } } as const;
    const task = Task.fromPartial({ spec: { runtime, placement: { constraints: [...constraints] } } });
    t.is(isComingBack(entry, requirementsOf(task, "spread", NO_TASK_HOOKS)), expected, title);
  }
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
