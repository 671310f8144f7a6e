/** Tests that an update keeps a task whose pre_stop fails, and that nothing else waits for the hook. */
import test, { type ExecutionContext } from "ava";
import {
  UpdateConfig_FailureAction as FailureAction,
  UpdateConfig_UpdateOrder as Order,
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { BUDGET_LABEL } from "../../../src/model/budgets/budget-labels.js";
import { PRE_STOP_FAILURE_LABEL, preStopAnswer, preStopRequest } from "../../../src/model/hooks/early-pre-stop.js";
import { HOOK_LABEL } from "../../../src/model/hooks/lifecycle-hooks.js";
import { readReport, writeReport } from "../../../src/model/status/task-report.js";
import { startedUpdate } from "../../../src/model/status/update-report.js";
import { containerOf } from "../../../src/model/workload.js";
import { imageOf, member, setReadiness } from "../budgets/members.js";
import { type SpecDraft, specOf, VolumeWorld } from "../volumes/volume-world.js";

const PAUSE = { [PRE_STOP_FAILURE_LABEL]: "pause" };
const FAILURE = "task: pre_stop hook 1 exited with status 3: a secret";
const WHILE_MS = 12_000;

type Change = SpecDraft & { readonly hook?: string; readonly isRollback?: true };

async function begin(t: ExecutionContext, draft: SpecDraft = {}) {
  const world = await VolumeWorld.of(t);
  await world.deploy("db", { replicas: 0, volumes: [] });
  const service = () => world.store.view((read) => read.get("service", world.idOf("db")))!;
  const deploy = async ({ hook = "hand-over", isRollback, ...change }: Change) => {
    const spec = specOf("db", { volumes: [], labels: PAUSE, ...draft, ...change });
    Object.assign(containerOf(spec.task)!.labels, { [HOOK_LABEL.pre_stop]: hook });
    const updateStatus =
      isRollback && startedUpdate(UpdateState.ROLLBACK_STARTED, { kind: "rolling-back" }, world.clock.now());
    const before = service();
    const specVersion = { index: before.specVersion!.index + 1 };
    await world.store.update((tx) =>
      tx.update("service", { ...before, spec, previousSpec: before.spec, specVersion, updateStatus }),
    );
    await world.pass(WHILE_MS);
  };
  const asked = () => world.running("db").filter(preStopRequest);
  const answer = async (failure: string) => {
    const task = asked()[0]!;
    const step = preStopAnswer(preStopRequest(task)!, readReport({ err: failure }).failure);
    await world.report(task, TaskState.RUNNING, "", writeReport({ step, readiness: "primary" }).message);
    await world.pass(WHILE_MS);
  };
  await deploy({});
  const images = () => world.running("db").map(imageOf);
  return { world, deploy, asked, answer, images, status: () => service().updateStatus };
}

for (const order of [Order.STOP_FIRST, Order.START_FIRST]) {
  test(`${Order[order]}: a failure keeps the task, also under a new leader, and the next update asks again`, async (t) => {
    const update = { order, parallelism: 1, failureAction: FailureAction.ROLLBACK };
    const { world, deploy, asked, answer, images, status } = await begin(t, { update });
    const { id } = member(world, 1);
    await deploy({ image: "two" });
    await world.beginTerm();
    await answer(FAILURE);
    await world.beginTerm();
    await world.pass(WHILE_MS);
    t.like(status(), {
      state: UpdateState.PAUSED,
      message:
        "update paused because db.1 has not handed over, and keeps running: pre_stop hook 1 exited with status 3",
    });
    t.deepEqual(
      world.running("db").map((task) => task.id),
      [id],
    );
    t.deepEqual(asked(), []);
    await deploy({ image: "two" });
    await answer("");
    t.deepEqual(images(), ["two"]);
    t.like(status(), { state: UpdateState.COMPLETED });
  });
}

const WAYS_OUT: Readonly<Record<string, Change>> = {
  "a rollback": { isRollback: true },
  "a new hook": { hook: "repaired" },
  "the value continue": { labels: { [PRE_STOP_FAILURE_LABEL]: "continue" } },
};

for (const [title, change] of Object.entries(WAYS_OUT)) {
  test(`${title} replaces a task that cannot hand over`, async (t) => {
    const { deploy, answer, images } = await begin(t);
    await deploy({ image: "two" });
    await answer(FAILURE);
    await deploy({ image: "three", ...change });
    t.deepEqual(images(), ["three"]);
  });
}

test("neither an unhealthy task nor one on a drained node is kept", async (t) => {
  const { world, deploy, images } = await begin(t);
  await setReadiness(world, member(world, 1), "unhealthy");
  await deploy({ image: "two" });
  t.deepEqual(images(), ["two"]);
  await deploy({ image: "three" });
  await world.setNode(member(world, 1).nodeId, "drained");
  await world.pass(WHILE_MS);
  t.deepEqual(images(), ["three"]);
});

test("no task hands over while the budget keeps it from stopping", async (t) => {
  const labels = { ...PAUSE, [BUDGET_LABEL]: "1" };
  const draft = { replicas: 3, volumes: ["db-{{.Task.Slot}}"], labels, update: { parallelism: 2 } };
  const { world, deploy, asked } = await begin(t, draft);
  const { nodeId } = member(world, 1);
  await world.setNode(nodeId, "drained");
  await deploy({ image: "two" });
  t.deepEqual(asked(), []);
  await world.setNode(nodeId, "up");
  await world.pass(WHILE_MS);
  t.not(asked().length, 0);
});

test("a task on a node that would never answer pauses the update", async (t) => {
  const { world, deploy, images, status } = await begin(t);
  const { nodeId } = member(world, 1);
  await world.store.update((tx) => {
    const node = structuredClone(tx.get("node", nodeId)!);
    Object.assign(node.description!.engine!, { engineVersion: "28.5.2", labels: {} });
    tx.update("node", node);
  });
  await deploy({ image: "two" });
  t.deepEqual(images(), ["one"]);
  t.regex(status()!.message, /paused .* the task's node runs Docker/);
});
