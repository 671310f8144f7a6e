/** Tests which tasks are sent with the word that the DNS settings of their node's engine apply. */
import test, { type ExecutionContext } from "ava";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { writeOwnLevel } from "../../src/manager/cluster-level.js";
import type { LeaderContext } from "../../src/manager/feature.js";
import { ENGINE_DNS } from "../../src/manager/features/networks/engine-dns/feature.js";
import { oneOffTask } from "../../src/manager/features/tasks/one-off/one-off-task.js";
import { newTask } from "../../src/manager/orchestrator/new-task.js";
import { usesEngineDns } from "../../src/model/network/engine-dns.js";
import { lowerLevel } from "./level/bed.js";
import { processService, TestCluster } from "./test-cluster.js";

function containerService(name: string, replicas = 1, image = "app:1"): ServiceSpec {
  return ServiceSpec.fromPartial({
    annotations: { name },
    mode: { $case: "replicated", value: { replicas } },
    task: { runtime: { $case: "container", value: { image } } },
  });
}

/** Returns whether the settings apply to the service's next task. A one-off task must agree with it. */
function applies(t: ExecutionContext, cluster: TestCluster, serviceId: string): boolean {
  return cluster.manager.store.view((read) => {
    const service = read.get("service", serviceId)!;
    const isSent = (task: Task) => usesEngineDns(ENGINE_DNS.amendment!.amend(task, read, undefined));
    const next = isSent(newTask(service, { id: "t", slot: 1, nodeId: "", desiredState: TaskState.RUNNING }, 0));
    t.is(isSent(oneOffTask(read, service, { id: "r", skipsEntrypoint: false, nowMs: 0 }).task), next);
    return next;
  });
}

async function earlierCluster(t: ExecutionContext): Promise<{ cluster: TestCluster; id: string }> {
  const cluster = await TestCluster.start(t, 1);
  await lowerLevel(cluster);
  return { cluster, id: (await cluster.createService(containerService("old"))).id };
}

function beginTerm({ manager: { store } }: TestCluster): Promise<void> {
  return ENGINE_DNS.leader!({ store } as LeaderContext).adopt!();
}

const recordsIn = ({ manager }: TestCluster) =>
  manager.store.view((read) => read.find("resource", "kind", "tswarm.host-resolvers").length);

test("in a new cluster they apply to containers and not to processes, and nothing is stored", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const web = await cluster.createService(containerService("web"));
  const job = await cluster.createService(processService("job", 1));
  t.deepEqual([applies(t, cluster, web.id), applies(t, cluster, job.id)], [true, false]);
  t.is(recordsIn(cluster), 0);
});

test("after an upgrade they begin with the change that replaces the tasks, and its rollback ends them", async (t) => {
  const { cluster, id } = await earlierCluster(t);
  await beginTerm(cluster);
  t.false(applies(t, cluster, id));
  t.is(recordsIn(cluster), 0, "the previous release finds nothing new");

  await cluster.manager.store.update(writeOwnLevel);
  t.false(applies(t, cluster, id));
  t.true(applies(t, cluster, (await cluster.createService(containerService("new"))).id));
  await cluster.updateService(id, () => containerService("old", 2));
  t.false(applies(t, cluster, id), "added replicas are like the others");
  await cluster.updateService(id, () => containerService("old", 2, "app:2"));
  t.true(applies(t, cluster, id));

  await cluster.manager.idle();
  const { meta, spec } = cluster.service(id)!;
  await cluster.call(ControlService.updateService, { serviceId: id, serviceVersion: meta!.version, spec, rollback: 1 });
  t.false(applies(t, cluster, id));
  await cluster.updateService(id, (same) => ({ ...same, task: { ...same.task!, forceUpdate: 1 } }));
  t.true(applies(t, cluster, id));
  await cluster.updateService(id, (same) => ({ ...same, mode: containerService("old", 3).mode }));
  t.true(applies(t, cluster, id));
});

test("in a cluster that comes from Docker they apply to every service, also after Docker's last node", async (t) => {
  const { cluster, id } = await earlierCluster(t);
  const node = await cluster.addDockerManager();
  await beginTerm(cluster);
  await cluster.manager.store.update((tx) => tx.remove("node", node.id));
  await beginTerm(cluster);
  t.true(applies(t, cluster, id));
  await cluster.manager.store.update(writeOwnLevel);
  t.true(applies(t, cluster, id));
});

test("they apply to a task of Docker's leader, and not to one of the previous release's", (t) => {
  const spec = containerService("web").task;
  const madeAs = (name: string) => Task.fromPartial({ serviceId: "s", annotations: { name }, spec });
  t.deepEqual([madeAs(""), madeAs("web.1.t")].map(usesEngineDns), [true, false]);
});
