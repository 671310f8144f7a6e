import test from "ava";
import { Network, type Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { PathKind } from "../../../src/api/generated/tswarm/v1/link.js";
import {
  FailingNameServer_Failure as Failure,
  type MissedName,
  type NetworkReport,
} from "../../../src/api/generated/tswarm/v1/network_report.js";
import { HealthReport } from "../../../src/api/generated/tswarm/v1/node_reports.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import { MTU_OPTION } from "../../../src/model/network/network-mtu.js";
import { type ClusterObjects, snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { idOf, NOW_MS, node, restarting, service, task } from "../sample-cluster.js";

type Reported = Parameters<typeof NetworkReport.fromPartial>[0];

const named = (name: string) => ({ name, labels: name.includes("_") ? { [STACK_LABEL]: name.split("_")[0] } : {} });
const DRIVERS: Readonly<Record<string, object>> = {
  host: { name: "host" },
  fixed: { options: { [MTU_OPTION]: "1500" } },
};
const networks = ["shop_front", "shop_back", "blog_back", "wiki_back", "shared", "host", "fixed"].map((id) =>
  Network.fromPartial({ id, spec: { annotations: named(id), driverConfig: DRIVERS[id] } }),
);

/** @param reported by the nodes h1, h2 and so on */
function problemsOf(reported: readonly Reported[], objects: ClusterObjects = {}) {
  const nodes = reported.map((_, at) => node(`h${at + 1}`));
  const reply = (network?: Reported) => ({
    report: HealthReport.fromPartial({ network }),
    askedMs: NOW_MS,
    answeredMs: NOW_MS,
  });
  const reports = new Map(nodes.map(({ id }, at) => [id, reply(reported[at])]));
  return findProblems(snapshotOf({ nodes, networks, reports, ...objects }), NOW_MS);
}

function on(name: string, targets: readonly string[], replicas = 1): Service {
  const attached = targets.map((target) => ({ target, aliases: name.split("_").slice(1) }));
  return service(
    name,
    { networks: attached },
    { spec: { annotations: named(name), mode: { $case: "replicated", value: { replicas } } } },
  );
}

const DB = on("shop_db", ["shared", "shop_back"]);
const BLOG = on("blog_db", ["blog_back"]);
const STOPPED = on("shop_db", ["shop_front"], 0);
const join = (network: string) => `tsctl service update --network-add ${network} shop_web`;
const ONCE = { count: 1, firstAgeMs: 3000 };

const NAMES: readonly (readonly [
  title: string,
  others: readonly Service[],
  miss: Partial<MissedName> & { crashes?: true },
  command?: string,
])[] = [
  ["the own stack comes first", [BLOG, DB], {}, join("shop_back")],
  ["the tasks of a service", [DB], { name: "tasks.shop_db" }, join("shop_back")],
  ["a name with its network", [DB], { name: "db.shared" }, join("shared")],
  ["one query before a crash", [DB], { ...ONCE, crashes: true }, join("shop_back")],
  ["one query of a task that runs", [DB], ONCE],
  ["queries that have ended", [DB], { lastAgeMs: 100_000 }],
  ["queries long before a crash", [DB], { lastAgeMs: 200_000, crashes: true }],
  ["a name that no service has", [DB], { name: "other", crashes: true }],
  ["a service that has come since", [on("shop_db", ["shop_front"]), BLOG], { crashes: true }],
  ["another stack's short name", [BLOG], {}],
  ["another stack's short name before a crash", [BLOG], { crashes: true }, join("blog_back")],
  ["the short name of two other stacks", [BLOG, on("wiki_db", ["wiki_back"])], { crashes: true }],
  ["another stack's full name", [BLOG], { name: "blog_db" }, join("blog_back")],
  ["a network that stacks share", [BLOG, on("wiki_db", ["wiki_back", "shared"])], {}, join("shared")],
  [
    "a service without a network",
    [BLOG, on("shop_db", [])],
    {},
    "tsctl service update --network-add shop_front,alias=db shop_db",
  ],
  ["a service on the host's network", [on("shop_db", ["host"])], {}, "tsctl service ps shop_db"],
  ["a service that is scaled to 0", [BLOG, STOPPED], {}, "tsctl service scale shop_db=1"],
  ["the discovery of a stopped service", [STOPPED], { name: "tasks.db" }],
];
for (const [title, others, { crashes, ...miss }, command] of NAMES) {
  test(`missed names: ${title}`, (t) => {
    const web = on("shop_web", ["shop_front"]);
    const tasks = crashes ? restarting(web, "task: non-zero exit (1)") : [task(web)];
    const usual = {
      serviceId: web.id,
      taskId: tasks[0]!.id,
      name: "db",
      count: 9,
      firstAgeMs: 300_000,
      lastAgeMs: 3000,
    };
    const problems = problemsOf([{ missedNames: [{ ...usual, ...miss }] }], { services: [web, ...others], tasks });
    t.is(problems.find(({ key }) => key.endsWith("missed-name"))?.command, command);
    t.is(problems.length, command || crashes ? 1 : 0);
  });
}

const server = (more = {}): Reported => ({ nameServers: [{ address: "192.0.2.53", failed: 9, queries: 10, ...more }] });
const hole = (peer: string, more = {}): Reported => ({
  blackHoles: [
    {
      peerId: idOf(peer),
      networkId: "shared",
      mtu: 1450,
      passingBytes: 1350,
      pathMtu: 1400,
      linkName: "eth0",
      ...more,
    },
  ],
});
const losesTcp = (more = {}): Reported => ({ tcpLosses: [{ peerId: idOf("h2"), linkName: "ens192", ...more }] });
const misses = (peer: string): Reported => ({ gossipMissingNodeIds: [idOf(peer)] });

const HOSTS: readonly (readonly [title: string, reported: readonly Reported[], problem?: RegExp])[] = [
  ["hosts share a name server", [server(), server()], /^error cluster: tasks on h1, h2 .* 18 of 20 /],
  ["an engine's name server fails", [server({ ownerId: "engine" })], /^error h1: .* cat \/etc\/docker\/daemon.json$/],
  ["the first name server is silent", [server({ hasFallback: true })], /^warning h1: .* are slow/],
  ["the first name server refuses", [server({ hasFallback: true, failure: Failure.REFUSED })]],
  ["black holes meet at one node", [hole("h3"), hole("h3"), hole("h1")], /between h3 and h1, h2: .* eth0 mtu 1400$/],
  ["a network has its own MTU", [hole("h2", { networkId: "fixed" }), {}], /driver.mtu=1400: tsctl net check$/],
  ["an interface's name is no name", [hole("h2", { linkName: "a;b" }), {}], /: tsctl net check$/],
  ["a black hole leads to a removed node", [hole("h2")]],
  ["two nodes miss each other's gossip", [misses("h2"), misses("h1")], /gossip does not pass between h1 and h2/],
  ["a node does not gossip", [misses("h2"), {}]],
  ["conntrack is nearly full", [{ conntrack: { used: 90, limit: 100 } }], /^warning .*conntrack_max=200$/],
  [
    "clients fill conntrack",
    [{ conntrack: { used: 90, limit: 100, largestUser: { publishedPort: 443, percent: 80 }, halfClosedPercent: 70 } }],
    /about 80% of them by clients of published port 443, .* 70% are half-closed .* --conntrack-half-closed-timeout/,
  ],
  ["TCP is lost", [losesTcp(), {}], /^warning h1: .* reaches h2, .*: ssh \S+ ethtool -K ens192 tx-\S+ off$/],
  ["TCP is lost in an encrypted tunnel", [losesTcp({ kind: PathKind.PATH_IPSEC }), {}], /filter .*: tsctl net check$/],
  ["TCP is lost behind a name that is none", [losesTcp({ linkName: "a;b" }), {}], /-K INTERFACE .*: tsctl net check$/],
  ["TCP is lost on the way to a removed node", [losesTcp()]],
  [
    "a flush has removed the operator's rules",
    [{ forwardingBlockedBy: "a policy", hasLostRules: true }],
    /^warning .*: published ports are blocked by a policy: ssh \S+ tsctl doctor$/,
  ],
  ["IPv6 has too many neighbours", [{ neighbours: { limit: 8, isIpv6: true } }], /^error .*ipv6\S+thresh3=16$/],
];
for (const [title, reported, problem = /^$/] of HOSTS) {
  test(`hosts: ${title}`, (t) => {
    const texts = problemsOf(reported).map(
      (one) => `${one.severity} ${one.subject.name}: ${one.summary}: ${one.cause}: ${one.command}`,
    );
    t.true(texts.length <= 1);
    t.regex(texts.join(), problem);
  });
}

for (const [title, state, label, name, isNamed] of [
  ["start, and ask for each other", TaskState.STARTING, "false", "tasks.shop_db", true],
  ["have the label", TaskState.STARTING, "true", "tasks.shop_db", false],
  ["run by now", TaskState.RUNNING, "false", "tasks.shop_db", false],
  ["ask for the virtual IP", TaskState.STARTING, "false", "shop_db", false],
] as const) {
  test(`missed names: tasks that ${title}`, (t) => {
    const plain = on("shop_db", ["shop_back"]);
    const annotations = { ...plain.spec!.annotations!, labels: { "tswarm.dns.starting-tasks": label } };
    const db = { ...plain, spec: { ...plain.spec!, annotations } };
    const own = task(db);
    const tasks = [{ ...own, status: { ...own.status!, state } }];
    const miss = { serviceId: db.id, taskId: own.id, name, count: 9, firstAgeMs: 30_000, lastAgeMs: 3000 };
    const problems = problemsOf([{ missedNames: [miss] }], { services: [db], tasks });
    const { command } = problems.find(({ key }) => key.endsWith("missed-name")) ?? {};
    t.is(command, isNamed ? "tsctl service update --dns-starting-tasks shop_db" : undefined);
  });
}
