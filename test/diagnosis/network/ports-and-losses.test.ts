/** Tests the problems that follow from the closed ports and the lost probes in the nodes' reports. */
import test from "ava";
import type { NetworkReport } from "../../../src/api/generated/tswarm/v1/network_report.js";
import { HealthReport } from "../../../src/api/generated/tswarm/v1/node_reports.js";
import { describe } from "../../../src/diagnosis/explain/describe.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { type ClusterObjects, snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { idOf, NOW_MS, node, service } from "../sample-cluster.js";
import { certificate, H1, routed, SHOP, serving } from "../sample-ingress.js";

type Reported = Parameters<typeof NetworkReport.fromPartial>[0];

const NODES = [H1, node("h2", { managerStatus: { addr: "192.0.2.2:2377", leader: true } }), node("h3")];

/** @param reported by the nodes h1, h2 and h3 */
function clusterOf(reported: readonly Reported[], objects: ClusterObjects = {}) {
  const reply = (network?: Reported) => ({
    report: HealthReport.fromPartial({ network }),
    askedMs: NOW_MS,
    answeredMs: NOW_MS,
  });
  return snapshotOf({
    ...objects,
    nodes: NODES,
    reports: new Map(NODES.map(({ id }, at) => [id, reply(reported[at])])),
  });
}

function found(kind: string, reported: readonly Reported[], objects?: ClusterObjects): readonly string[] {
  return findProblems(clusterOf(reported, objects), NOW_MS)
    .filter((problem) => problem.kind === kind)
    .map(({ severity, subject, summary }) => `${severity} ${subject.name}: ${summary}`);
}

const closed = (port: number, targetPort = 0): Reported => ({
  closedPorts: [{ protocol: "tcp", port, targetPort, blockedBy: "nft inet filter: policy of chain input" }],
});
const SITE = serving([routed("shop")]);
const PUBLISHED = { services: [service("web", {}, { endpoint: { ports: [{ publishedPort: 8080 }] } })] };
const BY_DNS = { settings: { isEnabled: true, dns: { domains: ["example.com"] } } };

for (const [title, reported, objects, expected] of [
  ["443 on a proxy", [closed(443)], SITE, "error h1: its firewall closes port 443/tcp"],
  ["443 on another node", [{}, closed(443)], SITE],
  ["443 without routes", [closed(443)], serving([])],
  ["80 with ACME", [closed(80)], SITE, "warning h1: its firewall closes port 80/tcp"],
  ["80 with DNS-01", [closed(80)], serving([routed("shop")], BY_DNS)],
  [
    "80 with a private CA",
    [closed(80)],
    serving([routed("shop")], { certificates: [certificate(40, { source: "private" })] }),
  ],
  ["2377 on a manager", [{}, closed(2377)], {}, "warning h2: its firewall closes port 2377/tcp"],
  ["2377 on a worker", [closed(2377)], SITE],
  [
    "a published port, on two nodes",
    [closed(8080, 80), closed(8080, 80)],
    PUBLISHED,
    "warning h1: its firewall closes port 8080/tcp",
  ],
  ["a port that is no longer published", [closed(8081, 80)], PUBLISHED],
] as readonly (readonly [string, readonly Reported[], ClusterObjects, string?])[]) {
  test(`a closed port: ${title}`, (t) =>
    t.deepEqual(found("port-closed", reported, objects), expected ? [expected] : []));
}

test("the page of a site names the closed port, its rule, and the node to ask", (t) => {
  const { problems } = describe(clusterOf([closed(443)], SITE), { kind: "host", id: SHOP }, NOW_MS);
  t.like(problems[0], {
    cause: `no client reaches ${SHOP} at this node; the port is blocked by nft inet filter: policy of chain input`,
    command: "tsctl doctor --node h1",
  });
});

const losing = (...paths: readonly (readonly [peer: string, lost: number, probes: number])[]): Reported => ({
  losses: paths.map(([peer, lost, probes]) => ({ peerId: idOf(peer), lost, probes })),
});

for (const [title, reported, expected] of [
  [
    "the node that all lossy paths share is named, also while only one has reached the limit",
    [losing(["h3", 9, 60]), losing(["h3", 3, 20]), losing(["h1", 3, 20], ["h2", 3, 20])],
    "warning h3: 15 % of the packets are lost between h3 and h1",
  ],
  ["a short burst is none", [losing(["h3", 8, 20])]],
  ["a few probes are none", [losing(["h3", 5, 60])]],
  ["a low rate is none", [losing(["h3", 6, 180])]],
  ["a removed node has none", [losing(["h9", 30, 180])]],
] as readonly (readonly [string, readonly Reported[], string?])[]) {
  test(`packet loss: ${title}`, (t) => {
    const starts = found("packet-loss", reported).map((text) => text.replace(/(,| and) h2$/, ""));
    t.deepEqual(starts, expected ? [expected] : []);
  });
}

const diverted = (kind: number, address: string): Reported => ({
  routeFaults: [{ kind, address, link: "vpn0", wantedLink: "eth0", rulePriority: 5270, table: 52 }],
});
const [TO_TASKS, TO_CLIENT] = [diverted(0, "172.18.0.0/16"), diverted(1, "192.0.2.1")];
const BROKEN = "h1: its routes break published ports";

for (const [title, reported, objects, expected] of [
  ["to tasks", TO_TASKS, PUBLISHED, `error ${BROKEN} and its tasks' outbound traffic`],
  ["to tasks, on an idle node", TO_TASKS, {}, `warning ${BROKEN} and its tasks' outbound traffic`],
  ["to clients", TO_CLIENT, PUBLISHED, `warning ${BROKEN} for outside clients`],
  ["to the clients of a proxy", TO_CLIENT, SITE, `warning ${BROKEN} for outside clients`],
  ["to clients, without ports", TO_CLIENT, {}],
] as readonly (readonly [string, Reported, ClusterObjects, string?])[]) {
  test(`a route that a VPN has taken: ${title}`, (t) =>
    t.deepEqual(found("node-route", [reported], objects), expected ? [expected] : []));
}

test("a command contains no text that a node has made up", (t) => {
  const problems = findProblems(clusterOf([diverted(0, "1.2.3.4/8; reboot")]), NOW_MS);
  t.is(problems.find(({ kind }) => kind === "node-route")?.command, "tsctl doctor --node h1");
});
