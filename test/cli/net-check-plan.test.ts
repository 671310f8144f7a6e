/** Which probes `tsctl net check` plans. */
import test from "ava";
import { Network, Node, Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { ProbeKind } from "../../src/api/generated/tswarm/v1/probe.js";
import { planProbes } from "../../src/cli/net/check/plan.js";
import { LOAD_BALANCER_LABEL } from "../../src/model/labels/node-labels.js";

const node = Node.fromPartial({
  id: "n1",
  description: { hostname: "one", engine: { labels: { [LOAD_BALANCER_LABEL]: "nftables" } } },
});
const network = (name: string) => Network.fromPartial({ id: `${name}-id`, spec: { annotations: { name } } });

/** A service with a task on these networks, and the names that a check asks for, with the expected addresses. */
function askedNames(...networks: readonly string[]): readonly (readonly string[])[] {
  const virtualIps = networks.map((name, index) => ({ networkId: `${name}-id`, addr: `10.0.${index + 1}.2/24` }));
  const targets = networks.map((name) => ({ target: `${name}-id` }));
  const service = Service.fromPartial({
    id: "s1",
    spec: { annotations: { name: "web" }, task: { networks: targets } },
    endpoint: { virtualIps },
  });
  const task = Task.fromPartial({
    id: "t1",
    serviceId: "s1",
    nodeId: "n1",
    status: { state: TaskState.RUNNING },
    networks: networks.map((name, index) => ({ network: network(name), addresses: [`10.0.${index + 1}.3/24`] })),
  });
  const facts = { nodes: [node], networks: networks.map(network), services: [service], tasks: [task] };
  return planProbes(facts).flatMap(({ probe, subject }) =>
    probe.kind === ProbeKind.PROBE_RESOLVE && subject.kind === "name" ? [[probe.name, subject.expected]] : [],
  );
}

test("a service on several networks is resolved as SERVICE.NETWORK", (t) => {
  t.deepEqual(askedNames("shop"), [["web", "10.0.1.2"]]);
  t.deepEqual(askedNames("shop", "back"), [
    ["web.shop", "10.0.1.2"],
    ["web.back", "10.0.2.2"],
  ]);
});
