import test from "ava";
import type { Rule } from "../../../native-bindings/route/index.js";
import { validateRules } from "../../../netns/packet-filter/validate.js";
import { planUplinks, routingRules, uplinkRules } from "../../../src/agent/network/rules/host-uplinks.js";

const ADDRESSES = [
  { address: "192.0.2.1", link: "eth0" },
  { address: "203.0.113.2", link: "eth1" },
  { address: "172.18.0.1", link: "tswarm0" },
];
const RULE: Rule = { action: "lookup", priority: 100, table: 200, source: "203.0.113.2/32" };

const CASES: Readonly<Record<string, readonly [Partial<Rule>, readonly string[]]>> = {
  "an address": [{}, ["eth1"]],
  "a prefix with host bits": [{ source: "203.0.113.9/24" }, ["eth1"]],
  "a prefix around the bridge too": [{ source: "128.0.0.0/1" }, ["eth0", "eth1"]],
  "the host's own packets": [{ incomingLink: "lo" }, ["eth1"]],
  "all sources": [{ source: undefined }, []],
  "other machines": [{ source: "10.0.0.0/8" }, []],
  "forwarded packets": [{ incomingLink: "eth0" }, []],
  "all other sources": [{ invert: true }, []],
  "a mark": [{ mark: 1, mask: 1 }, []],
  "a user": [{ hasOtherConditions: true }, []],
};

for (const [title, [change, links]] of Object.entries(CASES)) {
  test(`the uplinks of a rule for ${title}`, (t) => {
    t.deepEqual(
      planUplinks([{ ...RULE, ...change }], ADDRESSES, "tswarm0").map(({ link }) => link),
      links,
    );
  });
}

test("copies keep the place and the limits of their rules, behind a rule for the way to the tasks", (t) => {
  const limited = { priority: 90, table: 254, suppressLength: 0, destination: "10.0.0.0/8" };
  const uplinks = planUplinks([{ ...RULE, ...limited }, RULE], ADDRESSES, "tswarm0");
  t.like(routingRules(uplinks, "172.18.0.0/16"), [
    { priority: 89, destination: "172.18.0.0/16" },
    limited,
    { priority: 100, table: 200, source: undefined },
  ]);
  t.deepEqual(routingRules([], "172.18.0.0/16"), []);
});

test("an address keeps its mark when another appears, and no two share one", (t) => {
  const plan = (addresses: typeof ADDRESSES) => planUplinks([{ ...RULE, source: "128.0.0.0/1" }], addresses, "tswarm0");
  t.is(plan(ADDRESSES)[1]!.mark, plan(ADDRESSES.slice(1))[0]!.mark);
  const many = plan(
    Array.from({ length: 300 }, (_, at) => ({ address: `198.18.${at >> 8}.${at & 255}`, link: "eth1" })),
  );
  t.is(new Set(many.map(({ mark }) => mark)).size, 256);
  t.notThrows(() => validateRules(uplinkRules("tswarm0", many)));
});
