/** Tests when the managers refuse a restriction of published ports. */

import { status } from "@grpc/grpc-js";
import test from "ava";
import { Node, Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeRole,
  PortConfig_PublishMode as PublishMode,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { CheckChangesRequest } from "../../../src/api/generated/tswarm/v1/planner.js";
import { checkChanges } from "../../../src/manager/control/dry-run.js";
import { checkPromotion } from "../../../src/manager/docker-guards/feature-use.js";
import { FEATURES } from "../../../src/manager/features.js";
import { DirtyCheck } from "../../../src/manager/orchestrator/dirty.js";
import { admittedSpec } from "../../../src/manager/serving/docker-leader/checked-writes.js";
import { PUBLISH_LABEL } from "../../../src/model/ports/publish-label.js";
import { writeContext } from "../service-write.js";
import { type PartialServiceSpec, processService, TestCluster } from "../test-cluster.js";
import { refusedAs } from "./refused-as.js";

const { FAILED_PRECONDITION, INVALID_ARGUMENT } = status;
const ONLY = { [PUBLISH_LABEL]: "127.0.0.1:5432" };

function database(labels: Record<string, string>, publishedPort = 5432, more: PartialServiceSpec = {}): ServiceSpec {
  const ports = [{ publishedPort, targetPort: 5432, publishMode: PublishMode.HOST }];
  return { ...processService("db", 0, { annotations: { name: "db", labels }, endpoint: { ports }, ...more }) };
}

test("no mistake leaves the port open, and a stored one does not keep the service from changing", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const inContainer = (labels: object, target?: string) =>
    ({
      task: {
        runtime: { $case: "container", value: { image: "postgres", labels } },
        networks: target ? [{ target }] : [],
      },
    }) as PartialServiceSpec;
  const refused = [
    [database({ [PUBLISH_LABEL]: "5432" }), /^label tswarm.publish-on: "5432" is not ADDRESS:PORT/],
    [database(ONLY, 5433), /does not publish; it has 5433\/tcp$/],
    [database({ "tswarm.publish_on": "127.0.0.1:5432" }), /is unknown; did you mean tswarm.publish-on/],
    [database({}, 5432, inContainer(ONLY)), /has no effect on a container/],
    [database(ONLY, 5432, inContainer({}, "host")), /ports on network host cannot be limited/],
    [database(ONLY, 5432, inContainer({}, "bridge")), /ports on network bridge cannot be limited/],
  ] as const;
  const { store } = cluster.manager;
  for (const [spec, text] of refused) {
    await refusedAs(t, cluster.createService(spec), INVALID_ARGUMENT, text);
    await t.throwsAsync(admittedSpec(writeContext(store, cluster.manager.nodeId), "", spec), { message: text });
    const deployment = CheckChangesRequest.fromPartial({ services: [{ id: "new", spec }] });
    const { refusals } = store.view((read) =>
      checkChanges(deployment, read, writeContext(store, cluster.manager.nodeId)),
    );
    t.regex(refusals.map(({ reason }) => reason).join(), text);
  }
  const { id } = await cluster.createService(database(ONLY));
  await refusedAs(
    t,
    cluster.updateService(id, () => database(ONLY, 5433)),
    INVALID_ARGUMENT,
    /does not publish; .*; change that label together with the ports$/,
  );
  await store.update((tx) => {
    tx.update("service", { ...tx.get("service", id)!, spec: database({ [PUBLISH_LABEL]: "nonsense" }) });
  });
  await t.notThrowsAsync(cluster.updateService(id, () => database({ [PUBLISH_LABEL]: "nonsense", team: "a" })));
});

test("a Docker manager and a restricted port exclude each other", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { store } = cluster.manager;
  const { id } = await cluster.createService(database(ONLY));
  const docker = Node.fromPartial({
    id: "dock",
    description: { hostname: "dock", engine: { engineVersion: "28.5.2" } },
    spec: {},
  });
  t.throws(() => store.view((read) => checkPromotion(read, docker, FEATURES)), {
    message: /cannot be a manager while service db/,
  });
  await cluster.updateService(id, () => database({}));
  await store.update((tx) =>
    tx.create("node", { ...docker, spec: { ...docker.spec!, desiredRole: NodeRole.MANAGER } }),
  );
  await refusedAs(
    t,
    cluster.updateService(id, () => database(ONLY)),
    FAILED_PRECONDITION,
    /on dock first$/,
  );
});

test("a rollback replaces a task of its version that was allocated with the open port of the next", (t) => {
  const spec = database(ONLY);
  const specVersion = { index: 7 };
  const check = new DirtyCheck(Service.fromPartial({ spec, specVersion }));
  const isDirty = (labels: Record<string, string>) => {
    const task = { spec: spec.task, specVersion, serviceAnnotations: { labels }, endpoint: { spec: spec.endpoint } };
    return check.isDirty(Task.fromPartial(task), undefined);
  };
  t.deepEqual([isDirty(ONLY), isDirty({})], [false, true]);
});
