/** The host names that nodes are told for the tasks of `tsctl up`, on a real manager. */
import test, { type ExecutionContext } from "ava";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { Node, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ConfigSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState, TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import type { LeaderContext } from "../../src/manager/feature.js";
import { HOSTNAMES, KEPT_HOSTNAMES } from "../../src/manager/features/stacks/hostnames/feature.js";
import { derivedName, mayFollow, withNameFor } from "../../src/manager/features/stacks/hostnames/plan.js";
import { startWhenDue } from "../../src/manager/orchestrator/restart.js";
import { successorLabels } from "../../src/manager/task-rules/task-succession.js";
import { HOSTNAME_LABEL } from "../../src/model/labels/task-label.js";
import { TAKEOVER_LABEL } from "../../src/model/stacks/takeover-record.js";
import { containerOf } from "../../src/model/workload.js";
import { serveVolumes } from "../cli/serve-volumes.js";
import { startShop } from "../manager/deployments/shop.js";

const { READY, RUNNING, FAILED, SHUTDOWN, REMOVE } = TaskState;
const FIRST = derivedName("shop_mq", "1");
const NOW = { failure_action: "continue" };

function mq(version: number, deploy: object = {}, more: object = {}): object {
  const policies = { update_config: NOW, rollback_config: NOW, restart_policy: { delay: "0s" } };
  return { mq: { image: `mq:${version}`, volumes: ["data:/data"], deploy: { ...policies, ...deploy }, ...more } };
}

async function startProject(t: ExecutionContext) {
  const shop = await startShop(t);
  const { cluster, agent, living } = shop;
  const { store } = cluster.manager;
  serveVolumes(t, cluster, new Set(["shop_data"]));
  const running = () => living().filter(({ status }) => status!.state === RUNNING);
  return {
    ...shop,
    async up(services: object) {
      const line = shop.deploy(services, "", { volumes: { data: {} } }, "compose.yaml");
      return shop.run(line.replace(/^stack deploy(.*) -c (\S+) shop/, "up$1 -f $2 -p shop"));
    },
    async names(): Promise<readonly string[]> {
      await cluster.until("no task starts or stops", () => living().length === running().length);
      const tasks = running().sort((a, b) => a.slot - b.slot);
      return tasks.map(({ id }) => containerOf(agent.tasks.get(id)!.spec)!.hostname);
    },
    async crash() {
      const { id } = running()[0]!;
      const count = running().length;
      await agent.report(id, FAILED);
      await cluster.until("it is replaced", () => running().filter((one) => one.id !== id).length === count);
    },
    /** Makes the tasks look as if a leader of 0.5.0 had left their names to the engine. */
    asOfRelease: () =>
      store.update((tx) => {
        HOSTNAMES.remove(tx, "shop_mq");
        for (const task of tx.all("task")) {
          const { [HOSTNAME_LABEL]: _, ...labels } = task.annotations!.labels;
          const value = { containerId: `c${task.slot}`.repeat(32), pid: 1, exitCode: 0 };
          const status = { ...task.status!, runtimeStatus: { $case: "container", value } as const };
          tx.update("task", { ...task, status, annotations: { ...task.annotations!, labels } });
        }
      }),
  };
}

for (const [title, deploy] of [
  ["a replica", {}],
  ["a replica with start-first", { update_config: { ...NOW, order: "start-first" } }],
  ["a replica that need not be alone", { labels: { "tswarm.at-most-one": "false" } }],
  ["a task of a global service", { mode: "global" }],
] as const) {
  test(`${title} keeps its host name through a crash, an update, a rollback and down`, async (t) => {
    const { up, run, names, crash } = await startProject(t);
    await up(mq(1, deploy));
    const first = await names();
    t.regex(first.join(), /^a[0-9a-f]{11}$/);
    for (const step of [
      crash,
      () => up(mq(2, deploy)),
      () => run("stack rollback --yes --verify 0s shop"),
      () => run("service update --force --verify 0s shop_mq"),
      () => run("down -p shop").then(() => up(mq(3, deploy))),
    ]) {
      await step();
      t.deepEqual(await names(), first);
    }
  });
}

test("replicas have different names, and a removed stack of new ones leaves no record", async (t) => {
  const { up, run, names, cluster } = await startProject(t);
  await up(mq(1, { replicas: 3 }));
  const first = await names();
  t.is(new Set(first).size, 3);
  await up(mq(2, { replicas: 1 }));
  await run("down -p shop");
  await up(mq(2, { replicas: 3 }));
  t.deepEqual((await names()).toSorted(), first.toSorted());
  await up({ other: { image: "mq:1", volumes: ["data:/data"] } });
  await run("down -p shop");
  t.is(
    cluster.manager.store.view((read) => HOSTNAMES.get(read, "shop_other")),
    undefined,
  );
});

test("the file's name wins, and other services have none", async (t) => {
  const { up, run, deploy, names } = await startProject(t);
  await up(mq(1, {}, { hostname: "own" }));
  t.deepEqual(await names(), ["own"]);
  await up(mq(1, {}, { volumes: ["data:/data:ro"] }));
  t.deepEqual(await names(), [""]);
  await run("down -p shop");
  await run(deploy(mq(1), "", { volumes: { data: {} } }));
  t.deepEqual(await names(), [""]);
});

test("a task that starts beside its predecessor does not get the name", async (t) => {
  const { up, names, crash } = await startProject(t);
  const beside = { labels: { "tswarm.at-most-one": "false" }, update_config: { ...NOW, order: "start-first" } };
  await up(mq(1, beside));
  await up(mq(2, beside));
  t.deepEqual(await names(), [""]);
  await crash();
  t.deepEqual(await names(), [FIRST]);
});

for (const next of ["an update", "down", "scaling to 0", "the loss of the history"] as const) {
  test(`a task of 0.5.0 runs on, and its name outlasts ${next}`, async (t) => {
    const { up, run, names, living, asOfRelease, cluster } = await startProject(t);
    const { store } = cluster.manager;
    await up(mq(1));
    await asOfRelease();
    const [{ id }] = living() as [Task];
    await up(mq(1));
    t.deepEqual(
      living().map((task) => task.id),
      [id],
    );
    if (next === "down") await run("down -p shop");
    if (next === "scaling to 0") await run("service scale --verify 0s shop_mq=0");
    if (next === "the loss of the history") {
      await KEPT_HOSTNAMES.leader!({ store } as LeaderContext).adopt!();
      await store.update((tx) => tx.remove("task", id));
    }
    await up(mq(2, { replicas: 1 }));
    t.deepEqual(await names(), ["c1c1c1c1c1c1"]);
  });
}

test("replicas get the names of the containers that are taken over", async (t) => {
  const { run, up, names, cluster, agent } = await startProject(t);
  await up(mq(1));
  const { spec } = cluster.manager.store.view((read) => read.all("service"))[0]!;
  await run("down -p shop");
  const hostnames = ["one", "one", "{{bad}}", "two"].map((hostname) => ({ service: "shop_mq", hostname }));
  const labels = { [TAKEOVER_LABEL]: JSON.stringify({ nodeId: agent.nodeId, hostnames }) };
  const config = ConfigSpec.fromPartial({ annotations: { name: "shop.takeover", labels }, data: Buffer.from("-") });
  await cluster.call(ControlService.createConfig, { spec: config });
  const task = { ...spec!.task!, networks: [] };
  const { id } = await cluster.createService({ ...spec!, task, mode: { $case: "replicated", value: { replicas: 3 } } });
  await cluster.untilRunning(id, 3);
  t.deepEqual(await names(), ["one", "two", derivedName("shop_mq", "3")]);
});

const taskOf = (more: Parameters<typeof Task.fromPartial>[0]): Task =>
  Task.fromPartial({ serviceId: "s", slot: 1, serviceAnnotations: { name: "shop_mq" }, ...more });

for (const [title, replicas, expected] of [
  ["continues the slot that was open last", 1, "b"],
  ["keeps its own name if that comes back too", 2, "a"],
  ["keeps its own name if the data is its own", 0, "a"],
] as const) {
  test(`a new slot ${title}`, (t) => {
    const before = [
      { slot: "2", hostname: "b" },
      { slot: "1", hostname: "a" },
    ];
    const task = taskOf({ desiredState: RUNNING });
    const names = withNameFor(before, task, [task], replicas);
    t.is(names.find(({ slot }) => slot === "1")?.hostname, expected);
    t.deepEqual(names.map(({ slot }) => slot).sort(), ["1", "2"]);
  });
}

const AFTER = { desiredState: READY, annotations: { labels: successorLabels("old", true) } };
const GONE = { serviceId: "removed", desiredState: REMOVE };
for (const [title, task, holder, node, isExclusive, may] of [
  ["one that it waits for", AFTER, { desiredState: RUNNING }, NodeState.READY, false, true],
  ["one that stops", { desiredState: READY }, { desiredState: SHUTDOWN }, NodeState.READY, false, true],
  ["one that runs on", { desiredState: READY }, { desiredState: RUNNING }, NodeState.READY, false, false],
  ["one on a lost node", AFTER, { desiredState: SHUTDOWN }, NodeState.DOWN, false, false],
  ["one on a lost node, in an exclusive slot", AFTER, { desiredState: RUNNING }, NodeState.DOWN, true, true],
  ["one of a removed service", AFTER, GONE, NodeState.READY, true, false],
  ["one of a removed service on a lost node, after a restore", AFTER, GONE, NodeState.DOWN, true, true],
] as const) {
  test(`a task ${may ? "gets" : "does not get"} the name of ${title}`, (t) => {
    const where = Node.fromPartial({ status: { state: node } });
    t.is(mayFollow(taskOf(task), taskOf({ id: "old", ...holder }), where, isExclusive), may);
  });
}

test("a task waits without a limit for the one whose name it has", (t) => {
  const starts = (hostname: string) => {
    const named = (name: string) => ({ annotations: { labels: { [HOSTNAME_LABEL]: name } }, nodeId: "n" });
    const old = taskOf({ id: "old", desiredState: SHUTDOWN, status: { state: RUNNING }, ...named("a") });
    const task = taskOf({ id: "new", desiredState: READY, ...named(hostname) });
    const context = { nowMs: 1e12, node: () => undefined };
    return startWhenDue({ number: 1, nodeId: "", tasks: [old, task] }, task, context).steps.length > 0;
  };
  t.deepEqual(["a", ""].map(starts), [false, true]);
});
