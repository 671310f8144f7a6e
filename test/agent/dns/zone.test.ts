import test from "ava";
import * as fc from "fast-check";
import type { Endpoint, ServiceRow } from "../../../src/agent/cluster-view.js";
import type { RecordSet } from "../../../src/agent/dns/record-set.js";
import { buildZone, type NetworkZone } from "../../../src/agent/dns/zone.js";
import { ZoneTable } from "../../../src/agent/dns/zone-table.js";
import { EndpointState, ServiceResolution } from "../../../src/api/generated/tswarm/v1/link.js";
import type { Readiness } from "../../../src/model/readiness/readiness.js";
import { rotatedRow } from "../../../src/model/readiness/rotation.js";
import { forAll } from "../../for-all.js";
import { endpoint, serviceRow, update } from "../network/rows.js";
import { SHOP_ROWS, task } from "./sandbox.js";

const NETWORKS = ["n1", "n2"];
const SERVICES = ["s0", "s1", "s2"];
const NAMES = ["web", "Web", "api", "live", "tasks.web", ""];
const ENDPOINTS = Array.from({ length: 8 }, (_, index) => index);

const change = fc.oneof(
  fc.record({
    put: fc.constant("service" as const),
    serviceId: fc.constantFrom(...SERVICES),
    networkId: fc.constantFrom(...NETWORKS),
    name: fc.constantFrom(...NAMES),
    aliases: fc.subarray(NAMES),
    resolution: fc.constantFrom(ServiceResolution.SERVICE_VIP, ServiceResolution.SERVICE_DNSRR),
    publishesStartingTasks: fc.boolean(),
    withAddress: fc.boolean(),
    withAddress6: fc.boolean(),
  }),
  fc.record({
    put: fc.constant("endpoint" as const),
    index: fc.constantFrom(...ENDPOINTS),
    networkId: fc.constantFrom(...NETWORKS),
    serviceId: fc.constantFrom(...SERVICES, ""),
    state: fc.constantFrom(
      EndpointState.ENDPOINT_CONNECTED,
      EndpointState.ENDPOINT_ACTIVE,
      EndpointState.ENDPOINT_ACTIVE,
      EndpointState.ENDPOINT_DRAINING,
    ),
    taskAliases: fc.subarray(NAMES),
    withAddress6: fc.boolean(),
  }),
  fc.record({
    put: fc.constant("no-service" as const),
    serviceId: fc.constantFrom(...SERVICES),
    networkId: fc.constantFrom(...NETWORKS),
  }),
  fc.record({ put: fc.constant("no-endpoint" as const), index: fc.constantFrom(...ENDPOINTS) }),
  fc.record({ put: fc.constant("look" as const), name: fc.constantFrom(...NAMES) }),
  fc.record({ put: fc.constant("complete" as const) }),
);

test("incremental updates give the same zone as a full rebuild", async (t) => {
  await forAll(t, [fc.array(change, { maxLength: 40 }), fc.boolean()], { numRuns: 1000 }, (changes, balancesIpv6) => {
    const view = { services: new Map<string, ServiceRow>(), endpoints: new Map<string, Endpoint>() };
    const zones = new ZoneTable({ balancesIpv6 });
    changes.forEach((one, step) => {
      switch (one.put) {
        case "service": {
          const { put: _, withAddress, withAddress6, ...row } = one;
          const place = [SERVICES.indexOf(one.serviceId), NETWORKS.indexOf(one.networkId)];
          const virtualAddress = withAddress ? `10.9.${place.join(".")}` : "";
          const virtualAddress6 = withAddress6 ? `fd00:9::${place.join(":")}` : "";
          const service = serviceRow({ ...row, virtualAddress, virtualAddress6 });
          view.services.set(`${one.serviceId}/${one.networkId}`, service);
          zones.apply(update({ services: [service] }), view);
          break;
        }
        case "endpoint": {
          const row = endpoint({
            id: `e${one.index}`,
            taskName: `task.${one.index}`,
            address: `10.0.1.${one.index}`,
            address6: one.withAddress6 ? `fd00:1::${one.index}` : "",
            networkId: one.networkId,
            serviceId: one.serviceId,
            state: one.state,
            taskAliases: one.taskAliases,
            revision: step,
          });
          view.endpoints.set(row.id, row);
          zones.apply(update({ endpoints: [row] }), view);
          break;
        }
        case "no-service": {
          view.services.delete(`${one.serviceId}/${one.networkId}`);
          zones.apply(update({ removedServices: [{ serviceId: one.serviceId, networkId: one.networkId }] }), view);
          break;
        }
        case "no-endpoint": {
          view.endpoints.delete(`e${one.index}`);
          zones.apply(update({ removedEndpointIds: [`e${one.index}`] }), view);
          break;
        }
        case "look":
          for (const id of NETWORKS) zones.zone(id).lookup(one.name);
          break;
        case "complete":
          view.services.clear();
          zones.apply(update({ complete: true }), view);
      }
    });
    for (const id of NETWORKS) {
      t.deepEqual(contents(zones.zone(id)), contents(buildZone(view, id, { balancesIpv6 })));
    }
  });
});

/** Collects the results of all lookups in a zone. */
function contents(zone: NetworkZone): object {
  const keys = [...NAMES, ...NAMES.map((name) => `tasks.${name}`), ...ENDPOINTS.map((index) => `task.${index}`)];
  const addresses = [
    ...ENDPOINTS.flatMap((index) => [`10.0.1.${index}`, `fd00:1::${index}`]),
    ...SERVICES.flatMap((_, service) =>
      NETWORKS.flatMap((__, network) => [`10.9.${service}.${network}`, `fd00:9::${service}:${network}`]),
    ),
  ];
  const sorted = ({ addresses, ttlSeconds }: RecordSet) => ({ addresses: [...addresses].sort(), ttlSeconds });
  return {
    size: zone.size,
    records: keys.map((key) => {
      const records = zone.lookup(key.toLowerCase());
      return records && { four: sorted(records.four), six: sorted(records.six) };
    }),
    reverse: addresses.map((address) => zone.reverse(address)),
  };
}

test("a change leaves the records of other names as they are", (t) => {
  const zones = new ZoneTable({ balancesIpv6: true });
  zones.reconcile(SHOP_ROWS);
  const zone = zones.zone("n1");
  const before = { rr: zone.lookup("rr"), web: zone.lookup("web"), tasks: zone.lookup("tasks.web") };
  const view = { services: SHOP_ROWS.services, endpoints: new Map(SHOP_ROWS.endpoints) };
  const moved = task(1, { address: "10.0.1.99", revision: 2 });
  view.endpoints.set(moved.id, moved);
  zones.apply(update({ endpoints: [moved] }), view);
  t.is(zone.lookup("rr"), before.rr);
  t.deepEqual(zone.lookup("web")?.four.addresses, before.web?.four.addresses);
  t.deepEqual([...zone.lookup("tasks.web")!.four.addresses].sort(), ["10.0.1.12", "10.0.1.13", "10.0.1.99"]);
});

test("rows with a missing or invalid address produce no record", (t) => {
  const rows = {
    services: new Map([["s1/n1", serviceRow({ virtualAddress: "fd00::1", virtualAddress6: "fe80::1%eth0" })]]),
    endpoints: new Map([
      ["t1/n1", task(1, { address: "", address6: "fd00:1::11" })],
      ["t2/n1", task(2, { address6: "10.0.1.12" })],
    ]),
  };
  const zone = buildZone(rows, "n1", { balancesIpv6: true });
  const addresses = (name: string) => {
    const records = zone.lookup(name);
    return records && [records.four.addresses, records.six.addresses];
  };
  t.deepEqual(addresses("web"), [[], []]);
  t.deepEqual(addresses("tasks.web"), [["10.0.1.12"], []]);
  t.is(zone.lookup("web.1.t1"), undefined);
});

test("a service may publish its starting tasks by tasks., but never by its own", (t) => {
  const zone = buildZone({ services: new Map(), endpoints: new Map() }, "n1", { balancesIpv6: true });
  zone.putEndpoint(task(1));
  zone.putEndpoint(task(2, { state: EndpointState.ENDPOINT_CONNECTED }));
  zone.putEndpoint(task(3, { state: EndpointState.ENDPOINT_DRAINING }));
  const answers = (publishesStartingTasks: boolean) => {
    zone.putService(serviceRow({ resolution: ServiceResolution.SERVICE_DNSRR, publishesStartingTasks }));
    return ["web", "tasks.web", "host-2", "web.2.t2", "host-3"].map((name) => zone.lookup(name)?.four.addresses.join());
  };
  const without = ["10.0.1.11", "10.0.1.11", "10.0.1.12", "", "10.0.1.13"];
  t.deepEqual(answers(false), without);
  t.deepEqual(answers(true), ["10.0.1.11", "10.0.1.11,10.0.1.12", "10.0.1.12", "10.0.1.12", "10.0.1.13"]);
  t.deepEqual(answers(false), without);
});

test("a task that starts is found by its container name only if that is its host name, or if it has no service", (t) => {
  const zone = buildZone({ services: new Map(), endpoints: new Map() }, "n1", { balancesIpv6: true });
  const state = EndpointState.ENDPOINT_CONNECTED;
  zone.putEndpoint(task(1, { state, taskAliases: ["web.1.t1"] }));
  zone.putEndpoint(task(2, { state, serviceId: "" }));
  zone.putEndpoint(task(3, { state, taskAliases: ["db"] }));
  zone.putEndpoint(task(4, { taskAliases: ["db"] }));
  const found = [1, 2, 3, 4].map((slot) => zone.lookup(`web.${slot}.t${slot}`)?.four.addresses.join());
  t.deepEqual(found, ["10.0.1.11", "10.0.1.12", "", "10.0.1.14"]);
  const names = [1, 2, 3, 4].map((slot) => zone.reverse(`10.0.1.1${slot}`));
  t.deepEqual(names, ["web.1.t1", "web.2.t2", undefined, "web.4.t4"], "a reverse name leads back to the address");
});

const { ENDPOINT_CONNECTED: STARTS, ENDPOINT_ACTIVE: SERVES, ENDPOINT_DRAINING: STOPS } = EndpointState;
const LOST = { isUnreachable: true };

/** Task 1 is of slot 1, and task 2 its successor, unless a case says otherwise. The last two columns are the tasks without the label, and with it. */
const namesakes: readonly (readonly [string, Partial<Endpoint>, Partial<Endpoint>, string, string])[] = [
  ["a successor waits", { state: SERVES }, { state: STARTS }, "1", "1"],
  ["a task stops, and its successor waits", { state: STOPS }, { state: STARTS }, "1", "1"],
  ["a task stops, and its successor serves", { state: STOPS }, { state: SERVES }, "2", "2"],
  ["a task has ended", { state: EndpointState.ENDPOINT_UNKNOWN }, { state: STARTS }, "2", "2"],
  ["a task is unreachable, and its successor starts", { state: SERVES, ...LOST }, { state: STARTS }, "2", "2"],
  ["both are unreachable", { state: SERVES, ...LOST }, { state: STARTS, ...LOST }, "1", "1"],
  ["another slot starts", { state: SERVES }, { state: STARTS, slot: 2 }, "1", "12"],
  ["two slots start", { state: STARTS }, { state: STARTS, slot: 2 }, "12", "12"],
];
for (const [title, first, second, ...wanted] of namesakes) {
  test(`a host name that two tasks have, when ${title}`, (t) => {
    const zone = buildZone({ services: new Map(), endpoints: new Map() }, "n1", { balancesIpv6: true });
    zone.putEndpoint(task(1, { taskAliases: ["db"], slot: 1, ...first }));
    zone.putEndpoint(task(2, { taskAliases: ["db"], slot: 1, ...second }));
    const answers = [false, true].map((publishesStartingTasks) => {
      zone.putService(serviceRow({ publishesStartingTasks }));
      return zone
        .lookup("db")
        ?.four.addresses.map((address) => address.at(-1))
        .join("");
    });
    t.deepEqual(answers, wanted);
  });
}

test("a task that gets no traffic leaves only the service's own name, and one that stops keeps only its own", (t) => {
  const zone = buildZone({ services: new Map(), endpoints: new Map() }, "n1", { balancesIpv6: true });
  zone.putService(serviceRow({ resolution: ServiceResolution.SERVICE_DNSRR, virtualAddress: "" }));
  const put = (slot: number, readiness: Readiness, over: Partial<Endpoint> = {}) =>
    zone.putEndpoint(rotatedRow(task(slot, over), { readiness, term: 1, hasPrimaryCheck: slot !== 3 }));
  const slots = (name: string) =>
    zone
      .lookup(name)
      ?.four.addresses.map((address) => address.at(-1))
      .sort()
      .join("");
  put(1, "primary", LOST);
  put(2, "standby");
  put(3, "unhealthy");
  put(4, "standby", { state: STOPS });
  t.deepEqual(["web", "tasks.web", "host-2", "web.3.t3", "host-4"].map(slots), ["1", "23", "2", "3", "4"]);
  put(1, "standby");
  t.deepEqual(["web", "tasks.web"].map(slots), ["", "123"]);
});
