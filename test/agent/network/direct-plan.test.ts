import test from "ava";
import type { Destination, VirtualService } from "../../../ipvs/load-balancer.js";
import { slotsOf } from "../../../ipvs/slots.js";
import { lostTargets, unkeptTargets } from "../../../src/agent/network/direct/direct-flows.js";
import { type DirectInput, type DirectPaths, directPaths } from "../../../src/agent/network/direct/direct-paths.js";
import { type Detour, directSlots, withoutDirect } from "../../../src/agent/network/direct/direct-plan.js";
import type { LocalTask } from "../../../src/agent/network/local-task.js";
import { RowTable } from "../../../src/agent/network/rows/row-table.js";
import { SharedDestinations } from "../../../src/agent/network/wanted/virtual-services.js";
import { EndpointState } from "../../../src/api/generated/tswarm/v1/link.js";
import { endpoint, serviceRow, update } from "./rows.js";

const backends = (count: number): Destination[] =>
  Array.from({ length: count }, (_, at) => ({ address: `10.0.0.${at + 10}`, weight: 1 }));
const firstOf = (destinations: readonly Destination[], count: number): ReadonlyMap<string, string> =>
  new Map(destinations.slice(0, count).map(({ address }) => [address, address.replace("10.0", "172.18")]));
const serviceOf = (destinations: readonly Destination[], more: Partial<VirtualService> = {}): VirtualService => ({
  ...{ id: "s1/n1", mark: 256, published: [{ protocol: "tcp", port: 8080 }], destinations },
  ...more,
});

test("of n connections, each of n tasks gets one from the host or from the ingress sandbox", (t) => {
  for (let all = 1; all <= 12; all++) {
    for (let local = 1; local <= all; local++) {
      const service = serviceOf([...backends(all), { address: "10.0.0.99", weight: 0 }]);
      const direct = firstOf(service.destinations, local);
      const rest = [...slotsOf(withoutDirect(service, { direct, neverBalanced: new Set() }, () => 0)[0]!)];
      const reached = directSlots(service, direct).map((slot) => slot?.replace("172.18", "10.0") ?? rest.shift());
      t.deepEqual(
        reached.sort(),
        backends(all).map(({ address }) => address),
        `${local} of ${all}`,
      );
    }
  }
});

test("with source hash the host has the slots of its own tasks, and the ingress sandbox has all", (t) => {
  const service = serviceOf(backends(5), { algorithm: "source-hash" });
  const direct = firstOf(service.destinations, 2);
  t.deepEqual(
    directSlots(service, direct),
    slotsOf(service).map((address) => direct.get(address)),
  );
  t.deepEqual(
    withoutDirect(service, { direct, neverBalanced: new Set() }, () => 0),
    [service],
  );
});

test("the ingress sandbox still sends other protocols to all tasks", (t) => {
  const [tcp, udp] = [{ protocol: "tcp", port: 53 } as const, { protocol: "udp", port: 53 } as const];
  const service = serviceOf(backends(2), { published: [tcp, udp] });
  const parts = withoutDirect(
    service,
    { direct: firstOf(service.destinations, 1), neverBalanced: new Set() },
    () => 300,
  );
  t.deepEqual(
    parts.map(({ mark, published, destinations }) => [mark, published, destinations.map(({ weight }) => weight)]),
    [
      [256, [tcp], [0, 1]],
      [300, [udp], [1, 1]],
    ],
  );
});

const PORT = { protocol: "tcp", targetPort: 80, publishedPort: 8080 } as const;
const TASK: LocalTask = {
  ...{ id: "t1", name: "web.1", slot: 1, serviceId: "s1", serviceName: "web", hostname: "t1" },
  ...{ attachments: [], ingressPorts: [PORT], hostPorts: [] },
};

interface Case extends Partial<Pick<DirectInput, "nodeDetour">> {
  readonly task?: Partial<LocalTask>;
  readonly lacksGateway?: boolean;
  readonly state?: EndpointState;
  readonly ports?: readonly number[];
  readonly isAlone?: boolean;
}

function pathsOf(
  { task, lacksGateway, state, ports = [8080], nodeDetour, isAlone = true }: Case,
  before: DirectPaths = new Map(),
): DirectPaths {
  const rows = new RowTable();
  const row = serviceRow({ ports: ports.map((publishedPort) => ({ ...PORT, publishedPort, name: "" })) });
  rows.apply(update({ services: [row], endpoints: [endpoint({ id: "t1/n1", ...(state && { state }) })] }));
  if (!isAlone) rows.apply(update({ endpoints: [endpoint({ id: "t2/n1", address: "10.0.1.5" })] }));
  const gatewayAddress = lacksGateway ? undefined : "172.18.0.3";
  const tasks = [{ task: { ...TASK, ...task }, networkId: "n1", address: "10.0.1.4", gatewayAddress }];
  const shared = new SharedDestinations(rows);
  return directPaths(
    { tasks, shared, nodeDetour: nodeDetour ?? (() => undefined), isNative: () => false, isHashed: () => false },
    before,
  );
}

const DETOURS: readonly (readonly [Case, Detour | undefined])[] = [
  [{}, undefined],
  [{ task: { hostPorts: [{ ...PORT, publishedPort: 9090 }] } }, undefined],
  [{ task: { hostPorts: [{ ...PORT, publishedPort: 9090, targetPort: 8080 }] } }, "port-clash"],
  [{ task: { lan: { hasGateway: false } } }, "lan"],
  [{ task: { administersNetwork: true } }, "administered"],
  [{ lacksGateway: true }, "no-gateway"],
  [{ ports: [8080, 8443] }, "other-ports"],
  [{ nodeDetour: () => "ipvs" }, "ipvs"],
];

test("a task has a direct path unless something speaks against it", (t) => {
  for (const [given, detour] of DETOURS) {
    const { slots, detours } = pathsOf(given).get("s1/n1")!;
    t.deepEqual([slots, detours.get("10.0.1.4")], [detour ? [] : ["172.18.0.3"], detour], JSON.stringify(given));
  }
});

test("paths that have not changed stay the same object, so that nothing is written", (t) => {
  const before = pathsOf({});
  t.is(pathsOf({}, before), before);
});

test("direct connections end with their task or port, and not with its draining or a detour", (t) => {
  const before = pathsOf({});
  const lost = [{ family: "ip", address: "172.18.0.3", ports: [8080] }];
  const cases: readonly (readonly [Case, readonly object[]])[] = [
    [{ state: EndpointState.ENDPOINT_DRAINING }, []],
    [{ nodeDetour: () => "host-rules" }, []],
    [{ ports: [8080, 8443] }, []],
    [{ state: EndpointState.ENDPOINT_CONNECTED }, lost],
    [{ ports: [8443] }, lost],
    [{ ports: [] }, lost],
  ];
  for (const [given, wanted] of cases)
    t.deepEqual<unknown, unknown>(lostTargets(before, pathsOf(given, before)), wanted, JSON.stringify(given));
  const unkept = unkeptTargets(["172.18.0.3", "172.18.0.4"], [8080], before);
  t.deepEqual(
    unkept.flatMap(({ family, address }) => (family === "ip" ? address : [])),
    ["172.18.0.4"],
  );
});

test("the ingress sandbox forgets a direct task only if it has never been one of its backends", (t) => {
  const [starting, beside] = [{ state: EndpointState.ENDPOINT_CONNECTED }, { isAlone: false }];
  const stories: readonly (readonly [readonly Case[], boolean])[] = [
    [[starting, beside], true],
    [[starting, beside, { ...beside, state: EndpointState.ENDPOINT_DRAINING }], true],
    [[beside], false],
    [[starting, {}, beside], false],
    [[starting, beside, { ...beside, nodeDetour: () => "ipvs" }, beside], false],
  ];
  for (const [story, isForgotten] of stories) {
    const paths = story.reduce<DirectPaths>((before, step) => pathsOf(step, before), new Map());
    t.is(paths.get("s1/n1")!.neverBalanced.has("10.0.1.4"), isForgotten, JSON.stringify(story));
  }
});
