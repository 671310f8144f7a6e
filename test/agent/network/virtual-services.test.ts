/** Tests which IPv4 and IPv6 services a sandbox balances after each change. */
import test from "ava";
import * as fc from "fast-check";
import { planAborts } from "../../../ipvs/aborts.js";
import type { VirtualService } from "../../../ipvs/load-balancer.js";
import { SandboxServices } from "../../../src/agent/network/kernel/sandbox-services.js";
import { type RowChange, RowTable } from "../../../src/agent/network/rows/row-table.js";
import { ServiceMarks } from "../../../src/agent/network/wanted/service-marks.js";
import {
  destinations,
  destinations6,
  key6Of,
  rowKeyOf,
  SharedDestinations,
} from "../../../src/agent/network/wanted/virtual-services.js";
import { EndpointState, type RowUpdate } from "../../../src/api/generated/tswarm/v1/link.js";
import { CheckOutcome, CheckResult } from "../../../src/api/generated/tswarm/v1/route_checks.js";
import { forAll } from "../../for-all.js";
import { endpoint, serviceRow, update } from "./rows.js";

const SIX = new Map([["n1", "fd00:1::4"]]);

/** One sandbox on the networks n1 (dual-stack if `sources6` says so) and n2, with the inputs from which its services are computed. */
class Bed {
  readonly rows = new RowTable();
  readonly shared = new SharedDestinations(this.rows, "here");
  readonly marks = new ServiceMarks();
  readonly services: SandboxServices;

  constructor(readonly sources6: ReadonlyMap<string, string> = SIX) {
    this.services = this.#sandbox(this.shared);
  }

  take(change: Partial<RowUpdate>): void {
    const { serviceKeys }: RowChange = this.rows.apply(update(change));
    this.shared.forget(serviceKeys);
    this.services.update(serviceKeys);
  }

  /** Computes the sandbox's services from scratch instead of incrementally. */
  afresh(): readonly VirtualService[] {
    const fresh = this.#sandbox(new SharedDestinations(this.rows, "here"));
    fresh.rebuild();
    return fresh.list;
  }

  service(id: string): VirtualService | undefined {
    return this.services.list.find((service) => service.id === id);
  }

  #sandbox(shared: SharedDestinations): SandboxServices {
    const { rows, marks, sources6 } = this;
    const sources = new Map([
      ["n1", "10.0.1.4"],
      ["n2", "10.0.2.4"],
    ]);
    return new SandboxServices({
      balancer: undefined,
      sources,
      sources6,
      meshNetworkId: undefined,
      marks,
      shared,
      rows,
    });
  }
}

const WEB = serviceRow({ virtualAddress6: "fd00:1::2" });
const task = (number: number, over: Parameters<typeof endpoint>[0] | object = {}) =>
  endpoint({ id: `t${number}/n1`, address: `10.0.1.${number}`, address6: `fd00:1::${number}`, ...over });

test("a dual-stack service becomes two virtual services, each with its own id, mark, source and backends", (t) => {
  const bed = new Bed();
  const draining = task(12, { state: EndpointState.ENDPOINT_DRAINING });
  const without = task(13, { address6: "" });
  const starting = task(14, { state: EndpointState.ENDPOINT_CONNECTED });
  bed.take({ services: [WEB], endpoints: [task(11), draining, without, starting] });
  t.like(bed.service("s1/n1"), {
    virtual: { address: "10.0.1.2", sourceAddress: "10.0.1.4" },
    destinations: [
      { address: "10.0.1.11", weight: 1 },
      { address: "10.0.1.12", weight: 0 },
      { address: "10.0.1.13", weight: 1 },
    ],
  });
  t.like(bed.service("s1/n1/6"), {
    virtual: { address: "fd00:1::2", sourceAddress: "fd00:1::4" },
    published: [],
    destinations: [
      { address: "fd00:1::11", weight: 1 },
      { address: "fd00:1::12", weight: 0 },
    ],
  });
  t.not(bed.service("s1/n1")?.mark, bed.service("s1/n1/6")?.mark);
});

test("the IPv6 service reacts like the IPv4 one when its row, address or last task is removed", (t) => {
  const bed = new Bed();
  const ids = () => bed.services.list.map(({ id }) => id).sort();
  bed.take({ services: [WEB], endpoints: [task(11)] });
  bed.take({ removedEndpointIds: ["t11/n1"] });
  t.deepEqual(ids(), ["s1/n1", "s1/n1/6"]);
  t.deepEqual(bed.service("s1/n1/6")?.destinations, []);
  bed.take({ services: [{ ...WEB, virtualAddress6: "" }] });
  t.deepEqual(ids(), ["s1/n1"]);
  bed.take({ services: [WEB] });
  t.deepEqual(ids(), ["s1/n1", "s1/n1/6"]);
  bed.take({ removedServices: [{ serviceId: "s1", networkId: "n1" }] });
  t.deepEqual(ids(), []);
});

test("no IPv6 service is created where IPv6 is not balanced", (t) => {
  const bed = new Bed(new Map());
  bed.take({ services: [WEB, serviceRow({ networkId: "n2", virtualAddress6: "fd00:2::2" })], endpoints: [task(11)] });
  t.deepEqual(bed.services.list.map(({ id }) => id).sort(), ["s1/n1", "s1/n2"]);
});

test("the row of a balanced service is known by its id, of either family", (t) => {
  t.is(rowKeyOf(key6Of("s1/n1")), "s1/n1");
  t.is(rowKeyOf("s1/n1"), "s1/n1");
  t.is(rowKeyOf("s1/6"), "s1/6");
  t.is(rowKeyOf(""), "");
});

const CUT_OFF = { isUnreachable: true };
const DRAINS = { state: EndpointState.ENDPOINT_DRAINING };
const SERVES = { weight: 1 };
const WAITS = { weight: 0 };
const ABORTS = { abortsClients: true };
const AVOIDED = { weight: 0, isUnreachable: true, ...ABORTS };
const TRIED = { ...SERVES, ...ABORTS };

for (const [title, backends, expected] of [
  ["an unreachable backend gets no new connections", [{}, CUT_OFF], [SERVES, AVOIDED]],
  ["a draining backend can be unreachable too", [{}, { ...DRAINS, ...CUT_OFF }, DRAINS], [SERVES, AVOIDED, WAITS]],
  ["all backends stay in rotation when none is reachable", [CUT_OFF, CUT_OFF], [TRIED, TRIED]],
  ["a draining backend is no alternative to an unreachable one", [DRAINS, CUT_OFF], [WAITS, TRIED]],
  [
    "failing open does not bring a draining backend back",
    [{ ...DRAINS, ...CUT_OFF }, CUT_OFF],
    [{ ...WAITS, ...ABORTS }, TRIED],
  ],
] as const) {
  test(title, (t) => {
    const endpoints = backends.map((over, index) => task(11 + index, over));
    const at = (prefix: string) => expected.map((rest, index) => ({ address: `${prefix}${11 + index}`, ...rest }));
    t.deepEqual(destinations(endpoints), at("10.0.1."));
    t.deepEqual(destinations6(endpoints), at("fd00:1::"));
  });
}

const HERE = { nodeId: "here" };
const STARTS = { state: EndpointState.ENDPOINT_CONNECTED };
const FAILS_CHECK = { checks: { results: [CheckResult.create({ outcome: CheckOutcome.CHECK_TIMED_OUT })] } };
const SPARE = { weight: 0, isSpare: true };

for (const [title, backends, expected] of [
  ["the node's own tasks get all new connections", [HERE, {}, HERE], [SERVES, SPARE, SERVES]],
  ["all tasks serve a node that has none", [{}, {}], [SERVES, SERVES]],
  ["the others serve while the own task starts", [{}, {}, { ...HERE, ...STARTS }], [SERVES, SERVES]],
  ["the others serve while the own task drains", [{ ...HERE, ...DRAINS }, {}], [WAITS, SERVES]],
  ["a task that fails its route check is not preferred", [{ ...HERE, ...FAILS_CHECK }, {}], [SERVES, SERVES]],
  ["a task that drains or is unreachable is no spare", [HERE, DRAINS, CUT_OFF], [SERVES, WAITS, AVOIDED]],
] as const) {
  test(`with same-node, ${title}`, (t) => {
    const endpoints = backends.map((over, index) => task(11 + index, over));
    const at = (prefix: string) => expected.map((rest, index) => ({ address: `${prefix}${11 + index}`, ...rest }));
    t.deepEqual(destinations(endpoints, "here"), at("10.0.1."));
    t.deepEqual(destinations6(endpoints, "here"), at("fd00:1::"));
  });
}

test("the preference follows the service's row, and each address family falls back by itself", (t) => {
  const bed = new Bed();
  const weights = () => bed.services.list.map((service) => service.destinations.map(({ weight }) => weight).join());
  bed.take({ services: [WEB], endpoints: [task(11, HERE), task(12)] });
  t.deepEqual(weights(), ["1,1", "1,1"]);
  bed.take({ services: [{ ...WEB, prefersSameNode: true }] });
  t.deepEqual(weights(), ["1,0", "1,0"]);
  bed.take({ endpoints: [task(11, { ...HERE, address6: "", revision: 9 })] });
  t.deepEqual(weights(), ["1,0", "1"]);
  bed.take({ services: [WEB] });
  t.deepEqual(weights(), ["1,1", "1"]);
});

test("each address family fails open by itself", (t) => {
  const endpoints = [task(11, { address6: "" }), task(12, CUT_OFF)];
  t.deepEqual(destinations(endpoints)[1], { address: "10.0.1.12", ...AVOIDED });
  t.deepEqual(destinations6(endpoints), [{ address: "fd00:1::12", ...TRIED }]);
});

for (const [title, others, states, aborted] of [
  ["a task that is given up while unreachable", [task(12)], [CUT_OFF, undefined], true],
  ["the only task, if it is given up while unreachable", [], [CUT_OFF, undefined], true],
  ["a task whose host dies while it drains", [task(12)], [DRAINS, { ...DRAINS, ...CUT_OFF }, undefined], true],
  ["a task that is only unreachable", [task(12)], [CUT_OFF], false],
  ["a task that is reached again before it goes", [], [CUT_OFF, {}, undefined], false],
  ["a task that an update replaces", [task(12)], [DRAINS, undefined], false],
] as const) {
  test(`connections are ${aborted ? "" : "not "}aborted to ${title}`, (t) => {
    const bed = new Bed();
    bed.take({ services: [WEB], endpoints: [task(11), ...others] });
    const aborts = states.flatMap((over) => {
      const before = bed.services.list;
      bed.take({ removedEndpointIds: ["t11/n1"], endpoints: over ? [task(11, over)] : [] });
      return [...planAborts(before, bed.services.list)].map(([address, lost]) => `${address} ${lost[0]!.address}`);
    });
    t.deepEqual(aborts, aborted ? ["10.0.1.2 10.0.1.11", "fd00:1::2 fd00:1::11"] : []);
  });
}

const anyChange = fc.oneof(
  fc.record({
    kind: fc.constant("service" as const),
    serviceId: fc.constantFrom("s1", "s2"),
    networkId: fc.constantFrom("n1", "n2", "n3"),
    six: fc.boolean(),
  }),
  fc.record({
    kind: fc.constant("no-service" as const),
    serviceId: fc.constantFrom("s1", "s2"),
    networkId: fc.constantFrom("n1", "n2", "n3"),
  }),
  fc.record({
    kind: fc.constant("task" as const),
    number: fc.integer({ min: 10, max: 15 }),
    serviceId: fc.constantFrom("s1", "s2"),
    state: fc.constantFrom(
      EndpointState.ENDPOINT_CONNECTED,
      EndpointState.ENDPOINT_ACTIVE,
      EndpointState.ENDPOINT_DRAINING,
    ),
    six: fc.boolean(),
  }),
  fc.record({ kind: fc.constant("no-task" as const), number: fc.integer({ min: 10, max: 15 }) }),
);

test("incremental updates equal a full rebuild, and leave other services untouched", async (t) => {
  await forAll(t, [fc.array(anyChange, { maxLength: 30 }), fc.boolean()], { numRuns: 500 }, (changes, isBalanced) => {
    const bed = new Bed(isBalanced ? SIX : new Map());
    changes.forEach((change, revision) => {
      const before = new Map(bed.services.list.map((service) => [service.id, service]));
      let touched: readonly string[] = [];
      if (change.kind === "service") {
        const { serviceId, networkId, six } = change;
        const number = Number(serviceId.slice(1));
        const virtualAddress6 = six ? `fd00:1::a${number}` : "";
        bed.take({
          services: [serviceRow({ serviceId, networkId, virtualAddress: `10.0.1.${100 + number}`, virtualAddress6 })],
        });
        touched = [`${serviceId}/${networkId}`];
      } else if (change.kind === "no-service") {
        const { serviceId, networkId } = change;
        bed.take({ removedServices: [{ serviceId, networkId }] });
        touched = [`${serviceId}/${networkId}`];
      } else if (change.kind === "task") {
        const { number, serviceId, state, six } = change;
        touched = [`${serviceId}/n1`, `${bed.rows.endpoints.get(`t${number}/n1`)?.serviceId}/n1`];
        const own = six ? {} : { address6: "" };
        bed.take({ endpoints: [task(number, { serviceId, state, revision: revision + 1, ...own })] });
      } else {
        touched = [`${bed.rows.endpoints.get(`t${change.number}/n1`)?.serviceId}/n1`];
        bed.take({ removedEndpointIds: [`t${change.number}/n1`] });
      }
      for (const service of bed.services.list) {
        if (!touched.includes(rowKeyOf(service.id))) t.true(service === before.get(service.id), service.id);
      }
    });
    const byId = (list: readonly VirtualService[]) => [...list].sort((a, b) => (a.id < b.id ? -1 : 1));
    t.deepEqual(byId(bed.services.list), byId(bed.afresh()));
    const marks = bed.services.list.map(({ mark }) => mark);
    t.is(new Set(marks).size, marks.length);
  });
});
