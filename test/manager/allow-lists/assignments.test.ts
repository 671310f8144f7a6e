/** Tests which lists the nodes of a real manager get with their tasks. */

import { isDeepStrictEqual } from "node:util";
import test from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { IngressSettings } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { OneOffTasksService } from "../../../src/api/generated/tswarm/v1/one_off.js";
import { storeSettings } from "../../../src/manager/features/ingress/settings.js";
import { PRESENT_LISTS } from "../../../src/manager/features/networks/allow-lists/assignments.js";
import { evictionReason } from "../../../src/manager/task-rules/eviction.js";
import { ADDRESSES_LABEL, TUNNEL_ADDRESS_LABEL } from "../../../src/model/labels/node-labels.js";
import { ENGINE_DNS_LABEL } from "../../../src/model/network/engine-dns.js";
import { SERVICE_DIGEST_LABEL } from "../../../src/model/service-digest.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { nodeId, TestCluster } from "../test-cluster.js";
import { database, FROM, inContainer, LONG, report, storeUnchecked, TO, WITHOUT_NFTABLES } from "./bed.js";

const OFFICE = "203.0.113.0/24";

/** Returns the labels of a task's service without those with which every task is sent. */
function labelsOf(task: Task | undefined): Record<string, string> | undefined {
  if (!task?.serviceAnnotations) return undefined;
  const { [SERVICE_DIGEST_LABEL]: _digest, [ENGINE_DNS_LABEL]: _dns, ...labels } = task.serviceAnnotations.labels;
  return labels;
}

/** Waits until the first node has a task with exactly these labels of a service. */
function untilSent(cluster: TestCluster, taskId: string, labels: Record<string, string>): Promise<void> {
  return cluster.until(`the node has ${JSON.stringify(labels).slice(0, 200)}`, () =>
    isDeepStrictEqual(labelsOf(cluster.agents[0]!.tasks.get(taskId)), labels),
  );
}

test("a running task gets each change of its lists, and a long one is not stored in it", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const { id } = await cluster.createService(database({}));
  const [task] = await cluster.untilRunning(id, 1);
  const changes: Record<string, string>[] = [
    { [FROM]: OFFICE },
    { [FROM]: OFFICE, [TO]: LONG },
    { [FROM]: LONG },
    { [TO]: "none" },
    {},
  ];
  for (const labels of changes) {
    await cluster.updateService(id, () => database(labels));
    await untilSent(cluster, task!.id, labels);
    await cluster.manager.idle();
    t.deepEqual(Object.keys(cluster.tasks(id)[0]!.serviceAnnotations!.labels), Object.keys(labels));
    t.true(Task.encode(cluster.tasks(id)[0]!).finish().length < 2000);
  }
  t.deepEqual(
    cluster.tasks(id).map((one) => [one.id, one.desiredState]),
    [[task!.id, TaskState.RUNNING]],
  );
});

test("the task of a removed service keeps its list, or after a new session has one that allows nothing", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const { id } = await cluster.createService(database({}));
  const [task] = await cluster.untilRunning(id, 1);
  const labels = { [FROM]: OFFICE, [TO]: LONG };
  await cluster.updateService(id, () => database(labels));
  await untilSent(cluster, task!.id, labels);
  await cluster.manager.idle();
  const [stored] = cluster.tasks(id);
  const { messages, tasks } = cluster.agents[0]!;
  const seen = messages.length;
  await cluster.call(ControlService.removeService, { serviceId: id });
  await cluster.until("the task is gone", () => tasks.size === 0);
  const sent = messages
    .slice(seen)
    .flatMap(({ changes }) => changes.map(({ assignment }) => assignment!.item!.value as Task));
  t.deepEqual(labelsOf(sent.find(({ desiredState }) => desiredState > TaskState.RUNNING)), labels);
  const anew = cluster.manager.store.view((read) => PRESENT_LISTS.amend(stored!, read, undefined));
  t.deepEqual(anew.serviceAnnotations?.labels, { [FROM]: OFFICE, [TO]: "see-service" });
});

test("one-off tasks and pre-start steps follow the destinations of their service", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const { tasks } = cluster.agents[0]!;
  const spec = (to: string) => database({ "tswarm.pre-start": "/bin/true", [FROM]: OFFICE, [TO]: to });
  const { id } = await cluster.createService(spec(LONG));
  await cluster.until("the step runs", () => tasks.size === 1);
  const [step] = tasks.values();
  const connection = cluster.connect(t);
  const stream = connection.stream(OneOffTasksService.hold, { serviceId: id, skipsEntrypoint: false });
  const { taskId } = (await stream[Symbol.asyncIterator]().next()).value;
  await untilSent(cluster, taskId, { [TO]: LONG });
  t.like(step!.serviceAnnotations, { name: "db-pre-start", labels: { [TO]: LONG, [FROM]: undefined } });
  await storeUnchecked(cluster, id, spec("none").annotations!.labels);
  await untilSent(cluster, taskId, { [TO]: "none" });
  await untilSent(cluster, step!.id, { ...labelsOf(step), [TO]: "none" });
});

test("public comes with the nodes' addresses and the proxy's ports, which a service cannot state", async (t) => {
  const cluster = await TestCluster.start(t, 2);
  const { id } = await cluster.createService(
    database({}, [], { task: { placement: { constraints: ["node.hostname==host1"] } } }),
  );
  const [task] = await cluster.untilRunning(id, 1);
  const forged = { "tswarm.node-addresses": "192.0.2.1", "tswarm.proxy-ports": "22/tcp" };
  await storeUnchecked(cluster, id, { [TO]: "public", ...forged });
  await untilSent(cluster, task!.id, { [TO]: "public", "tswarm.node-addresses": "" });
  await report(cluster, 2, {
    [TUNNEL_ADDRESS_LABEL]: "198.51.100.2",
    [ADDRESSES_LABEL]: "eth0=198.51.100.2,eth0=2001:db8:0::2,eth0=fe80::2,eth1=10.0.0.2,lo=127.0.0.1",
  });
  const labels = { [TO]: "public", "tswarm.node-addresses": "10.0.0.2,198.51.100.2,2001:db8::2" };
  await untilSent(cluster, task!.id, labels);
  await cluster.manager.store.update((tx) => storeSettings(tx, IngressSettings.fromPartial({ isEnabled: true })));
  await untilSent(cluster, task!.id, { ...labels, "tswarm.proxy-ports": "80/tcp,443/tcp" });
  const stored = Task.fromPartial({ serviceId: "gone", serviceAnnotations: { labels: { [TO]: OFFICE, ...forged } } });
  const sent = cluster.manager.store.view((read) => PRESENT_LISTS.amend(stored, read, undefined));
  t.deepEqual(sent.serviceAnnotations?.labels, { [TO]: OFFICE });
});

test("a port in host mode that the service has given up stays closed until its task is replaced", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const { id } = await cluster.createService(database({ [FROM]: `${OFFICE}:5432` }));
  const [task] = await cluster.untilRunning(id, 1);
  const stuck = (labels: Record<string, string>) =>
    database(labels, [5433], { update: { order: 1 }, task: { placement: { constraints: ["node.hostname==other"] } } });
  await cluster.updateService(id, () => stuck({ [FROM]: `${OFFICE}:5433` }));
  await untilSent(cluster, task!.id, { [FROM]: `${OFFICE}:5433,none:5432/tcp` });
  await cluster.updateService(id, () => stuck({}));
  await cluster.updateService(id, () => stuck({ [TO]: "none" }));
  await untilSent(cluster, task!.id, { [FROM]: "none:5432/tcp", [TO]: "none" });
  t.is(cluster.running(id)[0]?.id, task!.id);
});

for (const [title, labels, engineVersion] of [
  ["Docker", {}, "28.5.2"],
  ["no nf_tables", WITHOUT_NFTABLES, ""],
] as const) {
  test(`a task leaves a node with ${title} when a list gets stored, and waits for one that can enforce it`, async (t) => {
    const cluster = await TestCluster.start(t, 1);
    await report(cluster, 1, labels, engineVersion);
    const { id } = await cluster.createService(database({}, [5432], inContainer({})));
    const [task] = await cluster.untilRunning(id, 1);
    await storeUnchecked(cluster, id, { [FROM]: OFFICE });
    const sent = cluster.manager.store.view((read) => PRESENT_LISTS.amend(task!, read, undefined));
    t.deepEqual([task!.endpoint?.ports.length, sent.endpoint?.ports, sent.desiredState], [1, [], TaskState.SHUTDOWN]);
    await cluster.until("the next task waits", () =>
      cluster.tasks(id).some(({ status }) => /missing plugin/.test(status!.err)),
    );
    const evicted = cluster.tasks(id).find((one) => one.id === task!.id)!;
    t.is(evictionReason(evicted), "the label tswarm.allow-from cannot be enforced on node host1");
    await report(cluster, 1, AGENT_LABELS);
    await cluster.pass(10_000);
    t.is((await cluster.untilRunning(id, 1))[0]!.nodeId, nodeId(1));
  });
}

test("a task on the host's network does not run while a list is stored", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  await report(cluster, 1, AGENT_LABELS);
  const { id } = await cluster.createService(database({}, [], inContainer({}, "host")));
  await cluster.untilRunning(id, 1);
  await storeUnchecked(cluster, id, { [TO]: "none" });
  await cluster.until("the next task waits", () =>
    cluster.tasks(id).some(({ status }) => /missing plugin/.test(status!.err)),
  );
  t.deepEqual(cluster.running(id), []);
  await storeUnchecked(cluster, id, {});
  await cluster.pass(10_000);
  await cluster.untilRunning(id, 1);
});
