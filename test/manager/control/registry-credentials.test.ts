/** Tests that registry credentials reach only the nodes that run the service. */
import test from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import type { ContainerSpec, ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { PlannerService } from "../../../src/api/generated/tswarm/v1/planner.js";
import { redactService, redactTask, withKnownCredentials } from "../../../src/manager/registry-credentials.js";
import { processService, TestCluster } from "../test-cluster.js";

const SECRET = "c2VjcmV0";
const image = (name: string, registryAuth?: string): ServiceSpec =>
  processService("web", 1, {
    task: {
      runtime: {
        $case: "container",
        value: { image: name, ...(registryAuth === undefined ? {} : { pullOptions: { registryAuth } }) },
      },
    },
  });
const containerOf = (spec: ServiceSpec | undefined) =>
  (spec?.task?.runtime as { readonly value: ContainerSpec } | undefined)?.value;

test("registry credentials are redacted from services and tasks, and kept by an update that omits them", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const created = await cluster.createService(image("r.example/web:1", SECRET));
  const [task] = await cluster.untilRunning(created.id, 1);
  const changed = await cluster.updateService(created.id, (spec) => {
    t.is(containerOf(spec)?.pullOptions, undefined);
    return { ...spec, mode: { $case: "replicated", value: { replicas: 2 } } };
  });
  await cluster.untilRunning(created.id, 2);
  t.is(cluster.tasks(created.id).find(({ id }) => id === task!.id)?.status?.state, task!.status?.state, "it runs on");
  const answers = [
    created,
    changed,
    await cluster.call(ControlService.listServices, { filters: undefined }),
    await cluster.call(ControlService.getTask, { taskId: task!.id }),
    await cluster.call(ControlService.listTasks, { filters: undefined }),
  ];
  t.false(JSON.stringify(answers).includes(SECRET));
  t.is(containerOf(cluster.service(created.id)?.spec)?.pullOptions?.registryAuth, SECRET);
  for (const one of cluster.agents[0]!.tasks.values()) t.true(JSON.stringify(one).includes(SECRET), "its node has it");
  const plan = await cluster.call(PlannerService.planUpdate, { serviceId: created.id, spec: changed.spec });
  t.like(plan, { replaced: 0, kept: 2 });
});

test("credentials are kept only for the same registry, and an empty value removes them", (t) => {
  const kept = (asked: ServiceSpec) =>
    containerOf(withKnownCredentials(asked, image("r.example/web:1", SECRET)))?.pullOptions?.registryAuth;
  t.is(kept(image("r.example/other:2")), SECRET);
  t.is(kept(image("r.example/web:1", "")), "");
  t.is(kept(image("r.example/web:1", "new")), "new");
  t.is(kept(image("elsewhere.example/web:1")), undefined);
  t.is(kept(processService("web", 1)), undefined);
});

test("an object without credentials is returned without a copy", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { id } = await cluster.createService(image("nginx"));
  await cluster.manager.idle();
  const service = cluster.service(id)!;
  t.is(redactService(service), service);
  const [task] = cluster.tasks(id);
  t.is(redactTask(task!), task!);
});
