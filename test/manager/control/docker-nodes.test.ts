/** Tests the Control API in a cluster that has nodes of Docker's, or objects that Docker has stored. */

import { status } from "@grpc/grpc-js";
import test from "ava";
import { ControlService, ListSecretsRequest } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { Node, Secret, Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeRole,
  NodeStatus_State as NodeState,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { writtenSpec } from "../../../src/manager/control/services.js";
import { admittedSpec } from "../../../src/manager/serving/docker-leader/checked-writes.js";
import { redactService } from "../../../src/manager/task-rules/registry-credentials.js";
import { withSocketMark } from "../../../src/model/docker/docker-socket.js";
import { withRecords } from "../../../src/model/images/service-images.js";
import { writeContext } from "../service-write.js";
import { processService, TestCluster } from "../test-cluster.js";
import { refusedAs } from "./refused-as.js";

const { FAILED_PRECONDITION, INVALID_ARGUMENT } = status;

function containers(replicas: number, value: object = {}, labels: Record<string, string> = {}) {
  const task = { runtime: { $case: "container", value: { image: "a", ...value } } } as const;
  return processService("web", replicas, { annotations: { name: "web", labels }, task });
}

function addDocker(cluster: TestCluster, role: NodeRole): Promise<void> {
  const description = { hostname: "d", engine: { engineVersion: "29.7.2" } };
  const fields = { id: "docker", role, description, spec: { desiredRole: role }, status: { state: NodeState.READY } };
  return cluster.manager.store.update((tx) => void tx.create("node", Node.fromPartial(fields)));
}

test("Docker's worker gets no process, and is not promoted while there is one", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  await addDocker(cluster, NodeRole.WORKER);
  const everywhere = await cluster.createService(processService("all", 0, { mode: { $case: "global", value: {} } }));
  await cluster.untilRunning(everywhere.id, 1);
  t.is(cluster.tasks(everywhere.id).length, 1);
  const { id } = await cluster.createService(
    processService("there", 1, { task: { placement: { constraints: ["node.hostname==d"] } } }),
  );
  await cluster.until("the task says why", () => Boolean(cluster.tasks(id)[0]?.status?.err));
  t.regex(cluster.tasks(id)[0]!.status!.err, /Docker runs on 1 node.*: Docker does not support the process runtime$/);
  const { meta, spec } = (await cluster.call(ControlService.getNode, { nodeId: "docker" })).node!;
  const promotion = { nodeId: "docker", nodeVersion: meta?.version, spec: { ...spec!, desiredRole: NodeRole.MANAGER } };
  await refusedAs(t, cluster.call(ControlService.updateNode, promotion), FAILED_PRECONDITION, /^node d runs Docker/);
});

test("with Docker's manager, new features are refused, tasks keep the form of their service, and stopping ones hold no network", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const network = await cluster.createNetwork("shop");
  const onShop = (value: object) => {
    const spec = containers(1, value);
    const networks = [{ target: network.id, aliases: [], addresses: [], driverAttachmentOpts: {} }];
    return { ...spec, task: { ...spec.task!, networks } };
  };
  const { id } = await cluster.createService(onShop({}));
  const [task] = await cluster.untilRunning(id, 1);
  const { spec: spelled } = await cluster.updateService(id, () => onShop({ stopGracePeriod: { seconds: 10 } }));
  await addDocker(cluster, NodeRole.MANAGER);
  await cluster.until("the task is written anew", () => cluster.tasks(id)[0]!.spec !== task!.spec);
  t.like(cluster.tasks(id), [{ id: task!.id, spec: spelled!.task }]);
  t.deepEqual((await cluster.updateService(id, () => onShop({}))).spec, spelled);

  const atMostOne = cluster.updateService(id, () => containers(1, {}, { "tswarm.at-most-one": "true" }));
  await refusedAs(t, atMostOne, FAILED_PRECONDITION, /Docker's managers .*; run "tsctl migrate host" on d first$/);
  await refusedAs(t, cluster.createNetwork("six", { ipv6Enabled: true }), FAILED_PRECONDITION, /^IPv6 needs tswarm/);

  cluster.agents[0]!.stop();
  await cluster.call(ControlService.removeService, { serviceId: id });
  await cluster.until("the task is to stop", () => cluster.tasks(id)[0]?.desiredState === TaskState.REMOVE);
  await cluster.call(ControlService.removeNetwork, { name: "shop", networkId: "" });
});

test("what Docker has stored can be scaled and found, and goes back to its leader as it was", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { store } = cluster.manager;
  const secrets = { mounts: [{ source: "/var/run/docker.sock", target: "/s" }], pullOptions: { registryAuth: "key" } };
  const written = containers(0, { ...secrets, dir: "relative", healthcheck: { timeout: {} } });
  const records = new Map([["a", { image: `a@sha256:${"1".repeat(64)}`, ids: [] }]]);
  const stored = {
    ...Service.fromPartial({ id: "s" }),
    spec: withSocketMark(withRecords(written, records), undefined),
  };
  await store.update((tx) => {
    tx.create("service", stored);
    for (const name of ["a1", "b1", "c1"]) {
      tx.create("secret", Secret.fromPartial({ id: `id-${name}`, spec: { annotations: { name } } }));
    }
  });
  const forwarded = await admittedSpec(
    writeContext(store, cluster.manager.nodeId),
    "s",
    writtenSpec(redactService(stored)),
  );
  t.deepEqual(forwarded, stored.spec);
  await cluster.updateService("s", (spec) => ({ ...spec, mode: { $case: "replicated", value: { replicas: 1 } } }));
  const changed = cluster.updateService("s", () => containers(1, { dir: "other" }));
  await refusedAs(t, changed, INVALID_ARGUMENT, /absolute path/);
  const request = ListSecretsRequest.fromPartial({ filters: { namePrefixes: ["a"], idPrefixes: ["id-b"] } });
  const found = (await cluster.call(ControlService.listSecrets, request)).secrets;
  t.deepEqual(found.map(({ id }) => id).sort(), ["id-a1", "id-b1"]);
});

test("a manager's identity that never registers stands in no feature's way, and a removed task never runs beside its replacement", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const spec = { desiredRole: NodeRole.MANAGER, availability: Availability.DRAIN };
  const identity = Node.fromPartial({ id: "temporary", role: NodeRole.MANAGER, spec });
  await cluster.manager.store.update((tx) => tx.create("node", identity));
  const { id } = await cluster.createService(containers(1, {}, { "tswarm.at-most-one": "true" }));
  await cluster.call(ControlService.removeNode, { nodeId: "temporary", force: false });
  const [task] = await cluster.untilRunning(id, 1);
  cluster.agents[0]!.stop();
  await cluster.call(ControlService.removeTask, { taskId: task!.id });
  await cluster.manager.idle();
  const desired = cluster.tasks(id).map(({ desiredState }) => desiredState);
  t.deepEqual(new Set(desired), new Set([TaskState.SHUTDOWN, TaskState.READY]));
});
