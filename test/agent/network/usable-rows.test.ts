/** Tests that a row which is malformed, or contradicts another one, costs that row alone. */
import test from "ava";
import * as fc from "fast-check";
import { validateService, validateTogether } from "../../../ipvs/validation.js";
import { macFromAddress } from "../../../overlay/mac-address.js";
import { wantedProblems } from "../../../overlay/validation.js";
import type { Endpoint, ServiceRow } from "../../../src/agent/cluster-view.js";
import { SandboxServices } from "../../../src/agent/network/kernel/sandbox-services.js";
import type { LocalTask } from "../../../src/agent/network/local-task.js";
import type { NetworkFacts } from "../../../src/agent/network/network-facts.js";
import { RowTable } from "../../../src/agent/network/rows/row-table.js";
import { type NodeNetworkState, nodeWanted } from "../../../src/agent/network/wanted/node-wanted.js";
import { RowFilter } from "../../../src/agent/network/wanted/row-filter.js";
import { ServiceMarks } from "../../../src/agent/network/wanted/service-marks.js";
import { taskConflicts } from "../../../src/agent/network/wanted/task-conflicts.js";
import { usableRows } from "../../../src/agent/network/wanted/usable-rows.js";
import { SharedDestinations } from "../../../src/agent/network/wanted/virtual-services.js";
import { EndpointKind, EndpointState } from "../../../src/api/generated/tswarm/v1/link.js";
import { forAll } from "../../for-all.js";
import { DUAL_STACK, endpoint, serviceRow, update } from "./rows.js";

const NODE = { nodeId: "thisnode", tunnelAddress: "192.0.2.1" };
const NETWORK = { ...DUAL_STACK, ingress: true };
const CONTEXT = { ...NODE, network: NETWORK };

function task(id: string, ...attachments: readonly (readonly [string, string])[]): LocalTask {
  return {
    id,
    name: id,
    slot: 1,
    serviceId: "s1",
    serviceName: "web",
    hostname: id,
    ingressPorts: [],
    hostPorts: [],
    attachments: attachments.map(([networkId, addressPrefix]) => ({ networkId, addressPrefix })),
  };
}

function stateOf(tasks: readonly LocalTask[], ...more: readonly NetworkFacts[]): NodeNetworkState {
  return {
    ...NODE,
    bridge: { name: "tswarm0", addressPrefix: "172.18.0.1/16", mtu: 9000 },
    vxlanPort: 4789,
    underlayMtu: 9000,
    hasIpv6: true,
    networks: new Map([NETWORK, ...more].map((one) => [one.id, one])),
    tasks: new Map(tasks.map((one) => [one.id, one])),
    gatewayAddresses: new Map(tasks.map(({ id }, index) => [id, `172.18.0.${index + 2}/16`])),
  };
}

const RIVALS: readonly (readonly [string, Partial<Endpoint>, Partial<Endpoint>])[] = [
  ["the node's own", { nodeId: NODE.nodeId, state: EndpointState.ENDPOINT_CONNECTED }, { revision: 9 }],
  ["the signed one", { state: EndpointState.ENDPOINT_CONNECTED }, { isDocker: true, revision: 9 }],
  ["the one that serves", {}, { state: EndpointState.ENDPOINT_DRAINING, revision: 9 }],
  ["the newer", { revision: 2 }, {}],
];

for (const [title, winner, loser] of RIVALS) {
  test(`of two rows with one address or MAC address, ${title} counts`, (t) => {
    const kept = endpoint({ id: "b", ...winner });
    for (const other of [{}, { address: "10.0.1.9" }, { mac: macFromAddress("10.0.1.9") }]) {
      const rows = [endpoint({ id: "a", ...loser, ...other }), kept];
      for (const endpoints of [rows, rows.toReversed()]) {
        t.deepEqual(usableRows({ endpoints, services: [] }, CONTEXT).endpoints, [kept]);
      }
    }
  });
}

const UNUSABLE: readonly (readonly [Partial<Endpoint>, string])[] = [
  [{ address: "10.0.1.4/24" }, '"10.0.1.4/24" is not an IPv4 address'],
  [{ address: "10.0.2.4" }, "10.0.2.4 is outside of the subnet"],
  [{ address: "10.0.1.0" }, "10.0.1.0 is outside of the subnet"],
  [{ address: "10.0.1.1" }, "10.0.1.1 belongs to the network's gateway"],
  [{ mac: "ff:ff:ff:ff:ff:ff" }, '"ff:ff:ff:ff:ff:ff" is not a unicast MAC address'],
  [{ tunnelAddress: "0.0.0.0" }, 'no tunnel leads to "0.0.0.0"'],
  [{ tunnelAddress: "224.0.0.1" }, 'no tunnel leads to "224.0.0.1"'],
  [{ tunnelAddress: "2001:db8::2" }, 'no tunnel leads to "2001:db8::2"'],
  [
    { tunnelAddress: NODE.tunnelAddress },
    "the entry is left over from before this node was migrated from Docker Swarm",
  ],
];

for (const [fields, reason] of UNUSABLE) {
  test(`a row is left out: ${reason}`, (t) => {
    const endpoints = [endpoint({ id: "a", isDocker: true, ...fields })];
    t.deepEqual(usableRows({ endpoints, services: [] }, CONTEXT), {
      endpoints: [],
      services: [],
      ignored: [`an address of task "web.1.x" on Docker's node "node-b", because ${reason}`],
    });
  });
}

test("of two services with one virtual address or port, the one that serves has them, and the other keeps the rest", (t) => {
  const port = (publishedPort: number) => ({ protocol: "tcp", targetPort: 80, publishedPort, name: "" });
  const removed = serviceRow({ serviceId: "s0", ports: [port(8080), port(8081)] });
  const serving = serviceRow({ ports: [port(8080)] });
  const { services } = usableRows({ endpoints: [endpoint({ id: "a" })], services: [removed, serving] }, CONTEXT);
  t.deepEqual(services, [serving, { ...removed, virtualAddress: "", ports: [port(8081)] }]);
});

test("a row that was left out counts once its rival is gone", (t) => {
  const filter = new RowFilter(NODE);
  const table = new RowTable();
  const after = (...change: Parameters<typeof update>) => {
    filter.take(update(...change));
    table.apply(filter.settle(table, new Map([["n1", NETWORK]])));
    return [[...table.endpoints.keys()], filter.ignored.length];
  };
  t.deepEqual(after({ endpoints: [endpoint({ id: "ours" }), endpoint({ id: "theirs", isDocker: true })] }), [
    ["ours"],
    1,
  ]);
  t.deepEqual(after({ removedEndpointIds: ["ours"] }), [["theirs"], 0]);
});

const ADDRESSES = fc.constantFrom("10.0.1.0", "10.0.1.1", "10.0.1.4", "10.0.1.5", "10.0.1.6", "10.0.2.4", "", "<nil>");
const ADDRESSES_6 = fc.constantFrom("", "fd00:1::4", "fd00:1::5", "FD00:1::4", "fe80::1", "10.0.1.4");
const ANY_ENDPOINT: fc.Arbitrary<Endpoint> = fc
  .record({
    id: fc.constantFrom("a", "b", "c", "d", "e"),
    kind: fc.constantFrom(EndpointKind.ENDPOINT_TASK, EndpointKind.ENDPOINT_INGRESS_GATEWAY),
    serviceId: fc.constantFrom("s1", "s2"),
    address: ADDRESSES,
    address6: ADDRESSES_6,
    mac: fc.constantFrom("02:42:0a:00:01:04", "02:42:0a:00:01:05", "02:42:0a:00:01:06", ""),
    tunnelAddress: fc.constantFrom("192.0.2.2", "192.0.2.3", "host"),
    revision: fc.nat(3),
    isDocker: fc.boolean(),
  })
  .map(endpoint);
const ANY_PORT = fc.record({ protocol: fc.constantFrom("tcp", "TCP"), publishedPort: fc.constantFrom(0, 80, 81, 1e5) });
const ANY_SERVICE: fc.Arbitrary<ServiceRow> = fc
  .record({
    serviceId: fc.constantFrom("s1", "s2", "s3"),
    virtualAddress: ADDRESSES,
    virtualAddress6: ADDRESSES_6,
    ports: fc.array(
      ANY_PORT.map((port) => ({ ...port, targetPort: 80, name: "" })),
      { maxLength: 3 },
    ),
  })
  .map(serviceRow);
const ANY_UPDATE = fc.record({
  complete: fc.boolean(),
  endpoints: fc.array(ANY_ENDPOINT),
  services: fc.array(ANY_SERVICE, { maxLength: 3 }),
  removedEndpointIds: fc.subarray(["a", "b"]),
});

test("whatever rows arrive, the overlay and the load balancers accept what follows from them", async (t) => {
  const state = stateOf([task("local", ["n1", "10.0.1.6/24"])]);
  await forAll(t, [fc.array(ANY_UPDATE, { maxLength: 4 })], (updates) => {
    const filter = new RowFilter(NODE);
    const rows = new RowTable();
    for (const one of updates) {
      filter.take(update(one));
      rows.apply(filter.settle(rows, state.networks));
    }
    const shared = { balancer: undefined, marks: new ServiceMarks(), shared: new SharedDestinations(rows), rows };
    const own = { sources: new Map([["n1", "10.0.1.6"]]), sources6: new Map([["n1", "fd00:1::6"]]) };
    for (const meshNetworkId of ["n1", undefined]) {
      const services = new SandboxServices({ ...shared, ...own, meshNetworkId });
      services.rebuild();
      for (const service of services.list) validateService(service, { balancesIpv6: true });
      validateTogether(services.list);
    }
    return wantedProblems(nodeWanted(state, rows), NODE.nodeId).length === 0;
  });
});

test("a network has Docker's MTU while one of Docker's nodes is on it", (t) => {
  const rows = new RowTable();
  const mtus = (underlayMtu: number) =>
    nodeWanted({ ...stateOf([task("local", ["n1", "10.0.1.6/24"])]), underlayMtu }, rows).networks[0]!.mtu;
  t.deepEqual([9000, 1450].map(mtus), [8950, 1400]);
  rows.apply(update({ endpoints: [endpoint({ id: "a", isDocker: true })] }));
  t.deepEqual([9000, 1450].map(mtus), [1450, 1450]);
});

const OTHER = { id: "n2", name: "n2", vni: 4098, subnet: "10.0.2.0/24", gatewayPrefix: "10.0.2.1/24" };
const CONFLICTS: readonly (readonly [Partial<NetworkFacts>, LocalTask, RegExp])[] = [
  [{ vni: 4097 }, task("new", ["n2", "10.0.2.4/24"]), /VNI 4097 is already used by network n1/],
  [
    { subnet: "172.18.0.0/16", gatewayPrefix: "172.18.0.1/16" },
    task("new", ["n2", "172.18.9.4/16"]),
    /has the same subnet 172.18.0.0\/16 as the gateway bridge .*tsctl net gateway/,
  ],
  [{}, task("new", ["n1", "10.0.1.4/24"]), /address 10.0.1.4 is already used by sandbox old/],
  [{}, task("new", ["n1", "10.0.1.7/24"], ["n2", "10.0.1.8/24"]), /subnet 10.0.1.0\/24 is already used/],
  [{ mtuOption: 10 }, task("new", ["n2", "10.0.2.4/24"]), /an underlay MTU of 10/],
];

for (const [fields, newcomer, reason] of CONFLICTS) {
  test(`a new task alone is refused: ${reason.source}`, (t) => {
    const tasks = [task("old", ["n1", "10.0.1.4/24"]), newcomer, task("good", ["n1", "10.0.1.5/24"])];
    const state = stateOf(tasks, { ...OTHER, internal: false, ingress: false, ...fields });
    const refused = taskConflicts(state, new Map(["new", "good"].map((id) => [id, undefined])));
    t.deepEqual([...refused.keys()], ["new"]);
    t.regex(refused.get("new")!, reason);
  });
}
