import test from "ava";
import type { ApiCall } from "../../../src/engine-api/route.js";
import { type EngineVolume, pruneRule } from "../../../src/engine-api/server/volumes/prune-rule.js";

const VOLUMES: readonly EngineVolume[] = [
  { Name: "anonymous", Driver: "local", Labels: { "com.docker.volume.anonymous": "" } },
  { Name: "named", Driver: "local", Labels: null, Options: null },
  { Name: "labelled", Driver: "local", Labels: { tier: "a=b", keep: "" } },
  { Name: "nfs", Driver: "local", Options: { type: "nfs" } },
  { Name: "plugin", Driver: "other" },
];

function pruned(version: number, filters: object = {}): string {
  const call = { query: new URLSearchParams({ filters: JSON.stringify(filters) }) } as ApiCall;
  return VOLUMES.filter(pruneRule(call, version))
    .map(({ Name }) => Name)
    .join(" ");
}

test("from API 1.42 on, named volumes are pruned only with the filter all", (t) => {
  t.is(pruned(41), "anonymous named labelled");
  t.is(pruned(42), "anonymous");
  t.is(pruned(42, { all: { true: true } }), "anonymous named labelled");
  t.is(pruned(42, { all: ["false"] }), "anonymous");
});

test("all values of label must match, and all values of label! must match to exclude", (t) => {
  t.is(pruned(41, { label: ["tier=a=b", "keep"] }), "labelled");
  t.is(pruned(41, { label: ["tier=a"] }), "");
  t.is(pruned(41, { "label!": ["keep"] }), "anonymous named");
  t.is(pruned(41, { "label!": ["keep", "other"] }), "anonymous named labelled");
});

test("a filter that the engine would refuse prunes nothing", (t) => {
  t.throws(() => pruned(41, { all: ["true"] }), { message: "invalid filter 'all'" });
  t.throws(() => pruned(42, { all: ["maybe"] }), { message: "invalid filter 'all=maybe'" });
  t.throws(() => pruned(42, { until: ["1h"] }), { message: "invalid filter 'until'" });
});
