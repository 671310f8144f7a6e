import test from "ava";
import {
  type Flow,
  type FlowQuery,
  flowQueries,
  flowRulesOfChanges,
  flowRulesOfResync,
  isEmpty,
  isStale,
} from "../../ipvs/flows.js";
import type { VirtualService } from "../../ipvs/load-balancer.js";
import { serviceChanges } from "../../ipvs/service-changes.js";
import { IPS_CONFIRMED, IPS_SEEN_REPLY } from "../../native-bindings/conntrack/constants.js";
import { A, B, TCP80, web } from "./services.js";

const VIP = "10.99.0.0";
const tcp = (destination: string, destinationPort: number, source: string): Flow => ({
  original: { protocol: 6, destination, destinationPort },
  reply: { source },
});

const flows = {
  "VIP→A": tcp(VIP, 80, A),
  "VIP→B": tcp(VIP, 80, B),
  "VIP, untranslated": tcp(VIP, 80, VIP),
  "port 80→A": tcp("10.77.0.2", 80, A),
  "port 80, untranslated": tcp("10.77.0.2", 80, "10.77.0.2"),
  "another address→A": tcp("10.77.0.2", 81, A),
  "ping of the VIP": { original: { protocol: 1, destination: VIP }, reply: { source: VIP } },
} satisfies Record<string, Flow>;

const tables: readonly {
  readonly title: string;
  readonly before: readonly VirtualService[];
  readonly after: readonly VirtualService[];
  readonly stale: readonly (keyof typeof flows)[];
  readonly looks?: boolean;
}[] = [
  { title: "nothing changes", before: [web(300, { [A]: 1 })], after: [web(300, { [A]: 1 })], stale: [], looks: false },
  {
    title: "a destination drains",
    before: [web(300, { [A]: 1, [B]: 1 })],
    after: [web(300, { [A]: 0, [B]: 1 })],
    stale: ["VIP, untranslated", "ping of the VIP"],
  },
  {
    title: "a destination comes",
    before: [web(300, { [A]: 1 })],
    after: [web(300, { [A]: 1, [B]: 1 })],
    stale: [],
    looks: false,
  },
  {
    title: "a destination goes",
    before: [web(300, { [A]: 1, [B]: 1 })],
    after: [web(300, { [B]: 1 })],
    stale: ["VIP→A", "VIP, untranslated", "ping of the VIP"],
  },
  {
    title: "the last destination goes",
    before: [web(300, { [A]: 1 })],
    after: [web(300, {})],
    stale: ["VIP→A", "VIP→B"],
  },
  {
    title: "the first destination comes",
    before: [web(300, {})],
    after: [web(300, { [A]: 1 })],
    stale: ["VIP→B", "VIP, untranslated", "ping of the VIP"],
  },
  {
    title: "a draining one is callable again",
    before: [web(300, { [A]: 0 })],
    after: [web(300, { [A]: 1 })],
    stale: ["VIP→B", "VIP, untranslated", "ping of the VIP"],
  },
  { title: "a service goes", before: [web(300, { [A]: 1 })], after: [], stale: ["VIP→A", "VIP→B"] },
  {
    title: "a service comes",
    before: [],
    after: [web(300, { [A]: 1 })],
    stale: ["VIP→B", "VIP, untranslated", "ping of the VIP"],
  },
  { title: "a service without backends comes", before: [], after: [web(300, {})], stale: [], looks: false },
  {
    title: "the virtual address moves on",
    before: [web(300, { [A]: 1 })],
    after: [web(300, { [A]: 1 }, { virtual: { address: "10.99.0.77", sourceAddress: A } })],
    stale: ["VIP→A", "VIP→B"],
  },
  {
    title: "the virtual address goes to another service",
    before: [web(300, { [A]: 1 })],
    after: [web(301, { [B]: 1 }, { virtual: web(300, {}).virtual })],
    stale: ["VIP→A", "VIP, untranslated", "ping of the VIP"],
  },
  {
    title: "a published port's destination goes",
    before: [web(300, { [A]: 1, [B]: 1 }, { virtual: undefined, published: TCP80 })],
    after: [web(300, { [B]: 1 }, { virtual: undefined, published: TCP80 })],
    stale: ["VIP→A", "VIP, untranslated", "port 80→A", "port 80, untranslated"],
  },
  {
    title: "a published port is taken back",
    before: [web(300, { [A]: 1 }, { virtual: undefined, published: TCP80 })],
    after: [web(300, { [A]: 1 }, { virtual: undefined })],
    stale: ["VIP→A", "VIP→B", "port 80→A"],
  },
];

for (const { title, before, after, stale, looks } of tables) {
  test(`${title}: ${stale.join(", ") || "none"}`, (t) => {
    const rules = flowRulesOfChanges(serviceChanges(before, after));
    t.is(isEmpty(rules), looks === false);
    const found = Object.entries(flows).filter(([, flow]) => isStale(flow, rules));
    // The queries need not cover flows that could not have existed in the previous state.
    const possible = found.filter(([, flow]) => !isStale(flow, flowRulesOfResync(before, [], [])));
    const queries = flowQueries(rules);
    t.deepEqual(
      possible.filter(([, flow]) => !queries.some((query) => matchesFlowQuery(flow, query))),
      [],
    );
    t.deepEqual(
      found.map(([name]) => name),
      stale as string[],
    );
  });
}

test("a draining destination keeps its TCP connections, but not its UDP flows", (t) => {
  const udp = (source: string): Flow => ({ ...tcp(VIP, 80, source), original: { protocol: 17, destination: VIP } });
  const before = web(300, { [A]: 1, [B]: 1 });
  const drained = web(300, { [A]: 0, [B]: 1 });
  const alone = web(300, { [A]: 0 });
  const rules = flowRulesOfChanges(serviceChanges([before], [drained]));
  t.deepEqual(
    [udp(A), udp(B), flows["VIP→A"]].map((flow) => isStale(flow, rules)),
    [true, false, false],
  );
  t.deepEqual(
    flowQueries(rules),
    [{ original: { destination: VIP, protocol: 17 }, reply: { source: A } }],
    "nothing else is listed",
  );
  t.false(isStale(udp(A), flowRulesOfChanges(serviceChanges([web(300, { [A]: 1 })], [alone]))), "there is no other");
});

test("an unreachable destination loses the connections that it has not answered, while another one takes them", (t) => {
  const syn = { ...flows["VIP→A"], status: IPS_CONFIRMED };
  const established = { ...flows["VIP→A"], status: IPS_SEEN_REPLY };
  const cut = { address: A, weight: 0, isUnreachable: true };
  const active = web(300, { [A]: 1, [B]: 1 });
  const draining = web(300, { [A]: 0, [B]: 1 });
  const unreachable = web(300, {}, { destinations: [cut, { address: B, weight: 1 }] });
  const alone = web(300, {}, { destinations: [cut] });
  const ended = (before: VirtualService, after: VirtualService) => {
    const rules = flowRulesOfChanges(serviceChanges([before], [after]));
    const isListed = flowQueries(rules).some((query) => matchesFlowQuery(syn, query));
    return [syn, established].map((flow) => isListed && isStale(flow, rules));
  };
  for (const before of [active, draining, alone]) t.deepEqual(ended(before, unreachable), [true, false]);
  t.deepEqual(ended(active, draining), [false, false], "the answer may be on its way");
  t.deepEqual(ended(active, alone), [false, false]);
  t.true(isStale(syn, flowRulesOfResync([unreachable], [], [])));
});

test("after a resync, flows to unwanted destinations are stale, also through frontends that only the kernel had", (t) => {
  const rules = flowRulesOfResync([web(300, { [A]: 1 })], ["10.99.0.5"], ["tcp/81"]);
  const ends = (flow: Flow) => isStale(flow, rules);
  t.false(ends(flows["VIP→A"]));
  t.true(ends(flows["VIP→B"]));
  t.true(ends(flows["another address→A"]));
  t.true(ends(tcp("10.99.0.5", 80, A)));
  t.false(ends(tcp("10.99.0.5", 80, "10.99.0.5")));
  t.false(ends(flows["port 80→A"]));
});

function matchesFlowQuery({ original, reply }: Flow, query: FlowQuery): boolean {
  const { protocol, destination, destinationPort } = query.original ?? {};
  return (
    (protocol ?? original.protocol) === original.protocol &&
    (destination ?? original.destination) === original.destination &&
    (destinationPort ?? original.destinationPort) === original.destinationPort &&
    (query.reply?.source ?? reply.source) === reply.source
  );
}

test("conntrack queries select a removed destination when it is known, and otherwise the whole frontend", (t) => {
  const before = web(300, { [A]: 1, [B]: 1 }, { published: TCP80 });
  const after = web(300, { [B]: 1 }, { published: TCP80 });
  t.deepEqual(flowQueries(flowRulesOfChanges(serviceChanges([before], [after]))), [
    { original: { destination: VIP }, reply: { source: A } },
    { original: { protocol: 6, destinationPort: 80 }, reply: { source: A } },
  ]);
  t.deepEqual(flowQueries(flowRulesOfResync([after], [], [])), [
    { original: { destination: VIP } },
    { original: { protocol: 6, destinationPort: 80 } },
  ]);
  const awoken = flowRulesOfChanges(serviceChanges([web(300, {})], [web(300, { [A]: 1 })]));
  t.deepEqual(flowQueries(awoken), [{ original: { destination: VIP }, reply: { source: VIP } }]);
});
