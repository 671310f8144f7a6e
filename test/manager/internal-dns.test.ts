/** Tests for which tasks of internal networks a node asks name servers. */
import { status } from "@grpc/grpc-js";
import test from "ava";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { Network, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ClusterSpec, NetworkSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { attachedNetworkToJson, networkToJson } from "../../src/engine-api/swarm/convert/network.js";
import {
  hasClosedDns,
  INTERNAL_DNS_LABEL,
  withDnsMark,
  withInternalDns,
} from "../../src/model/network/internal-dns.js";
import { networkDrift } from "../../src/rollout/plan/network-drift.js";
import { refusedAs } from "./control/refused-as.js";
import { processService, TestCluster } from "./test-cluster.js";

const OLD = NetworkSpec.fromPartial({ annotations: { name: "old" }, internal: true });
const NEW = withDnsMark(OLD);
const ORDINARY = withDnsMark({ ...OLD, internal: false });
const INGRESS = { ...ORDINARY, ingress: true };

async function set(cluster: TestCluster, value: string | undefined): Promise<void> {
  const { id: clusterId, meta, spec } = cluster.manager.store.view((read) => read.all("cluster")[0]!);
  const labels: Record<string, string> = value === undefined ? {} : { [INTERNAL_DNS_LABEL]: value };
  const changed = { ...spec!, annotations: { ...spec!.annotations!, labels } };
  await cluster.call(ControlService.updateCluster, {
    clusterId,
    clusterVersion: meta!.version,
    spec: changed,
    rotation: undefined,
  });
}

for (const [title, networks, ports, closedWith] of [
  ["a new network", [NEW], [], "auto closed"],
  ["an existing network", [OLD], [], "closed"],
  ["both", [NEW, OLD], [], "closed"],
  ["an ordinary network too", [NEW, ORDINARY], [], ""],
  ["no network", [], [], ""],
  ["a route", [INGRESS, NEW], [], "auto closed"],
  ["only a route", [INGRESS], [], ""],
  ["a published port", [INGRESS, NEW], [{ targetPort: 80 }], ""],
] as const) {
  test(`a task with ${title} is closed by: ${closedWith || "nothing"}`, (t) => {
    const given = Task.fromPartial({ networks: networks.map((spec) => ({ network: { spec } })), endpoint: { ports } });
    for (const setting of ["auto", "closed", "open"]) {
      const cluster = ClusterSpec.fromPartial({ annotations: { labels: { [INTERNAL_DNS_LABEL]: setting } } });
      const task = withInternalDns(given, cluster);
      t.is(hasClosedDns(task), closedWith.includes(setting), setting);
    }
  });
}

test("the mark is no difference for stacks or for Docker's clients", (t) => {
  t.deepEqual(networkDrift(NEW, OLD), []);
  for (const toJson of [networkToJson, attachedNetworkToJson]) {
    t.deepEqual(toJson(Network.fromPartial({ spec: NEW }), 47), toJson(Network.fromPartial({ spec: OLD }), 47));
  }
});

test("only the setting closes an existing network, and only for new tasks", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const ids: string[] = [];
  const run = async (name: string, target: string) => {
    const { id } = await cluster.createService(processService(name, 1, { task: { networks: [{ target }] } }));
    await cluster.until(`${name} has its addresses`, () => cluster.tasks(id)[0]?.networks.length === 1);
    ids.push(id);
  };
  await cluster.manager.store.update((tx) => tx.create("network", Network.fromPartial({ id: "old", spec: OLD })));
  await run("fresh", (await cluster.createNetwork("new", { internal: true })).id);
  await run("before", "old");
  await set(cluster, "closed");
  await set(cluster, undefined);
  await run("after", "old");
  await set(cluster, "auto");
  await run("undone", "old");
  t.deepEqual(
    ids.map((id) => hasClosedDns(cluster.tasks(id)[0]!)),
    [true, false, true, false],
  );
});

test("the setting is refused when it is wrong, and while a manager runs Docker", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  await refusedAs(t, set(cluster, "off"), status.INVALID_ARGUMENT, /"off" is not auto, closed or open/);
  await cluster.addDockerManager();
  await refusedAs(t, set(cluster, "closed"), status.FAILED_PRECONDITION, /on n1 first/);
  await t.notThrowsAsync(set(cluster, "auto"));
});
