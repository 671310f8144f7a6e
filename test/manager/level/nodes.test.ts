/** Tests what a real manager does with nodes of earlier releases, and with a level that it does not know. */
import { status } from "@grpc/grpc-js";
import test from "ava";
import {
  UpdateConfig_FailureAction as FailureAction,
  NodeRole,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { checkJoiningManager, writeLevelRecord } from "../../../src/manager/cluster-level.js";
import { FIRST_LEVEL, OWN_LEVEL } from "../../../src/model/nodes/levels.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { execute } from "../../cli/run.js";
import { refusedAs } from "../control/refused-as.js";
import { nodeId, processService, TestCluster } from "../test-cluster.js";
import { levelIn, lowerLevel, startWorker } from "./bed.js";

const GLOBAL = { mode: { $case: "global", value: {} } } as const;

async function tsctl(cluster: TestCluster, line: string): Promise<{ status: number | null; text: string }> {
  const { status, stdout, stderr } = await execute(["-s", cluster.socket, ...line.split(" ")]);
  return { status, text: oneLine(stdout + stderr) };
}

test("a worker that returns with the previous release keeps its tasks, and gets new ones after its upgrade", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  t.is(levelIn(cluster), OWN_LEVEL, "a new cluster begins at the level of its build");
  await startWorker(cluster, "own");
  const monitor = await cluster.createService(processService("monitor", 0, GLOBAL));
  const kept = (await cluster.untilRunning(monitor.id, 2)).find((task) => task.nodeId === nodeId(2))!;

  const worker = await startWorker(cluster, "previous");
  const restart = cluster.updateService(monitor.id, (spec) => ({ ...spec, task: { ...spec.task!, forceUpdate: 1 } }));
  await refusedAs(t, restart, status.FAILED_PRECONDITION, /^service monitor cannot be updated on node host2, /);
  t.is((await tsctl(cluster, "service update --verify 0s --label-add team=a monitor")).status, 0);
  const web = await cluster.createService(processService("web", 4));
  const logger = await cluster.createService(processService("logger", 0, GLOBAL));
  await cluster.untilRunning(web.id, 4);
  await cluster.untilRunning(logger.id, 1);
  await cluster.pass(30_000);
  t.deepEqual([...worker.tasks.keys()], [kept.id]);
  t.true(cluster.running(monitor.id).some(({ id }) => id === kept.id));
  t.is(worker.ended, undefined);

  const why = await tsctl(cluster, "why host2");
  t.regex(why.text, /gets no new tasks until it is upgraded.*tswarm 0\.7\.0.*tsctl upgrade root@127\.0\.0\.1/s);
  const promotion = await tsctl(cluster, "node promote host2");
  t.is(promotion.status, 1);
  t.regex(promotion.text, /host2 runs tswarm 0\.7\.0, but a manager of this cluster needs 0\.8\.0 or later/);
  t.is(cluster.manager.store.view((read) => read.get("node", nodeId(2)))!.spec!.desiredRole, NodeRole.WORKER);

  await startWorker(cluster, "own");
  await cluster.untilRunning(logger.id, 2);
  t.notRegex((await tsctl(cluster, "why host2")).text, /upgrade/);
});

test("a rollback of a global service does not wait for an outdated node, and names it", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  await startWorker(cluster, "own");
  const unwatched = { failureAction: FailureAction.CONTINUE };
  const { id } = await cluster.createService(
    processService("monitor", 0, { ...GLOBAL, update: unwatched, rollback: unwatched }),
  );
  await cluster.untilRunning(id, 2);
  t.is((await tsctl(cluster, "service update --verify 0s --env-add A=1 monitor")).status, 0);
  await startWorker(cluster, "previous");
  const rollback = await tsctl(cluster, "service rollback --verify 0s monitor");
  t.is(rollback.status, 0, rollback.text);
  t.regex(rollback.text, /monitor keeps its earlier version on node host2, .* "?tsctl upgrade/is);
});

test("below the level, a worker of the previous release gets tasks", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  await lowerLevel(cluster);
  await startWorker(cluster, "previous");
  const { id } = await cluster.createService(processService("monitor", 0, GLOBAL));
  t.is((await cluster.untilRunning(id, 2)).length, 2);
});

for (const isRaised of [false, true]) {
  test(`an older node is refused ${isRaised ? "at" : "below"} the level, and why names it`, async (t) => {
    const cluster = await TestCluster.start(t, 1);
    if (!isRaised) await lowerLevel(cluster);
    const refusal = /it runs tswarm 0\.6\.0 and they work only with 0\.7\.0 or later.*tsctl upgrade/;
    await refusedAs(t, startWorker(cluster, "older"), status.FAILED_PRECONDITION, refusal);
    const why = await tsctl(cluster, "why");
    t.regex(why.text, /host2.*managers refuse the node's version.*0\.6\.0.*tsctl upgrade root@127\.0\.0\.1/s);
    await startWorker(cluster, "own");
    t.notRegex((await tsctl(cluster, "why")).text, /upgrade/);
  });
}

test("a manager of the previous release may join only below the level", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const join = (level: number) => () => cluster.manager.store.view((read) => checkJoiningManager(read, level));
  t.notThrows(join(OWN_LEVEL));
  t.throws(join(FIRST_LEVEL), { message: /needs tswarm 0\.8\.0 or later/ });
  await lowerLevel(cluster);
  t.notThrows(join(FIRST_LEVEL));
});

test("a manager fails on a level that it does not support, and names the release", async (t) => {
  const failure = Promise.withResolvers<Error>();
  const cluster = await TestCluster.start(t, 1, { onFailure: failure.resolve });
  await cluster.manager.store.update((tx) => writeLevelRecord(tx, { level: OWN_LEVEL + 1, release: "9.1.0" }));
  t.regex((await failure.promise).message, /install the version that the other nodes run, which is 9\.1\.0 or later/);
});
