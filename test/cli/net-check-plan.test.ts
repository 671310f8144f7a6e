/** Which probes `tsctl net check` plans. */
import test from "ava";
import { Network, Node, Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { ProbeKind, ProbeOutcome, ProbeResult } from "../../src/api/generated/tswarm/v1/probe.js";
import { closedPortWarnings } from "../../src/cli/net/check/closed-ports.js";
import { probeSucceeded } from "../../src/cli/net/check/diagnose.js";
import { planProbes } from "../../src/cli/net/check/plan.js";
import { LOAD_BALANCER_LABEL, PACKET_FILTER_LABEL } from "../../src/model/labels/node-labels.js";
import { MEANING_LABEL } from "../../src/model/stacks/compose-meaning.js";

const node = Node.fromPartial({
  id: "n1",
  description: { hostname: "one", engine: { labels: { [LOAD_BALANCER_LABEL]: "nftables" } } },
});
const network = (name: string) => Network.fromPartial({ id: `${name}-id`, spec: { annotations: { name } } });

/** A service with a task on these networks, and the names that a check asks for, with the expected addresses. */
function askedNames(networks: readonly string[], labels = {}): readonly (readonly string[])[] {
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
    serviceAnnotations: { labels },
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
  t.deepEqual(askedNames(["shop"]), [["web", "10.0.1.2"]]);
  t.deepEqual(askedNames(["shop", "back"]), [
    ["web.shop", "10.0.1.2"],
    ["web.back", "10.0.2.2"],
  ]);
});

test("a project's task is not asked for the name of its own service, which may be its own address", (t) => {
  t.deepEqual(askedNames(["shop"], { [MEANING_LABEL]: "compose" }), []);
});

test("a range gets the probes of one port, which may be refused", (t) => {
  const numbers = [80, ...Array.from({ length: 10_001 }, (_, at) => 10_000 + at)];
  const ports = numbers.map((port) => ({ publishedPort: port, targetPort: port }));
  const probes = planProbes({
    nodes: [Node.fromPartial({ ...node, status: { addr: "192.0.2.1" } })],
    networks: [],
    services: [Service.fromPartial({ id: "s1", endpoint: { ports } })],
    tasks: [Task.fromPartial({ serviceId: "s1", nodeId: "n1", status: { state: TaskState.RUNNING } })],
  });
  const passing = (outcome: ProbeOutcome) =>
    probes.flatMap((one) =>
      one.subject.kind === "port" && probeSucceeded({ ...one, result: ProbeResult.fromPartial({ outcome }) })
        ? one.subject.port
        : [],
    );
  t.deepEqual(passing(ProbeOutcome.PROBE_ANSWERED), ["80/tcp", "10000-20000/tcp"]);
  t.deepEqual(passing(ProbeOutcome.PROBE_REFUSED), ["10000-20000/tcp"]);
  t.deepEqual(passing(ProbeOutcome.PROBE_SILENT), []);
});

test("TCP goes through a tunnel to a port that nobody can have, and not to a task with its own firewall", (t) => {
  const planned = (...capabilities: readonly string[][]) =>
    planProbes({
      nodes: ["n0", "n1"].map((id) => Node.fromPartial({ ...node, id })),
      networks: [network("shop")],
      services: [],
      tasks: capabilities.map((capabilityAdd, at) =>
        Task.fromPartial({
          serviceId: "s1",
          nodeId: at === 0 ? "n0" : "n1",
          spec: { runtime: { $case: "container", value: { capabilityAdd } } },
          status: { state: TaskState.RUNNING },
          networks: [{ network: network("shop"), addresses: [`10.0.1.${at}/24`] }],
        }),
      ),
    })
      .flatMap(({ subject, probe }) => (subject.kind === "tunnel-tcp" ? `${probe.address}:${probe.port}` : []))
      .sort();
  t.deepEqual(planned([], []), ["10.0.1.0:0", "10.0.1.1:0"]);
  t.deepEqual(planned([], ["CAP_NET_ADMIN"]), []);
  t.deepEqual(planned([], ["CAP_NET_ADMIN"], []), ["10.0.1.0:0", "10.0.1.2:0"]);
});

test("a port with a list is probed only by the nodes that it admits, and by each node itself", (t) => {
  const nodes = ["192.0.2.1", "192.0.2.2", "192.0.2.3"].map((addr, at) => {
    const labels = { ...node.description!.engine!.labels, [PACKET_FILTER_LABEL]: at < 2 ? "nftables" : "iptables" };
    return Node.fromPartial({
      id: `n${at + 1}`,
      status: { addr },
      description: { hostname: `h${at + 1}`, engine: { labels } },
    });
  });
  const spec = { annotations: { name: "web", labels: { "tswarm.allow-from": "192.0.2.1" } } };
  const services = [Service.fromPartial({ id: "s1", spec, endpoint: { ports: [{ publishedPort: 80 }] } })];
  const tasks = [Task.fromPartial({ id: "t1", serviceId: "s1", nodeId: "n1", status: { state: TaskState.RUNNING } })];
  const facts = { nodes, networks: [], services, tasks };
  t.deepEqual(
    planProbes(facts).flatMap(({ subject, from, to }) => (subject.kind.endsWith("port") ? `${from} to ${to}` : [])),
    ["h1 to h2", "h1 to h1", "h2 to h2"],
  );
  t.deepEqual(closedPortWarnings(facts), [
    "web is not published on node h3: tswarm.allow-from needs nf_tables in the kernel",
  ]);
  const docker = Node.fromPartial({ description: { hostname: "h4", engine: { engineVersion: "28.5.2" } } });
  t.deepEqual(closedPortWarnings({ ...facts, nodes: [docker] }), [
    "web is not published on node h4: tswarm.allow-from needs tswarm instead of Docker",
  ]);
});
