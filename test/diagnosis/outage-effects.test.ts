/** Checks that what follows from a node that is down is part of its problem, and that nothing else is. */
import test from "ava";
import { Network } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { BackupOverview, BackupRun_Phase as Phase } from "../../src/api/generated/tswarm/v1/backups.js";
import { ClusterImage } from "../../src/api/generated/tswarm/v1/cluster_images.js";
import { HealthReport } from "../../src/api/generated/tswarm/v1/node_reports.js";
import { findProblems } from "../../src/diagnosis/find-problems.js";
import { type ClusterObjects, snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";
import { DOWN, NOW_MS, node, pending, restarting, service, task } from "./sample-cluster.js";
import { H1, routed, serving } from "./sample-ingress.js";

const DEAD = node("h2", DOWN);
const DRAINED = node("h3", { spec: { availability: Availability.DRAIN } });
const WEB = routed("web");
const LOGIN = routed("sso", { host: "sso.test" });
const on = (constraint: string) => ({ placement: { constraints: [`node.hostname${constraint}`] } });
const GLOBAL = service("web", on("==h2"), {
  spec: { annotations: WEB.spec!.annotations, mode: { $case: "global", value: {} } },
});
const BOUND = service("db", on("!=h1"));
const evicted = (of: typeof WEB) => [
  task(of, { on: "h2", desired: TaskState.SHUTDOWN, state: TaskState.ORPHANED, created: 99 }),
  pending(of, "no suitable node"),
];
const image = (problem: string) => {
  const ids = problem.includes("node h1") ? [DEAD.id, H1.id] : [DEAD.id];
  const isLost = problem.startsWith("no copy");
  return {
    images: [ClusterImage.fromPartial({ problem, problemNodes: { ids }, services: ["web"], wantedCopies: 2, isLost })],
  };
};
const backup = (error: string) => ({
  backups: BackupOverview.fromPartial({
    statuses: [{ volume: "data", target: "s3", run: { phase: Phase.FAILED, error } }],
  }),
});

/** The database is lost. Each of the other services crashes, and has looked up the given name. */
function crashing(lookUps: Readonly<Record<string, string>>, lastAgeMs = 3000): ClusterObjects {
  const networks = [{ target: "back" }];
  const db = service("db", { ...on("!=h1"), networks });
  const others = Object.entries(lookUps).map(([asker, name]) => [service(asker, { networks }), name] as const);
  const missedNames = others.map(([{ id }, name]) => ({ serviceId: id, name, lastAgeMs }));
  const report = HealthReport.fromPartial({ network: { missedNames } });
  return {
    networks: [Network.fromPartial({ id: "back" })],
    services: [db, ...others.map(([one]) => one)],
    tasks: [...evicted(db), ...others.flatMap(([one]) => restarting(one, "task: non-zero exit (1)"))],
    reports: new Map([[H1.id, { report, askedMs: NOW_MS, answeredMs: NOW_MS }]]),
  };
}

// biome-ignore format: a table
const CASES: readonly (readonly [string, ClusterObjects, RegExp?])[] = [
  ["a service whose other node is drained", { services: [BOUND], tasks: evicted(BOUND) }, /db has no other node/],
  ["the route of a global service", serving([GLOBAL]), /service web: no task takes the requests/],
  ["the only proxy", serving([WEB], { proxies: [{ nodeId: DEAD.id }] }), /the HTTPS proxy is enabled, but no node runs it/],
  ["a login service", serving([WEB, LOGIN], { tasks: [task(WEB), ...evicted(LOGIN)], rules: { [WEB.id]: { forwardAuth: { serviceId: LOGIN.id } } } }), /nobody can log in/],
  ["the copy of an image", image("node h2 is down"), /fewer than 2 copies/],
  ["the last copy of an image", image("no copy is available (node h2 is down): push the image again"), /not available/],
  ["a backup on that node", backup("node h2 is down"), /volume data: its backup has failed/],
  ["an application that needs its database", crashing({ api: "db" }), /service api: 0 of 1/],
  ["an application that needs such an application", crashing({ web: "api", api: "db" }), /service api: .* service web: /],
  ["an image that also lacks disk space", image("node h2 is down, node h1 lacks disk space")],
  ["a backup that fails for another reason", backup("access denied")],
  ["the route of a service without replicas", serving([routed("web", {}, 0)])],
];

for (const [title, objects, effect] of CASES) {
  test(`a dead node and ${title} are ${effect ? "one problem" : "two problems"}`, (t) => {
    const problems = findProblems(snapshotOf({ ...objects, nodes: [H1, DEAD, DRAINED] }), NOW_MS);
    t.is(problems.length, effect ? 1 : 2);
    t.regex(problems[0]!.cause, effect ?? /\(heartbeat failure\); if the host is off, start it first$/);
  });
}

test("a crash stays a problem of its own without a recent look-up of a lost service", (t) => {
  for (const objects of [crashing({ api: "other" }), crashing({ api: "db" }, 200_000)]) {
    const problems = findProblems(snapshotOf({ ...objects, nodes: [H1, DEAD] }), NOW_MS);
    t.deepEqual(
      problems.map(({ subject }) => subject.name),
      ["h2", "api"],
    );
  }
});
