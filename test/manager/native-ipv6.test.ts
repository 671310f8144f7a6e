/** Tests when the managers refuse native IPv6 ports, and what follows from them for tasks, rows and clients. */

import { status } from "@grpc/grpc-js";
import test from "ava";
import { pairedIpv6 } from "../../overlay/paired-ipv6.js";
import { Node, Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { PortConfig_PublishMode as PublishMode } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { checkPromotion } from "../../src/manager/docker-guards/feature-use.js";
import { FEATURES } from "../../src/manager/features.js";
import { DirtyCheck } from "../../src/manager/orchestrator/dirty.js";
import { requirementsOf } from "../../src/manager/scheduler/requirements.js";
import { NATIVE_IPV6_LABEL } from "../../src/model/ports/native-ipv6.js";
import { specWarnings } from "../../src/model/spec-warnings.js";
import { newGuardedSetting } from "../../src/operations/warnings/guarded-settings.js";
import { AGENT_LABELS } from "../agent-labels.js";
import { refusedAs } from "./control/refused-as.js";
import { type PartialServiceSpec, processService, TestCluster } from "./test-cluster.js";

const { FAILED_PRECONDITION, INVALID_ARGUMENT } = status;
const { HOST, INGRESS } = PublishMode;

function mail(value: string | undefined, publishMode = INGRESS, more: PartialServiceSpec = {}): ServiceSpec {
  const annotations = { name: "mail", labels: value === undefined ? {} : { [NATIVE_IPV6_LABEL]: value } };
  const endpoint = { ports: [{ publishedPort: 25, targetPort: 25, publishMode }] };
  return processService("mail", 0, { annotations, endpoint, ...more });
}

function node(labels: Record<string, string>, engineVersion = "0.8.0"): Node {
  return Node.fromPartial({ id: "n", description: { hostname: "n1", engine: { engineVersion, labels } }, spec: {} });
}

function current(support: string): Node {
  return node({ ...AGENT_LABELS, "tswarm.ipv6": support });
}

function taskOf(spec: ServiceSpec): Task {
  return Task.fromPartial({ spec: spec.task, serviceAnnotations: spec.annotations, endpoint: { spec: spec.endpoint } });
}

for (const [four, six] of [
  ["10.0.0.5", "fd3c:9a51:7be2::a00:5"],
  ["172.18.0.0/16", "fd3c:9a51:7be2::ac12:0/112"],
  ["192.168.255.254/32", "fd3c:9a51:7be2::c0a8:fffe/128"],
  ["0.0.0.0/0", "fd3c:9a51:7be2::/96"],
] as const) {
  test(`all releases pair ${four} with ${six}`, (t) => t.is(pairedIpv6(four), six));
}

for (const [title, other, ofMesh, ofHost] of [
  ["Docker's", node({}, "28.5.2"), /on n1 \(Docker\): run "tsctl migrate host" there$/, /Docker/],
  ["without IPv6", current("none"), /no IPv6 in its kernel.*mode=host$/, undefined],
  ["that balances no IPv6", current("unbalanced"), /its load balancer has no IPv6/, undefined],
  ["that has it all", current("balanced"), undefined, undefined],
] as const) {
  test(`native ports beside a node ${title}`, async (t) => {
    const cluster = await TestCluster.start(t, 0);
    const { id } = await cluster.createService(mail("relay"));
    await cluster.manager.store.update((tx) => tx.create("node", other));
    for (const [mode, refusal] of [
      [HOST, ofHost],
      [INGRESS, ofMesh],
    ] as const) {
      const write = cluster.updateService(id, () => mail("native", mode));
      if (refusal) await refusedAs(t, write, FAILED_PRECONDITION, refusal);
      else await t.notThrowsAsync(write);
    }
  });
}

test("a Docker node that joins later gets no task and no promotion, and does not keep the service from changing", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { store } = cluster.manager;
  const { id } = await cluster.createService(mail("native"));
  const docker = node({}, "28.5.2");
  await store.update((tx) => tx.create("node", docker));
  await t.notThrowsAsync(cluster.updateService(id, () => mail("native", INGRESS, { update: { parallelism: 2 } })));
  t.throws(() => store.view((read) => checkPromotion(read, docker, FEATURES)), {
    message: /runs Docker, and cannot be a manager while service mail/,
  });
  const task = taskOf(mail("native"));
  t.like(requirementsOf(task, "spread", FEATURES), { needsIpv6: true, notOnDocker: "the label tswarm.ports.ipv6" });
  t.truthy(newGuardedSetting(mail("native"), mail("relay")));
});

test("a label that cannot take effect is refused, or named", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  await refusedAs(t, cluster.createService(mail("true")), INVALID_ARGUMENT, /"true" is not relay or native/);
  const task = { runtime: { $case: "container", value: { image: "postfix" } }, networks: [{ target: "host" }] };
  const onHost = mail("native", HOST, { task } as PartialServiceSpec);
  await refusedAs(t, cluster.createService(onHost), INVALID_ARGUMENT, /cannot be used on the node-local network host/);
  t.regex(
    specWarnings(undefined, mail("native", HOST, { endpoint: {} })).join(),
    /has no effect without a published port/,
  );
  t.deepEqual(specWarnings(undefined, mail("native")), []);
});

test("tasks are replaced when their ports become native or relayed, and only then", (t) => {
  const isDirty = (had: string | undefined, has: string | undefined) =>
    new DirtyCheck(Service.fromPartial({ spec: mail(has) })).isDirty(taskOf(mail(had)), undefined);
  t.true(isDirty(undefined, "native"));
  t.true(isDirty("native", "relay"));
  t.false(isDirty("native", "native"));
  t.false(isDirty(undefined, "relay"));
});
