/** Tests that plain `tsctl net check` names each cause once. */
import test from "ava";
import { ItemState, NodeObservation } from "../../src/api/generated/tswarm/v1/link.js";
import { ProbeOutcome as Outcome, Probe, ProbeResult } from "../../src/api/generated/tswarm/v1/probe.js";
import { causesOf } from "../../src/cli/net/check/causes.js";
import { type CompletedProbe, probeFindings } from "../../src/cli/net/check/diagnose.js";
import type { ProbeSubject } from "../../src/cli/net/check/plan.js";

/** @param ways such as "h1>h2", or "h1>" for a probe of no other node */
function failed(subject: ProbeSubject, ways: string, outcome = Outcome.PROBE_SILENT): readonly CompletedProbe[] {
  return ways.split(" ").map((way) => {
    const [from = "", to = ""] = way.split(">");
    const ends = { nodeId: from, from, to, ...(to && { toNodeId: to }) };
    return { ...ends, subject, probe: Probe.create(), result: ProbeResult.create({ outcome }) };
  });
}

const tunnel = (network: string, ways: string) => failed({ kind: "tunnel", network }, ways);
const port = (service: string, ways: string, outcome?: Outcome) =>
  failed({ kind: "port", service, port: "8080/tcp", target: 80, isInternal: false }, ways, outcome);

function causes(probes: readonly CompletedProbe[], ...blocking: readonly string[]): readonly string[] {
  const items = [{ kind: "firewall", key: "tunnels", state: ItemState.ITEM_DIFFERENT, found: "blocked by a rule" }];
  const observations = blocking.map((nodeId) => NodeObservation.fromPartial({ nodeId, result: { items } }));
  const { rows, notes } = causesOf(probeFindings(probes, observations, 4789));
  return [...rows.map(({ from, to, what, found }) => `${from} > ${to}, ${what}: ${found}`), ...notes];
}

const AROUND_H3 = "h3>h1 h3>h2 h1>h3 h2>h3";
const BEHIND_TUNNELS = [
  ...tunnel("ingress", AROUND_H3),
  ...tunnel("shop", AROUND_H3),
  ...failed({ kind: "virtual", network: "shop", name: "db" }, "h3>"),
  ...port("web", "h1>h3"),
];

test("a rule against tunnels is one row, with or without knowing the rule", (t) => {
  const note =
    "The same cause affects 8 more probes, from h1, h2, h3: network ingress, network shop, virtual address on shop, port 8080/tcp of web.";
  t.deepEqual(causes(BEHIND_TUNNELS, "h3"), ["h1, h2 > h3, network ingress: blocked by a rule", note]);
  t.deepEqual(causes(BEHIND_TUNNELS), ["h1, h2 > h3, network ingress: no packets pass the tunnel", note]);
});

test("of two nodes, the row leads to the one that has the rule", (t) => {
  t.is(causes(tunnel("ingress", "h2>h1 h1>h2"), "h2")[0], "h1 > h2, network ingress: blocked by a rule");
});

test("different causes keep their rows", (t) => {
  const refused = ["web", "api"].flatMap((service) => port(service, "h1>h3", Outcome.PROBE_REFUSED));
  t.deepEqual(causes([...tunnel("ingress", "h1>h2 h1>h3 h3>h1"), ...refused], "h2", "h3"), [
    "h1 > h2, network ingress: blocked by a rule",
    "h1 > h3, network ingress: blocked by a rule",
    "h1 > h3, port 8080/tcp of web: refused",
    "h1 > h3, port 8080/tcp of api: refused",
    "The cause in row 2 affects 1 more probe, from h3: network ingress.",
  ]);
});
