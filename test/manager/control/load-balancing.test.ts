/** Tests when the managers refuse a driver for the cluster, or an algorithm for a service. */

import { status } from "@grpc/grpc-js";
import test from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { EndpointSpec_ResolutionMode as Mode } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { ALGORITHM_LABEL, DRIVER_LABEL } from "../../../src/model/network/load-balancing.js";
import { IPVS_AGENT, NFTABLES_AGENT } from "../../load-balancer-labels.js";
import { processService, TestCluster } from "../test-cluster.js";
import { refusedAs } from "./refused-as.js";

const { FAILED_PRECONDITION, INVALID_ARGUMENT } = status;

function node(id: string, labels: Readonly<Record<string, string>>, more: Partial<Node> = {}): Node {
  const description = { hostname: id, engine: { labels } };
  return Node.fromPartial({ id, description, spec: {}, status: { state: NodeState.READY }, ...more });
}

function add(cluster: TestCluster, ...nodes: readonly Node[]): Promise<unknown> {
  return cluster.manager.store.update((tx) => {
    for (const one of nodes) tx.create("node", one);
  });
}

function balanced(name: string, algorithm: string, mode = Mode.VIP) {
  return processService(name, 0, {
    annotations: { name, labels: { [ALGORITHM_LABEL]: algorithm } },
    endpoint: { mode },
  });
}

async function choose(cluster: TestCluster, driver: string): Promise<unknown> {
  const { id, meta, spec } = (await cluster.call(ControlService.listClusters, { filters: undefined })).clusters[0]!;
  return cluster.call(ControlService.updateCluster, {
    clusterId: id,
    clusterVersion: meta?.version,
    spec: { ...spec!, annotations: { ...spec!.annotations!, labels: { [DRIVER_LABEL]: driver } } },
    rotation: undefined,
  });
}

function dockerNode(id: string): Node {
  const description = { hostname: id, engine: { engineVersion: "28.5.2" } };
  return Node.fromPartial({ id, description, status: { state: NodeState.READY } });
}

test("an algorithm is refused with the names of the nodes that lack it, but only when it changes", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const down = { status: { state: NodeState.DOWN, message: "", addr: "" } };
  await add(cluster, node("h1", IPVS_AGENT), node("gone", NFTABLES_AGENT, down));
  const early = await cluster.createService(balanced("early", "least-connections"));
  await add(cluster, node("h3", NFTABLES_AGENT), node("h2", NFTABLES_AGENT));
  await cluster.createService(balanced("hashed", "source-hash"));
  await refusedAs(
    t,
    cluster.createService(balanced("late", "least-connections")),
    FAILED_PRECONDITION,
    'the algorithm least-connections is not available on h2, h3 (load balancer nftables): run "tsctl update --load-balancer ipvs", or choose another algorithm',
  );
  await add(cluster, dockerNode("h4"));
  await cluster.updateService(early.id, (spec) => spec);
  await refusedAs(
    t,
    cluster.updateService(early.id, () => balanced("early", "source-hash")),
    FAILED_PRECONDITION,
    'the algorithm source-hash is not available on h4 (Docker): run "tsctl migrate host" there',
  );
  await cluster.updateService(early.id, () => balanced("early", "round-robin"));
});

test("a driver is refused when it is unknown, lacks a service's algorithm, or a manager runs Docker", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  await refusedAs(t, choose(cluster, "IPVS"), INVALID_ARGUMENT, /"IPVS" is not ipvs, nftables or auto$/);
  await cluster.createService(balanced("names", "source-hash", Mode.DNSRR));
  await choose(cluster, "ipvs");
  const { id } = await cluster.createService(balanced("web", "least-connections"));
  for (const driver of ["nftables", "auto"]) {
    const text = /does not support the algorithm least-connections of service web; /;
    await refusedAs(t, choose(cluster, driver), FAILED_PRECONDITION, text, driver);
  }
  await cluster.updateService(id, () => balanced("web", "round-robin"));
  await add(
    cluster,
    Node.fromPartial({ ...dockerNode("m2"), role: NodeRole.MANAGER, spec: { desiredRole: NodeRole.MANAGER } }),
  );
  await refusedAs(t, choose(cluster, "nftables"), FAILED_PRECONDITION, /on all managers, .* on m2 first$/);
  await refusedAs(
    t,
    cluster.updateService(id, () => balanced("web", "source-hash")),
    FAILED_PRECONDITION,
    /on m2 first$/,
  );
  await t.notThrowsAsync(choose(cluster, "auto"));
});
