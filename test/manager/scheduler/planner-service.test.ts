import { status } from "@grpc/grpc-js";
import test from "ava";
import type { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { CheckChangesRequest, PlannerService } from "../../../src/api/generated/tswarm/v1/planner.js";
import { nodeId, processService, TestCluster } from "../test-cluster.js";

const replicated = (replicas: number) => ({ $case: "replicated", value: { replicas } }) as const;

test("a plan tells what an update would do, and changes nothing", async (t) => {
  const cluster = await TestCluster.start(t, 2);
  const web = await cluster.createService(processService("web", 4));
  await cluster.untilRunning(web.id, 4);
  await cluster.manager.idle();
  const { version } = cluster.manager.store;
  const plan = (change: (spec: ServiceSpec) => ServiceSpec) =>
    cluster.call(PlannerService.planUpdate, { serviceId: web.id, spec: change(cluster.service(web.id)!.spec!) });
  const nothing = { replaced: 0, kept: 4, removed: 0, nodes: [], unplaced: 0, reason: "" };
  t.deepEqual(await plan((spec) => spec), nothing);
  t.deepEqual(await plan((spec) => ({ ...spec, mode: replicated(1) })), { ...nothing, kept: 1, removed: 3 });
  const force = (spec: ServiceSpec) => ({ ...spec, task: { ...spec.task!, forceUpdate: 1 } });
  const forced = await plan(force);
  t.like(forced, { replaced: 4, kept: 0, removed: 0, unplaced: 0 });
  t.deepEqual(
    forced.nodes.map(({ tasks }) => tasks),
    [2, 2],
    "the tasks that go make room",
  );
  t.like(await plan((spec) => force({ ...spec, mode: replicated(3) })), { replaced: 3, kept: 0, removed: 1 });
  const grown = await plan((spec) => ({ ...spec, mode: replicated(10) }));
  t.like(grown, { replaced: 0, kept: 4 });
  t.is(
    grown.nodes.reduce((sum, { tasks }) => sum + tasks, 0),
    6,
  );
  const impossible = await plan((spec) => ({
    ...spec,
    task: {
      ...spec.task!,
      placement: { constraints: ["node.hostname==nowhere"], preferences: [], platforms: [], maxReplicas: 0 },
    },
  }));
  t.like(impossible, { replaced: 4, nodes: [], unplaced: 4 });
  t.regex(impossible.reason, /constraints/);
  t.is(cluster.manager.store.version, version);
  const tooMany = await t.throwsAsync<Error & { code: status }>(
    plan((spec) => ({ ...spec, mode: replicated(20_000) })),
  );
  t.is(tooMany?.code, status.INVALID_ARGUMENT);
  const unknown = cluster.call(PlannerService.planUpdate, { serviceId: "x", spec: web.spec });
  t.is((await t.throwsAsync<Error & { code: status }>(unknown))?.code, status.NOT_FOUND);
});

test("a service is evened out over a node that has come, when it is asked for", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const web = await cluster.createService(processService("web", 4));
  await cluster.untilRunning(web.id, 4);
  await cluster.join(2);
  await cluster.manager.idle();
  const rebalance = (dryRun: boolean) => cluster.call(PlannerService.rebalance, { serviceId: web.id, dryRun });
  const { version } = cluster.manager.store;
  const preview = await rebalance(true);
  t.is(preview.reason, "");
  t.deepEqual(
    preview.moves.map(({ fromNodeId, toNodeId }) => [fromNodeId, toNodeId]),
    [
      [nodeId(1), nodeId(2)],
      [nodeId(1), nodeId(2)],
    ],
  );
  t.is(cluster.manager.store.version, version, "nothing has moved");
  t.deepEqual(await rebalance(false), preview);
  await cluster.until("the first task has moved", () =>
    cluster.running(web.id).some((task) => task.nodeId === nodeId(2)),
  );
});

test("a plan counts the tasks that get no address, as the allocator then does", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const small = await cluster.createNetwork("small", { ipam: { configs: [{ subnet: "10.9.0.0/28" }] } });
  const task = { networks: [{ target: small.id }] };
  await cluster.untilRunning((await cluster.createService(processService("db", 1, { task }))).id, 1);
  const web = await cluster.createService(processService("web", 2, { task }));
  await cluster.untilRunning(web.id, 2);
  const plan = (replicas: number, more: Parameters<typeof processService>[2] = { task }) =>
    cluster.call(PlannerService.planUpdate, { serviceId: web.id, spec: processService("web", replicas, more) });
  t.like(await plan(10), { unplaced: 0, reason: "" });
  const reason =
    '4990 of 5000 tasks would get no address (network small has room for 10): to move its services to a larger network, see "Larger networks" in docs/networking.md';
  t.like(await plan(5000), { kept: 2, nodes: [{ tasks: 8 }], unplaced: 4990, reason });
  const published = { endpoint: { ports: [{ targetPort: 80, publishedPort: 8080 }] } };
  const routed = { annotations: { name: "web", labels: { "tswarm.http.host": "a.test", "tswarm.http.port": "80" } } };
  for (const more of [published, routed]) t.regex((await plan(5000, more)).reason, /network ingress has room for 25\d/);

  await cluster.updateService(web.id, (spec) => ({ ...spec, mode: replicated(11) }));
  await cluster.untilRunning(web.id, 10);
  await cluster.until("one task has no address", () =>
    cluster.tasks(web.id).some((one) => one.status?.err.includes("no available IP")),
  );
});

test("the services of a deployment share the addresses of its new network", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const task = { networks: [{ target: "new shop" }] };
  const request = CheckChangesRequest.fromPartial({
    networks: [{ id: "new shop", spec: { annotations: { name: "shop" } } }],
    services: ["api", "web"].map((name) => ({ id: `new ${name}`, spec: processService(name, 200, { task }) })),
  });
  t.deepEqual(await cluster.call(PlannerService.checkChanges, request), {
    refusals: [],
    notes: undefined,
    routes: {
      namesOpenings: true,
      warnings: [
        'service web: 149 of 200 tasks would get no address (network shop has room for 51): to move its services to a larger network, see "Larger networks" in docs/networking.md',
      ],
    },
  });
});
