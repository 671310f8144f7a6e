/** Tests where `why` shows what the proxies have refused. */
import test from "ava";
import { describe } from "../../../src/diagnosis/explain/describe.js";
import type { Target } from "../../../src/diagnosis/explain/explanation.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { clusterRefusalLines } from "../../../src/diagnosis/ingress/refusal-findings.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { NOW_MS } from "../sample-cluster.js";
import { H1, routed, SHOP, serving } from "../sample-ingress.js";

const WEB = routed("web");
const API = routed("api", { path: "/api" });
const BLOG = routed("blog", { host: "blog.test" });
const refusals = [
  { cause: "ambiguous-path", host: SHOP, count: 3 },
  { cause: "unauthorized", host: SHOP, serviceId: WEB.id, count: 40 },
  { cause: "invalid-response", host: SHOP, serviceId: API.id, count: 1 },
  { cause: "no-route", count: 900 },
  { cause: "unreadable-request", count: 1 },
];
const nodes = [
  { nodeId: H1.id, refusals, logProblem: "2 lines got lost" },
  { nodeId: "other", refusals: refusals.slice(0, 1) },
];
const SNAPSHOT = snapshotOf(serving([WEB, API, BLOG], { records: { nodes } }));
const UNREAD = /^fine refused 1 request for unknown hosts in the last hour: 1 malformed or with too large or too many/;

const PAGES: Readonly<Record<string, readonly [Target, readonly RegExp[]]>> = {
  "access rules are no fault": [
    { kind: "service", id: WEB.id },
    [
      /^fine refused 46 requests in the last hour: 40 without a valid password \(401\), 6 with an ambiguous path$/,
      UNREAD,
    ],
  ],
  "an invalid response is one": [{ kind: "service", id: API.id }, [/^wrong refused 7 .* 1 with an invalid/, UNREAD]],
  "other hosts do not count": [{ kind: "host", id: "blog.test" }, [UNREAD]],
  "a node has all of its own": [
    { kind: "node", id: H1.id },
    [/^wrong access log: 2 lines got lost$/, /^wrong refused 945 requests in the last hour: 900 without a route/],
  ],
};

for (const [title, [target, expected]] of Object.entries(PAGES)) {
  test(title, (t) => {
    const lines = describe(SNAPSHOT, target, NOW_MS)
      .findings.filter(({ text }) => /^(refused|access log)/.test(text))
      .map(({ isWrong, text }) => `${isWrong ? "wrong" : "fine"} ${text}`);
    t.is(lines.length, expected.length);
    for (const [at, pattern] of expected.entries()) t.regex(lines[at]!, pattern);
  });
}

test("the cluster's page has the sums, which are no problem", (t) => {
  t.regex(
    clusterRefusalLines(SNAPSHOT).join(" "),
    /^The HTTPS proxy refused 948 requests .* is incomplete on h1\. To see why/,
  );
  t.deepEqual(findProblems(SNAPSHOT, NOW_MS), []);
});

test("a service that loses requests on reused connections is told of retry, until it has that label", (t) => {
  const problems = (count: number, retries = false) => {
    const lost = [{ cause: "connection-closed", serviceId: WEB.id, count }];
    const records = { nodes: [{ nodeId: H1.id, refusals: lost }] };
    const cluster = serving([WEB, API], { records, rules: { [WEB.id]: { retries } } });
    return findProblems(snapshotOf(cluster), NOW_MS).map(({ kind, command }) => `${kind}: ${command}`);
  };
  t.deepEqual(problems(3), ["route-retry: tsctl service update --label-add tswarm.http.retry=true web"]);
  t.deepEqual(problems(2), []);
  t.deepEqual(problems(3, true), []);
});

test("a loop of redirects is a problem of the cluster and of its host, but a scanner's few requests are none", (t) => {
  const looping = (count: number) => {
    const refusals = [{ cause: "redirect-loop", host: SHOP, count }];
    const nodes = [H1.id, "other"].map((nodeId) => ({ nodeId, refusals }));
    return snapshotOf(serving([WEB, BLOG], { records: { nodes } }));
  };
  t.deepEqual(findProblems(looping(4), NOW_MS), []);
  const expected = {
    kind: "redirect-loop",
    summary: `requests for ${SHOP} are redirected to HTTPS in a loop`,
    command: "tsctl ingress enable --trusted-proxy ADDRESS",
  };
  t.like(findProblems(looping(5), NOW_MS), [expected]);
  t.like(describe(looping(5), { kind: "host", id: SHOP }, NOW_MS).problems, [expected]);
  t.deepEqual(describe(looping(5), { kind: "host", id: "blog.test" }, NOW_MS).problems, []);
});
