import test from "ava";
import { Network, Node, Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { EndpointSpec_ResolutionMode as Mode } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState, TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { PathKind, TrafficReport } from "../../src/api/generated/tswarm/v1/link.js";
import type { Route } from "../../src/dashboard/protocol.js";
import type { Lane } from "../../src/dashboard/views/network/drawing.js";
import { drawNetwork, selectServices } from "../../src/dashboard/views/network/network-view.js";
import type { TrafficAnswer } from "../../src/dashboard/views/traffic/traffic-source.js";
import { trafficData } from "../../src/dashboard/views/traffic/traffic-view.js";
import { writeReport } from "../../src/model/status/task-report.js";
import { ClientError } from "../../src/operations/failure.js";
import { snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";

type Reports = Readonly<Record<string, Parameters<typeof TrafficReport.fromPartial>[0] | string>>;

const numbers = (count: number) => Array.from({ length: count }, (_, index) => index + 1);
const rate = (connections: number) => ({ connections, requestBytes: 0, responseBytes: 100 * connections });
const vxlanTo = (...nodeIds: readonly string[]) => ({
  broken: nodeIds.map((nodeId) => ({ nodeId, kind: PathKind.PATH_VXLAN })),
});

/** Nodes h1, h2, …, and the service web on the network shop with a published port. Its tasks t1, t2, … are spread over the nodes. */
function cluster(nodes: number, tasks: number, message = "") {
  const shop = Network.fromPartial({ id: "shop", spec: { annotations: { name: "shop" } } });
  return snapshotOf({
    networks: [shop, Network.fromPartial({ id: "ingress", spec: { annotations: { name: "ingress" }, ingress: true } })],
    nodes: numbers(nodes).map((n) =>
      Node.fromPartial({ id: `h${n}`, description: { hostname: `h${n}` }, status: { state: NodeState.READY } }),
    ),
    services: [
      Service.fromPartial({
        id: "web",
        spec: {
          annotations: { name: "web" },
          task: { networks: [{ target: "shop" }] },
          mode: { $case: "replicated", value: { replicas: 2 } },
        },
        endpoint: {
          ports: [{ publishedPort: 8080, targetPort: 80 }],
          virtualIps: [
            { networkId: "ingress", addr: "10.0.0.5/24" },
            { networkId: "shop", addr: "10.0.1.2/24" },
          ],
        },
      }),
    ],
    tasks: numbers(tasks).map((n) =>
      Task.fromPartial({
        id: `t${n}`,
        serviceId: "web",
        slot: n,
        nodeId: `h${1 + ((n - 1) % nodes)}`,
        desiredState: TaskState.RUNNING,
        status: { state: TaskState.RUNNING, message: n === tasks ? message : "" },
        networks: [{ network: shop, addresses: [`10.0.1.${n}/24`] }],
      }),
    ),
  });
}

function answer(reports: Reports, services: TrafficAnswer["services"] = []): TrafficAnswer {
  const nodes = Object.entries(reports).map(([nodeId, report]) => ({
    nodeId,
    hostname: nodeId,
    missing: typeof report === "string" ? report : "",
    report: typeof report === "string" ? undefined : TrafficReport.fromPartial(report),
  }));
  return { nodes, services, isTruncated: false, atMs: 100_000 };
}

function draw(snapshot: ReturnType<typeof cluster>, reports: Reports | ClientError, route: Route = {}) {
  const selection = selectServices(snapshot, { id: "shop", ...route });
  const drawing = drawNetwork(snapshot, selection, reports instanceof ClientError ? reports : answer(reports));
  return {
    ...drawing,
    lane: drawing.lanes.rows[0]!,
    words: drawing.findings.map(({ title, text }) => `${title}: ${text}`),
  };
}

const edges = ({ tunnels }: Lane, kind: string) =>
  tunnels
    .filter((edge) => edge.kind === kind)
    .map(({ from, to }) => `${from} > ${to}`)
    .sort();

test("flows lead from each entry through their node's balancer to their task", (t) => {
  const flow = (networkId: string, taskId: string, connections: number) => ({
    serviceId: "web",
    networkId,
    taskId,
    rate: rate(connections),
  });
  const { lane, words } = draw(cluster(3, 2), {
    h1: { flows: [flow("shop", "t2", 1)] },
    h2: {},
    h3: { flows: [flow("ingress", "t1", 2), flow("ingress", "t2", 4)] },
  });
  const busy = [...lane.arrivals, ...lane.tunnels].filter(({ bytes }) => bytes > 0);
  t.deepEqual(busy.map(({ from, to, bytes }) => `${from} > ${to} ${bytes}`).sort(), [
    "balancer h1 > host h2 100",
    "balancer h3 > host h1 200",
    "balancer h3 > host h2 400",
    "published > balancer h3 600",
    "virtual > balancer h1 100",
  ]);
  t.like(lane.hosts[1]!.rows, [{ title: "web.2", detail: "10.0.1.2", rate: { connections: 5 } }]);
  t.false(
    lane.arrivals.some(({ from, to }) => from === "virtual" && to === "balancer h3"),
    "h3 has no task that could call",
  );
  t.deepEqual(edges(lane, "local"), ["balancer h1 > host h1", "balancer h2 > host h2"]);
  t.deepEqual([lane.status.tone, words], ["ok", []]);
});

test("a broken tunnel is red in both directions, and blamed on one node", (t) => {
  const { lane, words } = draw(cluster(3, 3), { h2: vxlanTo("h1"), h3: vxlanTo("h1") });
  t.is(edges(lane, "broken").length, 4);
  t.deepEqual(
    lane.hosts.map(({ tone }) => tone),
    ["error", "ok", "ok"],
  );
  t.deepEqual(words, ["Broken tunnel: h1 cannot be reached from h2, h3 by VXLAN"]);
  const other = draw(cluster(2, 2), { h2: { broken: [{ nodeId: "h1", kind: PathKind.PATH_IPSEC }] } });
  t.deepEqual([edges(other.lane, "broken"), other.words], [[], []], "the network does not use that kind of tunnel");
});

test("a service with DNS round robin has no balancer, but its tunnels can break", (t) => {
  const snapshot = cluster(2, 2);
  const spec = { ...snapshot.services.get("web")!.spec!, endpoint: { mode: Mode.DNSRR, ports: [] } };
  const services = new Map([["web", Service.fromPartial({ id: "web", spec })]]);
  const { lane } = draw({ ...snapshot, services }, { h1: vxlanTo("h2") });
  t.deepEqual([lane.balancers.map(({ title }) => title), lane.rate], [["No load balancer"], undefined]);
  t.deepEqual(edges(lane, "broken"), ["direct > host h2"]);
});

test("drift marks the balancer or the task that it concerns, and fades", (t) => {
  const { lane, findings } = draw(cluster(3, 3), {
    h1: { drift: [{ text: "1 rule", isRepaired: true, ageMs: 90_000, sandboxId: "ingress" }] },
    h2: { drift: [{ text: "no memory", sandboxId: "t2" }] },
    h3: { drift: [{ text: "1 rule", isRepaired: true, sandboxId: "a task of another network" }] },
  });
  t.deepEqual(
    lane.balancers.map(({ tone }) => tone),
    ["warning", "ok", "ok"],
  );
  t.deepEqual(
    lane.hosts.map(({ rows }) => rows[0]!.tone),
    ["ok", "error", "ok"],
  );
  t.like(findings, [{ title: "Drift", tone: "error" }, { title: "Drift repaired", atMs: 10_000 }, undefined]);
});

test("a thousand nodes are folded, but not those in trouble", (t) => {
  const snapshot = cluster(
    1000,
    4000,
    `started${writeReport({ ports: { silent: ["80/tcp"], listening: [], loopback: [] } }).message}`,
  );
  const reports = Object.fromEntries(numbers(499).map((n) => [`h${n}`, vxlanTo("h500")]));
  const { lane, words } = draw(snapshot, reports);
  t.deepEqual(
    lane.hosts.map(({ title }) => title),
    ["h1", "h2", "h500", "h1000", "996 more nodes"],
  );
  t.deepEqual(
    lane.hosts[3]!.rows.map(({ title, tone }) => `${title} ${tone}`),
    ["web.1000 ok", "web.4000 error", "2 more tasks ok"],
  );
  t.true(edges(lane, "broken").includes("balancer more > host h500"));
  t.deepEqual(words, [
    "Broken tunnel: h500 cannot be reached from h1, h2, h3 and 496 more by VXLAN",
    "Closed port: nothing listens on 80/tcp in 1 of 4000 tasks of web",
  ]);
  t.true(JSON.stringify(lane).length < 10_000);
  t.is(draw(snapshot, reports, { service: "web" }).lane.hosts.length, 16);
});

test("what is not counted is said, and not shown as idle", (t) => {
  const mixed = draw(cluster(2, 2), { h1: {}, h2: "runs Docker's Swarm mode" });
  t.deepEqual(
    mixed.lane.balancers.map(({ rate }) => rate),
    [{ connections: 0, bytes: 0 }, undefined],
  );
  t.deepEqual(mixed.gaps, [
    "Traffic through the load balancer of h2 is not counted: that node runs Docker's Swarm mode.",
  ]);
  const { lane, gaps } = draw(cluster(2, 2), new ClientError("no leader"));
  t.deepEqual(
    [lane.rate, lane.status.text, gaps],
    [
      undefined,
      "Paths are not known",
      ["Traffic counters, changes to kernel settings (drift) and paths between nodes are not shown: no leader."],
    ],
  );
});

test("a service without a task, and a network that does not exist", (t) => {
  const { lane, words } = draw(cluster(1, 0), {});
  t.like(lane.hosts, [{ title: "No task", tone: "error" }]);
  t.regex(words[0]!, /web has no running task/);
  t.throws(() => draw(cluster(1, 0), {}, { id: "gone" }), { message: "no such network: gone" });
});

test("traffic is summed over a service's networks, with the newest steps aligned, and without removed services", (t) => {
  const part = (serviceId: string, networkId: string, connections: readonly number[]) => ({
    serviceId,
    networkId,
    total: rate(7),
    rate: rate(connections.at(-1)!),
    history: { connections, requestBytes: [], responseBytes: [] },
  });
  const traffic = answer({}, [part("web", "shop", [1, 2]), part("web", "ingress", [10]), part("gone", "shop", [100])]);
  const { series, rows } = trafficData(cluster(1, 1), traffic, {});
  t.deepEqual(series.connections.slice(-3), [0, 1, 12]);
  t.like(rows, { total: 1, rows: [{ name: "web", via: "10.0.1.2, :8080/tcp", total: { connections: 14 } }] });
  t.deepEqual(
    trafficData(cluster(1, 1), traffic, undefined).rows.rows.map(({ name }) => name),
    ["ingress", "shop"],
  );
});
