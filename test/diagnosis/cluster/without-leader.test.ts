import test from "ava";
import { LocalView } from "../../../src/api/generated/tswarm/v1/local_view.js";
import { clusterPage } from "../../../src/cli/why/page.js";
import { viewerSnapshot } from "../../../src/dashboard/server/hidden-values.js";
import { nodesData } from "../../../src/dashboard/views/nodes.js";
import { overviewData } from "../../../src/dashboard/views/overview.js";
import { assessmentOf } from "../../../src/dashboard/views/problems.js";
import { describe } from "../../../src/diagnosis/explain/describe.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { type ClusterSnapshot, snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { idOf, manager, NOW_MS, node, service, task } from "../sample-cluster.js";

const H1 = idOf("h1");
const H2 = idOf("h2");
const NODES = [
  manager("h1"),
  node("h2", { managerStatus: { ...manager("h2").managerStatus, leader: true } }),
  manager("h3"),
];
const SERVICES = ["api", "db", "web"].map((name) => service(name));
const TASKS = SERVICES.map((one, at) => task(one, { on: `h${at + 1}` }));

function snapshotWith(view: Parameters<typeof LocalView.fromPartial>[0]): ClusterSnapshot {
  return snapshotOf({
    nodes: NODES,
    services: SERVICES,
    tasks: TASKS,
    leaderless: { ...LocalView.fromPartial(view), forMs: 30_000 },
  });
}

/** Returns the cluster from h1, which has these states of h2 and knows nothing of h3. */
function seeing(gossip: string, tunnel: string, managerIds = [H1], runningTaskIds = [TASKS[0]!.id]): ClusterSnapshot {
  const peers = { members: gossip ? [{ nodeId: H2, state: gossip }] : [], paths: [{ nodeId: H2, state: tunnel }] };
  return snapshotWith({ nodeId: H1, managerIds, agent: { ...peers, runningTaskIds } });
}

const EVIDENCE: readonly (readonly [gossip: string, tunnel: string, node: RegExp, task: string])[] = [
  ["alive", "reachable", /^alive by gossip/, "unknown"],
  ["alive", "unreachable", /^unknown/, "unknown"],
  ["dead", "reachable", /^unknown \(its host answers/, "unknown"],
  ["dead", "unknown", /^unreachable/, "unreachable"],
  ["", "unreachable", /^unreachable/, "unreachable"],
  ["", "unknown", /^unknown/, "unknown"],
];

for (const [gossip, tunnel, ofNode, ofTask] of EVIDENCE) {
  test(`the former leader is ${gossip || "absent"} in gossip, and its tunnel is ${tunnel}`, (t) => {
    const snapshot = seeing(gossip, tunnel);
    const description = describe(snapshot, { kind: "node", id: H2 }, NOW_MS);
    t.regex(description.summary, ofNode);
    t.notRegex(JSON.stringify(description), /the leader|ready/);
    t.is(describe(snapshot, { kind: "service", id: idOf("db") }, NOW_MS).summary, `1 task ${ofTask}`);
  });
}

test("the missing leader comes first, with the way out, and then what is lost", (t) => {
  const snapshot = seeing("dead", "unreachable", [H1], []);
  const problems = findProblems(snapshot, NOW_MS);
  t.deepEqual(
    problems.map(({ summary }) => summary),
    [
      "the managers have had no leader for at least 30 seconds",
      "h2 cannot be reached from h1, and services api, db are missing replicas",
    ],
  );
  t.regex(
    problems[0]!.cause,
    /on h2, h3;.*recovers by itself; if a new cluster .* start none of them.*--force-new-cluster.* are then lost/,
  );
  t.notRegex(clusterPage(snapshot, problems, NOW_MS), /^.{81}/m);
});

test("no new cluster is suggested while enough managers answer", (t) => {
  t.notRegex(findProblems(seeing("alive", "reachable", [H1, H2]), NOW_MS)[0]!.cause, /force/);
});

for (const [title, snapshot, services, good] of [
  ["a manager's view", seeing("dead", "unreachable"), ["Unreachable", "Running", "Unknown"], 1],
  ["a manager that gives no view", snapshotWith({}), ["Unknown", "Unknown", "Unknown"], 0],
] as const) {
  test(`the dashboard counts only what is known from ${title}`, (t) => {
    const seen = viewerSnapshot(snapshot);
    const assessment = assessmentOf(seen, findProblems(seen, NOW_MS));
    const overview = overviewData(assessment, {});
    const share = { good, all: 3 };
    t.like(overview, { services: share, tasks: share, nodes: share, managers: share });
    t.deepEqual(
      overview.stacks[0]!.shown.map(({ status }) => status.text),
      [...services],
    );
    t.false(nodesData(assessment, {}).page.rows.some(({ role }) => role === "Leader"));
  });
}
