/** Tests routed services against a real manager: what it refuses, and which tasks it makes and replaces. */

import { status } from "@grpc/grpc-js";
import test from "ava";
import {
  ControlService,
  UpdateServiceRequest_Rollback as Rollback,
} from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { Node, type Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  EndpointSpec_ResolutionMode as Mode,
  type ServiceSpec,
} from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeRole,
  NodeStatus_State as NodeState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { checkPromotion } from "../../../src/manager/docker-guards/feature-use.js";
import { routeTable } from "../../../src/manager/features/ingress/route-table.js";
import { stepJobSpec } from "../../../src/manager/features/tasks/pre-start/step-job.js";
import { FEATURES } from "../../../src/manager/features.js";
import { serviceRows } from "../../../src/manager/link/service-rows.js";
import { ActionApplier } from "../../../src/manager/orchestrator/action-applier.js";
import { taskTarget } from "../../../src/model/ingress/http-targets.js";
import { refusedAs } from "../control/refused-as.js";
import { seededBytes } from "../manual-clock.js";
import { type PartialServiceSpec, processService, TestCluster } from "../test-cluster.js";

const { FAILED_PRECONDITION, INVALID_ARGUMENT } = status;
const CONTAINER = { runtime: { $case: "container", value: { image: `a@sha256:${"0".repeat(64)}` } } } as const;
type Values = Readonly<Record<string, string>>;

function labelsOf(values: Values): Record<string, string> {
  const all = Object.entries({ host: "a.test", port: "80", ...values });
  return Object.fromEntries(all.map(([name, text]) => [`tswarm.http.${name}`, text]));
}

function routed(name: string, values: Values = {}, more: PartialServiceSpec = {}, replicas = 0): ServiceSpec {
  return processService(name, replicas, { annotations: { name, labels: labelsOf(values) }, ...more });
}

/** Gives a service other routes. @param values undefined for none */
function relabel(cluster: TestCluster, id: string, values: Values | undefined) {
  const labels = values ? labelsOf(values) : {};
  return cluster.updateService(id, (spec) => ({ ...spec, annotations: { ...spec.annotations!, labels } }));
}

function holders(cluster: TestCluster): readonly string[] {
  const name = (id: string) => cluster.service(id)?.spec?.annotations?.name;
  const { routes } = cluster.manager.store.view(routeTable);
  return routes.map(({ host, path, shares }) => `${host}${path} ${shares.map(({ serviceId }) => name(serviceId))}`);
}

function ingressId(cluster: TestCluster): string {
  return cluster.manager.store.view((read) => read.all("network")).find(({ spec }) => spec?.ingress)!.id;
}

test("of two services that claim a route at once one is refused, until both have weights", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const results = await Promise.allSettled(["one", "two"].map((name) => cluster.createService(routed(name))));
  const [first, ...others] = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  t.deepEqual(others, []);
  const name = first!.spec!.annotations!.name;
  const taken = (by: string) =>
    `route a.test/ is already in use by service ${by}; remove the route from that service, or set tswarm.http.weight on both services to share the route`;
  const canary = routed("canary", { host: "b.test,A.test", weight: "10" });
  await refusedAs(t, cluster.createService(canary), INVALID_ARGUMENT, taken(name));
  await relabel(cluster, first!.id, { weight: "90" });
  const { id } = await cluster.createService(canary);
  t.deepEqual(holders(cluster), [`a.test/ ${name},canary`, "b.test/ canary"]);
  await refusedAs(t, relabel(cluster, first!.id, {}), INVALID_ARGUMENT, taken("canary"));
  await cluster.call(ControlService.removeService, { serviceId: id });
  await relabel(cluster, first!.id, {});
  const otherSource = routed("api", { path: "/api", certificate: "none" });
  await refusedAs(
    t,
    cluster.createService(otherSource),
    INVALID_ARGUMENT,
    /^host a.test has the certificate acme in service/,
  );
});

for (const kind of ["a client's", "the cluster's own"] as const) {
  test(`${kind} rollback leaves a route with its holder, and the service can still be changed`, async (t) => {
    const cluster = await TestCluster.start(t, 0);
    const { id } = await cluster.createService(routed("old"));
    await relabel(cluster, id, { host: "b.test" });
    const holder = await cluster.createService(routed("new"));
    await cluster.manager.idle();
    if (kind === "a client's") {
      const serviceVersion = cluster.service(id)!.meta?.version;
      await cluster.call(ControlService.updateService, {
        serviceId: id,
        serviceVersion,
        spec: undefined,
        rollback: Rollback.PREVIOUS,
      });
    } else {
      const state = { state: UpdateState.ROLLBACK_STARTED, startedAt: undefined, completedAt: undefined, message: "" };
      const applier = new ActionApplier(cluster.clock, seededBytes(2), FEATURES);
      await cluster.manager.store.update((tx) =>
        applier.perform(tx, id, [{ kind: "roll-back", of: tx.get("service", id)!, status: state }]),
      );
    }
    t.deepEqual(holders(cluster), ["a.test/ new"]);
    await relabel(cluster, id, { port: "81" });
    await relabel(cluster, holder.id, { port: "81" });
    t.deepEqual(holders(cluster), ["a.test/ new"]);
    await cluster.call(ControlService.removeService, { serviceId: holder.id });
    t.deepEqual(holders(cluster), ["a.test/ old"]);
  });
}

test("what cannot work is refused by name, unless it is stored already", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { store } = cluster.manager;
  const job = { mode: { $case: "replicatedJob", value: { totalCompletions: 1 } } } as const;
  const onHost = {
    task: {
      runtime: { $case: "container", value: { image: `a@sha256:${"0".repeat(64)}` } },
      networks: [{ target: "host" }],
    },
  } as const;
  const cases = [
    [routed("bad", { host: "a.test\nb" }), /^label tswarm.http.host: "a.test\\nb" is not a host name/],
    [routed("job", {}, job), /a job cannot have HTTP routes/],
    [routed("host", {}, onHost), /cannot reach tasks on the node-local network host/],
    [routed("own", { certificate: "secret:tls" }), /^label tswarm.http.certificate: secret tls not found/],
  ] as const;
  for (const [spec, text] of cases) await refusedAs(t, cluster.createService(spec), INVALID_ARGUMENT, text);

  const { id } = await cluster.createService(routed("web", {}, { task: CONTAINER }));
  const removal = () => cluster.call(ControlService.removeNetwork, { networkId: ingressId(cluster), name: "" });
  await refusedAs(t, removal(), FAILED_PRECONDITION, /cannot be removed: service web has HTTP routes over it$/);
  const docker = Node.fromPartial({
    id: "m2",
    description: { hostname: "m2", engine: { engineVersion: "28.5.2" } },
    spec: {},
  });
  t.throws(() => store.view((read) => checkPromotion(read, docker, FEATURES)), {
    message: /cannot be a manager while service web/,
  });
  await store.update((tx) =>
    tx.create("node", { ...docker, spec: { ...docker.spec!, desiredRole: NodeRole.MANAGER } }),
  );
  const second = routed("second", { host: "b.test" });
  await refusedAs(t, cluster.createService(second), FAILED_PRECONDITION, /on all managers, .* on m2 first$/);

  await store.update((tx) =>
    tx.update("service", { ...tx.get("service", id)!, spec: routed("web", { port: "none" }) }),
  );
  await cluster.updateService(id, (spec) => ({ ...spec, mode: { $case: "replicated", value: { replicas: 0 } } }));
  await removal();
  await store.update((tx) => tx.remove("node", docker.id));
  await refusedAs(
    t,
    cluster.createService(second),
    FAILED_PRECONDITION,
    /needs the ingress network, which does not exist;/,
  );
});

test("the first route and another port replace the tasks; hosts, weights and the last route's removal do not", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const more = { endpoint: { mode: Mode.DNSRR }, update: { parallelism: 0, monitor: { seconds: 0 } } };
  const { id } = await cluster.createService(processService("web", 2, more));
  await cluster.untilRunning(id, 2);
  const runWith = async (port: number, isH2c: boolean) => {
    const fits = (task: Task) => taskTarget(task)?.port === port && taskTarget(task)?.isH2c === isH2c;
    await cluster.until(`the tasks have port ${port}`, () => cluster.running(id).filter(fits).length === 2);
  };
  await relabel(cluster, id, {});
  await runWith(80, false);
  t.not(cluster.service(id)!.updateStatus, undefined);
  t.like(serviceRows(cluster.service(id)!, ingressId(cluster)), [
    { networkId: ingressId(cluster), virtualAddress: "", ports: [] },
  ]);
  await relabel(cluster, id, { port: "81" });
  await runWith(81, false);
  await relabel(cluster, id, { port: "81", protocol: "h2c" });
  await runWith(81, true);

  const known = new Set(cluster.tasks(id).map((task) => task.id));
  const same = { port: "81", protocol: "h2c" };
  for (const values of [{ ...same, host: "b.test", path: "/x", weight: "1", certificate: "none" }, undefined, same]) {
    await relabel(cluster, id, values);
    await cluster.manager.idle();
    t.deepEqual(
      cluster.tasks(id).filter((task) => !known.has(task.id)),
      [],
    );
  }
  const job = cluster.manager.store.view((read) => stepJobSpec(read, cluster.service(id)!, { command: ["true"] }));
  t.notRegex(Object.keys(job.annotations!.labels).join(), /tswarm.http/, "a pre-start step is not routed");
});

test("the ingress network can be removed after the last route once its tasks are replaced, and says so", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const { id } = await cluster.createService(routed("web", {}, {}, 1));
  await cluster.untilRunning(id, 1);
  await relabel(cluster, id, undefined);
  const removal = () => cluster.call(ControlService.removeNetwork, { networkId: ingressId(cluster), name: "" });
  await refusedAs(t, removal(), FAILED_PRECONDITION, /of service web; .* run "tsctl service update --force web"$/);
  await cluster.updateService(id, (spec) => ({ ...spec, task: { ...spec.task!, forceUpdate: 1 } }));
  await cluster.until("the task is replaced", () => cluster.running(id).some(({ networks }) => networks.length === 0));
  await t.notThrowsAsync(removal());
});

test("tasks are replaced only for a port that they lack, and stay off the ingress network without one", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const labels = { "tswarm.http.host": "a.test", "tswarm.http.redirect": "https://b.test" };
  const more = { annotations: { name: "web", labels }, update: { monitor: { seconds: 0 } } };
  const { id } = await cluster.createService(processService("web", 1, more));
  await cluster.untilRunning(id, 1);
  t.deepEqual([cluster.running(id)[0]!.networks, serviceRows(cluster.service(id)!, ingressId(cluster))], [[], []]);
  const route = (name: string, port: string) => ({ [`routes.${name}.path`]: "/x", [`routes.${name}.port`]: port });
  await relabel(cluster, id, route("api", "81"));
  await cluster.until("the task is replaced", () => cluster.running(id).some(taskTarget));
  const task = cluster.running(id).find(taskTarget);
  t.is(taskTarget(task!)?.others?.routes.api?.port, 81);
  await cluster.pass(2000);
  for (const values of [route("renamed", "81"), { port: "81", allow: "10.0.0.0/8", "header.X-A": "b" }, {}]) {
    await relabel(cluster, id, values);
    await cluster.manager.idle();
    t.is(cluster.service(id)!.updateStatus, undefined);
  }
  await relabel(cluster, id, { protocol: "https" });
  await cluster.until("a task speaks HTTPS", () => cluster.running(id).some((one) => taskTarget(one)?.isTls));
});

test("a task that avoids Docker's nodes for its check is replaced when the check goes", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const description = { hostname: "docker", engine: { engineVersion: "28.5.2" } };
  const node = Node.fromPartial({ id: "n1", description, spec: {}, status: { state: NodeState.READY } });
  await cluster.manager.store.update((tx) => tx.create("node", node));
  const annotations = { name: "web", labels: { "tswarm.http.check": "/", "tswarm.http.port": "80" } };
  const { id } = await cluster.createService(processService("web", 1, { annotations }));
  await cluster.until("the task says why it waits", () => Boolean(cluster.tasks(id)[0]?.status?.err));
  const [waiting] = cluster.tasks(id);
  await relabel(cluster, id, undefined);
  await cluster.until("another task takes its place", () => cluster.tasks(id).some((one) => one.id !== waiting!.id));
  t.is(waiting!.nodeId, "");
});

test("routes that an earlier release has stored replace no task, until they get another port", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const { id } = await cluster.createService(processService("web", 1, { update: { monitor: { seconds: 0 } } }));
  await cluster.untilRunning(id, 1);
  const taskIds = () => cluster.tasks(id).map((task) => task.id);
  const before = taskIds();
  await cluster.manager.store.update((tx) => {
    const { spec, meta, ...rest } = tx.get("service", id)!;
    const labelled = { ...spec!, annotations: { ...spec!.annotations!, labels: labelsOf({}) } };
    tx.update("service", { ...rest, meta, spec: labelled, specVersion: meta!.version });
  });
  await relabel(cluster, id, { host: "b.test" });
  await cluster.manager.idle();
  t.deepEqual([taskIds(), cluster.service(id)!.updateStatus], [before, undefined]);
  await relabel(cluster, id, { port: "81" });
  await cluster.until("a task has the port", () => cluster.running(id).some((task) => taskTarget(task)?.port === 81));
});

test("a routed task waits for an address of the ingress network, and for a node that knows routes", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  await cluster.call(ControlService.removeNetwork, { networkId: ingressId(cluster), name: "" });
  await cluster.createNetwork("ingress", { ingress: true, ipam: { configs: [{ subnet: "10.9.0.0/29" }] } });
  const nodes = [{ engine: { engineVersion: "28.5.2" } }];
  await cluster.manager.store.update((tx) => {
    for (const [at, description] of nodes.entries()) {
      tx.create("node", Node.fromPartial({ id: `n${at}`, description, spec: {}, status: { state: NodeState.READY } }));
    }
  });
  const { id } = await cluster.createService(routed("web", {}, { task: CONTAINER }, 6));
  const has = (text: RegExp) => cluster.tasks(id).some((one) => text.test(one.status?.err ?? ""));
  await cluster.until("addresses run out", () =>
    has(/^no available IP addresses in network ingress .* "The ingress network" in docs\/networking\.md$/),
  );
  await cluster.until("no node fits", () => has(/Docker runs on 1 node.*the label tswarm.http.host$/));
  t.deepEqual(cluster.service(id)!.endpoint?.virtualIps, []);
});
