/** The metrics of a manager with its orchestrator, allocator and reaper. */
import test from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import {
  RestartPolicy_RestartCondition as RestartCondition,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { LocalManagerService } from "../../../src/api/generated/tswarm/v1/manager.js";
import { samplesOf } from "../../daemon/metrics/samples.js";
import { nodeId, processService, TestCluster } from "../test-cluster.js";

async function scrape(cluster: TestCluster): Promise<ReadonlyMap<string, number>> {
  await cluster.manager.idle();
  return samplesOf((await cluster.call(LocalManagerService.metrics, {})).text);
}

/** @returns the desired and running replicas, the failures and the restarts */
async function figuresOf(cluster: TestCluster, service: string): Promise<readonly (number | undefined)[]> {
  const found = await scrape(cluster);
  const names = ["replicas_desired", "replicas_running", "task_failures_total", "task_restarts_total"];
  return names.map((name) => found.get(`tswarm_service_${name}{service="${service}"}`));
}

test("failures and restarts outlive the task history, and end with their service", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const [agent] = cluster.agents;
  const restart = { condition: RestartCondition.ANY, delay: { seconds: 0, nanos: 0 } };
  const { id } = await cluster.createService(processService("web", 1, { task: { restart } }));
  await cluster.untilRunning(id, 1);
  t.deepEqual(await figuresOf(cluster, "web"), [1, 1, 0, 0]);

  for (const state of [...Array<TaskState>(8).fill(TaskState.FAILED), TaskState.COMPLETE]) {
    const [ended] = cluster.running(id);
    await agent!.report(ended!.id, state);
    await cluster.until("the task is replaced", () => cluster.running(id).some((task) => task.id !== ended!.id));
  }
  await cluster.pass(5000);
  await cluster.until("the history is reaped", () => cluster.tasks(id).length < 8);
  t.deepEqual(await figuresOf(cluster, "web"), [1, 1, 8, 9]);

  await cluster.updateService(id, (spec) => ({ ...spec, task: { ...spec.task!, forceUpdate: 1 } }));
  await cluster.until("the task is updated", () => cluster.running(id).some(({ spec }) => spec?.forceUpdate === 1));
  t.deepEqual(await figuresOf(cluster, "web"), [1, 1, 8, 9], "an update is no restart");
  t.is((await scrape(cluster)).get('tswarm_service_update_state{service="web",state="updating"}'), 1);

  await cluster.call(ControlService.removeService, { serviceId: id });
  t.deepEqual(
    [...(await scrape(cluster)).keys()].filter((series) => series.includes('"web"')),
    [],
  );
});

test("a failure that is not restarted counts once, and a job misses no replicas", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  await scrape(cluster);
  cluster.agents[0]!.outcome = () => TaskState.FAILED;
  const task = { restart: { condition: RestartCondition.NONE } };
  const mode = { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1 } } as const;
  for (const spec of [processService("once", 1, { task }), processService("job", 1, { task, mode })]) {
    const { id } = await cluster.createService(spec);
    await cluster.until("the task has failed", () => cluster.tasks(id)[0]?.status?.state === TaskState.FAILED);
  }
  t.deepEqual(await figuresOf(cluster, "once"), [1, 0, 1, 0]);
  t.deepEqual(await figuresOf(cluster, "job"), [undefined, undefined, 1, 0]);
});

test("addresses and subnets are counted as the allocator takes them", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const network = (name: string, subnet: string) => cluster.createNetwork(name, { ipam: { configs: [{ subnet }] } });
  const small = await network("small", "10.9.0.0/29");
  await network("neighbour", "10.9.0.128/25");
  await network("large", "10.8.0.0/22");
  await network("outside", "172.30.0.0/24");
  const { id } = await cluster.createService(processService("web", 6, { task: { networks: [{ target: small.id }] } }));
  await cluster.untilRunning(id, 4);
  const found = await scrape(cluster);
  t.is(found.get('tswarm_network_addresses_limit{network="small",family="ipv4"}'), 5);
  t.is(found.get('tswarm_network_addresses_used{network="small",family="ipv4"}'), 5, "four tasks and the virtual IP");
  t.is(found.get('tswarm_network_addresses_used{network="ingress",family="ipv4"}'), 1, "the node");
  t.is(found.get('tswarm_address_pool_subnets_limit{pool="10.0.0.0/8"}'), 65_536);
  t.is(found.get('tswarm_address_pool_subnets_used{pool="10.0.0.0/8"}'), 6, "ingress, one shared, and four");
  t.deepEqual(await figuresOf(cluster, "web"), [6, 4, 0, 0]);
});

test("a node's series follow its state, and end with it", async (t) => {
  const cluster = await TestCluster.start(t, 2);
  const ready = `tswarm_node_ready{node="host2",node_id="${nodeId(2)}"}`;
  t.is((await scrape(cluster)).get(ready), 1);
  await cluster.pass(60_000, cluster.agents.slice(0, 1));
  await until("the node is not ready", async () => (await scrape(cluster)).get(ready) === 0);
  await cluster.call(ControlService.removeNode, { nodeId: nodeId(2), force: true });
  t.deepEqual(
    [...(await scrape(cluster)).keys()].filter((series) => series.includes("host2")),
    [],
  );
});
